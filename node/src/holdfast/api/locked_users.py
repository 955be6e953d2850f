# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/locked-users`, which list and unlock the users locked out by failed logins.

See docs/use/auth-methods.md.
"""

from __future__ import annotations

from holdfast.core.core import HoldfastCore
from holdfast.core.login.lockout import identifier
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import Operation, Response


async def _list(core: HoldfastCore, request: Request) -> Response:
    state, wanted = core.unsealed(), fields.string(request.data, "mount_accessor")
    entries = [mount.entry for mount in state.mounts.auth.values() if wanted in ("", mount.entry.accessor)]
    found = [(entry.accessor, await state.logins.locked.of(entry)) for entry in entries]
    mounts = [
        {"mount_accessor": accessor, "counts": len(aliases), "alias_identifiers": aliases}
        for accessor, aliases in sorted(found, key=lambda item: -len(item[1]))
        if aliases or wanted
    ]
    total = sum(len(aliases) for _, aliases in found)
    namespace = {"namespace_id": "root", "namespace_path": "", "counts": total, "mount_accessors": mounts}
    return Response({"by_namespace": [namespace], "total": total})


async def _unlock(core: HoldfastCore, request: Request) -> None:
    state, accessor, alias = core.unsealed(), request.params["mount_accessor"], request.params["alias_identifier"]
    await state.logins.locked.unlock(accessor, identifier(alias))


ROUTES = (
    Route(
        "sys/locked-users",
        {Operation.READ: _list},
        "List the users who are locked out after failed logins.",
        parameters=(Parameter("mount_accessor", help="List only the auth method with this accessor."),),
    ),
    Route(
        "sys/locked-users/:mount_accessor/unlock/*alias_identifier",
        {Operation.UPDATE: _unlock},
        "Unlock a user by lower-case username, or an AppRole role by role ID.",
    ),
)
