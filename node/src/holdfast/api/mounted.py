# SPDX-License-Identifier: Apache-2.0
"""Every path that belongs to a mount: its engine answers."""

from __future__ import annotations

from holdfast.auth.entry import Client
from holdfast.core.core import HoldfastCore
from holdfast.core.errors import unsupported_path
from holdfast.core.request import Request
from holdfast.core.route import Route
from holdfast.logical.answer import Answer, ApiError, Operation
from holdfast.logical.request import MountRequest
from holdfast.storage.room import makes_room

_READS = (Operation.READ, Operation.LIST, Operation.SCAN)


async def _engine(core: HoldfastCore, request: Request) -> Answer | None:
    path, mounts = request.path, core.unsealed().mounts
    mount = mounts.match(path)
    if mount is None and request.operation not in _READS:
        await core.storage.read_barrier()  # refused only if that is the latest state
        mount = mounts.match(path)
    if mount is None:
        raise ApiError(404, f'no handler for route "{path}". route entry not found.')
    if mount.engine is None:
        raise unsupported_path()
    request.mount = mount
    assert request.operation is not None
    owner = request.client.entry.cubbyhole_id if request.client else ""
    asked = MountRequest(request.operation, path[len(mount.entry.path) :], request.data, owner)
    if request.operation in _READS:
        return await mount.engine.handle(asked)
    own = mount.entry.type == "cubbyhole"
    writer = owner if own else mount.entry.uuid
    mounts.running.begin(writer)
    try:
        # Who removes the token has seen this write by now, or has removed it before.
        if own and request.client is not None and not await core.unsealed().tokens.stored(request.client):
            raise ApiError(403, "permission denied")
        return await mount.engine.handle(asked)
    finally:
        mounts.running.end(writer)


async def _exists(core: HoldfastCore, request: Request, client: Client) -> bool | None:
    mount = core.unsealed().mounts.match(request.path)
    if mount is None or mount.engine is None:
        return None
    return await mount.engine.exists(
        MountRequest(Operation.UPDATE, request.path[len(mount.entry.path) :], request.data, client.entry.cubbyhole_id)
    )


def _follows(core: HoldfastCore, request: Request) -> bool:
    """What is local to one token or server is the leader's business."""
    mount = core.unsealed().mounts.match(request.path)
    return mount is None or not mount.entry.local


_NOT_FOR_ENGINES = (Operation.HEADER, Operation.HELP)
MOUNTS = Route(
    "*path",
    {operation: _engine for operation in Operation if operation not in _NOT_FOR_ENGINES}
    | {Operation.DELETE: makes_room(_engine)},
    "A path of a mounted secret engine.",
    commits=True,
    exists=_exists,
    follows=_follows,
    passes_on=True,
)
