# SPDX-License-Identifier: Apache-2.0
"""Handlers for rekeying and root key rotation: `sys/rotate/root`, `sys/rotate/recovery` and `sys/rekey`.

`sys/rekey` needs no token. It is disabled unless a listener sets `disable_unauthed_rekey_endpoints = false`. The
behaviour follows the API documentation of OpenBao 2.6.
"""

from __future__ import annotations

import base64
from typing import Any

from holdfast.core.core import HoldfastCore
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Request, ServedBy
from holdfast.core.router import SMALL_BODY_BYTES, Handler, Route
from holdfast.core.seal.rekey import Rekey, RekeyConfig, RekeyResult, previous_result
from holdfast.core.seal.shares import check_length, parse_share
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError, Operation, Response

_READ, _UPDATE, _DELETE = Operation.READ, Operation.UPDATE, Operation.DELETE
_DISABLE_SETTING = "disable_unauthed_rekey_endpoints"
_OUTCOME_UNKNOWN_WARNING = (
    "the leader changed while the rekey was being stored, so it is not yet known whether the new keys are valid: keep "
    "the old keys too until a server has been unsealed with the new ones"
)
_REPEAT_HINT = (
    "if this was the last key that the rekey needed, it may have succeeded: keep the old keys, and repeat this request "
    "within a day to get the new keys (at sys/rotate/last-response if every server is sealed)"
)

# The legacy endpoints respond without an envelope and always include every field.
_STATE: dict[str, Any] = {
    "nonce": "",
    "started": False,
    "t": 0,
    "n": 0,
    "progress": 0,
    "required": 0,
    "pgp_fingerprints": None,
    "backup": False,
    "verification_required": False,
}


class _RekeyHandlers:
    """The HTTP handlers for a rekey of the unseal keys or, with `recovery`, of the recovery keys.

    `bare` selects the legacy endpoints, which need no token and respond without the standard JSON envelope.
    """

    def __init__(self, *, recovery: bool, bare: bool = False) -> None:
        self._recovery = recovery
        self._bare = bare

    def _rekey(self, core: HoldfastCore) -> Rekey:
        opened = core.unsealed()
        return opened.recovery_rekey if self._recovery else opened.rekey

    def _share(self, request: Request) -> str:
        for name in ("key",) if self._bare else ("key", "nonce"):
            if not fields.string(request.data, name):
                text = (
                    "'key' must be specified in request body as JSON"
                    if self._bare
                    else f"missing required field '{name}'"
                )
                raise ApiError(400, text)
        return fields.string(request.data, "nonce")

    async def _state(self, core: HoldfastCore) -> Response:
        rekey = self._rekey(core)
        attempt = rekey.attempt
        state: dict[str, Any] = {"started": False, "t": 0, "n": 0, "required": await rekey.required()}
        if attempt is not None:
            wanted = attempt.wanted
            state |= {
                "nonce": attempt.nonce,
                "started": True,
                "t": wanted.threshold,
                "n": wanted.shares,
                "progress": attempt.old_shares.progress,
                "verification_required": wanted.verify,
                **({"verification_nonce": attempt.verification} if attempt.verification or not self._bare else {}),
                **({"pgp_fingerprints": attempt.fingerprints, "backup": wanted.backup} if wanted.pgp_keys else {}),
            }
        return Response(_STATE | state if self._bare else state)

    def _made(self, made: RekeyResult) -> Response:
        return Response(
            {
                "nonce": made.nonce,
                "complete": True,
                "keys": made.shares,
                "keys_base64": [base64.b64encode(bytes.fromhex(share)).decode() for share in made.shares],
                "pgp_fingerprints": made.fingerprints or None,
                "backup": made.backup,
                "verification_required": bool(made.verification),
                **({"verification_nonce": made.verification} if made.verification or not self._bare else {}),
                **({"warnings": [_OUTCOME_UNKNOWN_WARNING]} if self._bare and not made.certain else {}),
            },
            warnings=None if made.certain else [_OUTCOME_UNKNOWN_WARNING],
            irreplaceable=bool(made.shares) and not made.verification,
        )

    async def read(self, core: HoldfastCore, _: Request) -> Response:
        return await self._state(core)

    async def begin(self, core: HoldfastCore, request: Request) -> Response:
        data = request.data
        wanted = RekeyConfig(
            fields.integer(data, "secret_shares"),
            fields.integer(data, "secret_threshold"),
            tuple(fields.strings(data, "pgp_keys") or ()),
            fields.boolean(data, "backup"),
            fields.boolean(data, "require_verification"),
        )
        made = await self._rekey(core).begin(wanted, request.gone, authenticated=not self._bare)
        return self._made(made) if made is not None else await self._state(core)

    async def cancel(self, core: HoldfastCore, _: Request) -> None:
        await self._rekey(core).cancel()

    async def submit_key(self, core: HoldfastCore, request: Request) -> Response:
        nonce = self._share(request)
        made = await self._rekey(core).add(parse_share(request.data), nonce, request.gone)
        return self._made(made) if made is not None else await self._state(core)

    async def last_response(self, core: HoldfastCore, request: Request) -> Response:
        # If any server is unsealed, the request must go there, where it can be authenticated and audited.
        if not core.sealed() or (core.ha is not None and core.ha.leader() is not None):
            raise ApiError(
                400,
                "a server of this cluster is unsealed, so this endpoint cannot be used: to get the new keys, "
                "repeat the last request of the rekey on that server",
            )
        nonce, share = self._share(request), parse_share(request.data)
        check_length(share)
        made = await previous_result(core.storage, share, nonce)
        if made is None:
            raise ApiError(
                400,
                "this server is sealed, and knows of no rekey that was completed with this key and nonce in the last "
                "day: unseal it first",
            )
        return self._made(made)

    async def read_verification(self, core: HoldfastCore, _: Request) -> Response:
        attempt = self._rekey(core).attempt
        if attempt is None:
            raise ApiError(400, "no rotation configuration found")
        return Response(
            {
                "nonce": attempt.verification,
                "started": attempt.key is not None,
                "t": attempt.wanted.threshold,
                "n": attempt.wanted.shares,
                "progress": attempt.new_shares.progress,
            }
        )

    async def verify_key(self, core: HoldfastCore, request: Request) -> Response:
        nonce = self._share(request)
        if await self._rekey(core).verify(parse_share(request.data), nonce):
            return Response({"nonce": nonce, "complete": True})
        return await self.read_verification(core, request)

    async def restart_verification(self, core: HoldfastCore, request: Request) -> Response:
        await self._rekey(core).verify_again()
        return await self.read_verification(core, request)

    async def read_backup(self, core: HoldfastCore, _: Request) -> Response:
        nonce, keys = await self._rekey(core).backup()
        texts = {
            owner: [base64.b64encode(bytes.fromhex(share)).decode() for share in shares]
            for owner, shares in keys.items()
        }
        return Response({"nonce": nonce, "keys": keys, "keys_base64": texts}, top_level=True)

    async def remove_backup(self, core: HoldfastCore, _: Request) -> None:
        await self._rekey(core).remove_backup()


async def _new_root_key(core: HoldfastCore, _: Request) -> None:
    await core.unsealed().rekey.new_root_key()


_INIT_PARAMETERS = (
    Parameter("secret_shares", "int", "Number of key shares to generate."),
    Parameter("secret_threshold", "int", "Number of key shares required to reconstruct the key."),
    Parameter("pgp_keys", "[]string", "A public PGP key (base64) for each share.", MAX_PEM_CHARS),
    Parameter("backup", "bool", "Store a backup of the PGP-encrypted shares."),
    Parameter("require_verification", "bool", "The new shares take effect only after enough of them are verified."),
)
_SHARE = (
    Parameter("key", help="One key share, in hex or base64."),
    Parameter("nonce", help="The nonce of the attempt."),
)


def _routes(path: str, shares: str, *, recovery: bool, bare: bool) -> list[Route]:
    of = _RekeyHandlers(recovery=recovery, bare=bare)
    rows: tuple[tuple[str, str, dict[Operation, Handler], tuple[Parameter, ...]], ...] = (
        (
            "init",
            f"Start a rekey of the {shares}, read its progress, or cancel it.",
            {_READ: of.read, _UPDATE: of.begin, _DELETE: of.cancel},
            _INIT_PARAMETERS,
        ),
        (
            "update",
            f"Submit one of the current {shares}. The last one returns the new keys.",
            {_UPDATE: of.submit_key},
            _SHARE,
        ),
        (
            "verify",
            f"Submit one of the new {shares} for verification, read the progress, or restart verification.",
            {_READ: of.read_verification, _UPDATE: of.verify_key, _DELETE: of.restart_verification},
            _SHARE,
        ),
    )
    if not bare:
        return [
            Route(
                f"{path}/{name}",
                handlers,
                summary,
                parameters=more,
                after_failure=_REPEAT_HINT if name == "update" else "",
            )
            for name, summary, handlers, more in rows
        ]
    return [
        Route(
            f"{path}/{name}",
            handlers,
            f"{summary} Needs no token, but the listener must enable it.",
            token=AuthRequirement.NONE,
            namespaces=Namespaces.ROOT_ONLY,
            form=BodyFormat.BARE,
            limit=SMALL_BODY_BYTES if more is _SHARE else MAX_PEM_CHARS,
            struct="RekeyRequest" if more is _INIT_PARAMETERS else "RekeyUpdateRequest",
            parameters=more,
            disabled_by=_DISABLE_SETTING,
            after_failure=_REPEAT_HINT if name == "update" else "",
        )
        for name, summary, handlers, more in rows
    ]


def _backup(path: str, *, recovery: bool) -> Route:
    handlers = _RekeyHandlers(recovery=recovery)
    return Route(
        path,
        {_READ: handlers.read_backup, _DELETE: handlers.remove_backup},
        "Read or delete the backup of the PGP-encrypted key shares.",
    )


ROUTES = (
    Route(
        "sys/rotate/root",
        {_UPDATE: _new_root_key},
        "Rotate the root key and the data key. The key shares stay valid.",
        sudo=frozenset({_UPDATE}),
    ),
    *_routes("sys/rotate/root", "unseal keys", recovery=False, bare=False),
    *_routes("sys/rotate/recovery", "recovery keys", recovery=True, bare=False),
    *_routes("sys/rekey", "unseal keys", recovery=False, bare=True),
    *_routes("sys/rekey-recovery-key", "recovery keys", recovery=True, bare=True),
    Route(
        "sys/rotate/last-response",
        {_UPDATE: _RekeyHandlers(recovery=False, bare=True).last_response},
        "Retrieve the lost final response of a rekey from a sealed server.",
        served_by=ServedBy.HERE,
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        limit=SMALL_BODY_BYTES,
        struct="RekeyUpdateRequest",
        parameters=_SHARE,
    ),
    _backup("sys/rotate/root/backup", recovery=False),
    _backup("sys/rotate/recovery/backup", recovery=True),
    _backup("sys/rekey/backup", recovery=False),
    _backup("sys/rekey/recovery-key-backup", recovery=True),
)
