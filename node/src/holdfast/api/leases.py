# SPDX-License-Identifier: Apache-2.0
"""The handler that revokes tokens by the path that issued them (reference/api.md: Tokens and policies).

Tokens are the only leases that this server has.
"""

from __future__ import annotations

from holdfast.core.core import HoldfastCore
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import Operation, Response
from holdfast.storage.space_freeing import frees_space


@frees_space
async def _revoke_prefix(core: HoldfastCore, request: Request) -> Response | None:
    sync = fields.boolean(request.data, "sync", default=True)
    state, prefix = core.unsealed(), request.params["prefix"]
    mount, route, _ = state.mounts.locate(prefix)
    caseless = mount.start if mount and route and route.caseless else None  # Ann and ann are one user.
    await state.tokens.revocations.revoke_below(prefix + "/", caseless_from=caseless)
    return None if sync else Response(status=202, bare=True)


# Vault also has the paths without "leases/". Revoking a token cannot fail elsewhere, so "force" changes nothing.
ROUTES = tuple(
    Route(
        f"sys/{name}/*prefix",
        {Operation.UPDATE: _revoke_prefix},
        "Revoke all tokens that were issued at or below a path, and their children.",
        sudo=frozenset({Operation.UPDATE}),
        parameters=(Parameter("sync", "bool", "If false, the status is 202. The response always waits for the end."),),
    )
    for name in ("leases/revoke-prefix", "leases/revoke-force", "revoke-prefix", "revoke-force")
)
