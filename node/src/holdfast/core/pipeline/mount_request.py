# SPDX-License-Identifier: Apache-2.0
"""Helpers that adapt a request for the backend of its mount and for the policy check."""

from __future__ import annotations

from holdfast.auth.token.entry import Client
from holdfast.auth.types import AuthRequest
from holdfast.core.mounts.table import Mount
from holdfast.core.policy.acl import Acl
from holdfast.core.request import Request
from holdfast.framework.routes import MountRequest, MountRoute


def to_mount_request(request: Request, mount: Mount, client: Client | None) -> MountRequest:
    """Build the request that the handlers of `mount` receive.

    Auth methods get the caller's details. Secrets engines get only an opaque ID that distinguishes callers.
    """
    operation, path, owner = request.operation, request.path[mount.start :], client.entry.cubbyhole_id if client else ""
    assert operation is not None
    if mount.entry.table != "auth":
        return MountRequest(
            operation, path, request.data, owner, request.mount_route, request.params, exists=request.exists
        )
    sudo = request.acl is not None and request.acl.has_sudo(request.path)
    return AuthRequest(
        operation,
        path,
        request.data,
        owner,
        request.mount_route,
        request.params,
        request.remote_addr,
        request.token,
        client,
        sudo,
        request.gone,
        request.client_chain,
        exists=request.exists,
    )


async def existence_check(request: Request, client: Client) -> bool | None:
    """Return whether the target of the request exists, or None if the route has no existence check."""
    mount, mount_route = request.mount, request.mount_route
    if mount is None or mount_route is None or mount_route.exists is None:
        return None
    return await mount_route.exists(mount.engine, to_mount_request(request, mount, client))


def normalize_for_acl(acl: Acl, path: str, mount: Mount | None, mount_route: MountRoute | None) -> tuple[Acl, str]:
    """Return the ACL and the path with the route's case-insensitive segment, if any, converted to lower case.

    Otherwise a request for "role/ADMIN" would bypass a rule that denies "role/admin".
    """
    segment = mount_route.caseless_segment() if mount_route is not None else None
    if mount is None or mount_route is None or segment is None:
        return acl, path
    rest = mount_route.path.split("/")[segment].startswith("*")  # Such a name may contain slashes.
    return acl.without_case(path, mount.entry.prefix.count("/") + segment, rest=rest)
