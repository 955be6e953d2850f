# SPDX-License-Identifier: Apache-2.0
"""A request as its mount sees it, and as the policies judge it."""

from __future__ import annotations

from holdfast.auth.token.entry import Client
from holdfast.auth.types import AuthRequest
from holdfast.core.mounts.table import Mount
from holdfast.core.policy.acl import Acl
from holdfast.core.request import Request
from holdfast.framework.routes import MountRequest, MountRoute


def narrowed(request: Request, mount: Mount, client: Client | None) -> MountRequest:
    """What the handlers of `mount` get: secret engines learn nothing of the caller but what tells one from another."""
    operation, path, owner = request.operation, request.path[mount.start :], client.entry.cubbyhole_id if client else ""
    assert operation is not None
    if mount.entry.table != "auth":
        return MountRequest(operation, path, request.data, owner, request.inner, request.params, exists=request.exists)
    sudo = request.acl is not None and request.acl.has_sudo(request.path)
    return AuthRequest(
        operation,
        path,
        request.data,
        owner,
        request.inner,
        request.params,
        request.remote_addr,
        request.token,
        client,
        sudo,
        request.gone,
        exists=request.exists,
    )


async def meets(request: Request, client: Client) -> bool | None:
    """Whether an update meets something; None where its row does not tell a creation from it."""
    mount, inner = request.mount, request.inner
    if mount is None or inner is None or inner.exists is None:
        return None
    return await inner.exists(mount.engine, narrowed(request, mount, client))


def as_judged(acl: Acl, path: str, mount: Mount | None, inner: MountRoute | None) -> tuple[Acl, str]:
    """Rules and path without case where the mount knows none: else "role/ADMIN" would pass a rule that denies "role/admin"."""
    segment = inner.caseless_segment() if inner is not None else None
    if mount is None or segment is None:
        return acl, path
    return acl.without_case(path, mount.entry.prefix.count("/") + segment)
