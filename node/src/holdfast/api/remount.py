# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/remount`, which moves a mount to another path (reference/api.md: Mounts)."""

from __future__ import annotations

from holdfast.core.core import HoldfastCore
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Grants, Parameter
from holdfast.logical.response import ApiError, Operation, Response

_MOVED = "The mount has been moved. Policies still name its old path."


def _normalized(path: str) -> str:
    return path.strip("/")


async def _move(core: HoldfastCore, request: Request) -> Response:
    paths = {name: _normalized(fields.string(request.data, name)) for name in ("from", "to")}
    if not all(paths.values()):
        raise ApiError(400, "both 'from' and 'to' path must be specified as a string")
    for name, path in paths.items():
        if path != path.strip():
            raise ApiError(400, f"'{name}' path cannot contain trailing whitespace")
    state = core.unsealed()
    move_id = await state.moves.begin(paths["from"] + "/", paths["to"] + "/")
    await state.in_background(state.moves.finish)
    return Response({"migration_id": move_id}, warnings=[_MOVED], top_level=True)


async def _status(core: HoldfastCore, request: Request) -> Response | None:
    move_id = request.params["migration_id"]
    info = await core.unsealed().moves.status(move_id)
    return None if info is None else Response({"migration_id": move_id, "migration_info": info})


ROUTES = (
    Route(
        "sys/remount",
        {Operation.UPDATE: _move},
        "Move a secrets engine or auth method to another path, and revoke its tokens.",
        sudo=frozenset({Operation.UPDATE}),
        grants=Grants.POSSIBLY,  # It can move an auth method to a path at which its sender may write users.
        parameters=(
            Parameter(
                "from", help="The mount's path. That of an auth method starts with auth/.", normalize=_normalized
            ),
            Parameter("to", help="Its new path.", normalize=_normalized),
        ),
    ),
    Route("sys/remount/status/:migration_id", {Operation.READ: _status}, "Read the status of a move."),
)
