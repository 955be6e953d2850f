# SPDX-License-Identifier: Apache-2.0
"""A request as its mount sees it, and as the policies judge it."""

from __future__ import annotations

from holdfast.auth.token.entry import Client
from holdfast.auth.types import AuthRequest
from holdfast.core.mounts.table import Mount
from holdfast.core.policy.acl import Acl
from holdfast.core.request import Request
from holdfast.framework.routes import MountRequest, MountRoute


def to_mount_request(request: Request, mount: Mount, client: Client | None) -> MountRequest:
    """What the handlers of `mount` get: secret engines learn nothing of the caller but what tells one from another."""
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
        exists=request.exists,
    )


async def existence_check(request: Request, client: Client) -> bool | None:
    """Whether an update meets something; None where its row does not tell a creation from it."""
    mount, mount_route = request.mount, request.mount_route
    if mount is None or mount_route is None or mount_route.exists is None:
        return None
    return await mount_route.exists(mount.engine, to_mount_request(request, mount, client))


def normalize_for_acl(acl: Acl, path: str, mount: Mount | None, mount_route: MountRoute | None) -> tuple[Acl, str]:
    """Rules and path without case where the mount knows none: else "role/ADMIN" would pass a rule that denies "role/admin"."""
    segment = mount_route.caseless_segment() if mount_route is not None else None
    if mount is None or segment is None:
        return acl, path
    return acl.without_case(path, mount.entry.prefix.count("/") + segment)
