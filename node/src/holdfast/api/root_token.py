# SPDX-License-Identifier: Apache-2.0
"""Handlers for root token generation: `sys/generate-root-token`, `sys/decode-token` and `sys/generate-root`.

`sys/generate-root` needs no token. It is disabled unless a listener sets `disable_unauthed_generate_root_endpoints =
false`. The behaviour follows the API documentation and the actual responses of OpenBao 2.6.
"""

from __future__ import annotations

from typing import Any

from holdfast.auth.token.entry import random_text
from holdfast.core.core import HoldfastCore
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Request
from holdfast.core.router import SMALL_BODY_BYTES, Route
from holdfast.core.seal.generate_root import OTP_LENGTH, Progress, decode
from holdfast.core.seal.shares import parse_share
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError, Operation, Response

_READ, _UPDATE, _DELETE = Operation.READ, Operation.UPDATE, Operation.DELETE
_DISABLE_SETTING = "disable_unauthed_generate_root_endpoints"


def _state(progress: Progress) -> dict[str, Any]:
    attempt = progress.attempt
    return {
        "started": attempt is not None,
        "complete": bool(progress.encoded_token),
        "progress": progress.shares,
        "required": progress.required,
        **({"nonce": attempt.nonce, "pgp_fingerprint": attempt.fingerprint} if attempt else {}),
    }


def _status(progress: Progress, otp: str = "") -> dict[str, Any]:
    return {**_state(progress), "otp": otp, "otp_length": OTP_LENGTH}


async def _begin(core: HoldfastCore, request: Request) -> dict[str, Any]:
    otp, pgp_key = fields.string(request.data, "otp"), fields.string(request.data, "pgp_key")
    made = "" if otp or pgp_key else random_text(OTP_LENGTH)
    return _status(await core.unsealed().root_generation.begin(otp or made, pgp_key), made)


async def _add(core: HoldfastCore, request: Request) -> dict[str, Any]:
    key, nonce = fields.string(request.data, "key"), fields.string(request.data, "nonce")
    progress = await core.unsealed().root_generation.add(parse_share({"key": key}), nonce)
    return {**_state(progress), "encoded_token": progress.encoded_token}


async def _read(core: HoldfastCore, _: Request) -> Response:
    return Response(_status(await core.unsealed().root_generation.progress()))


async def _start(core: HoldfastCore, request: Request) -> Response:
    return Response(await _begin(core, request))


async def _cancel(core: HoldfastCore, _: Request) -> None:
    await core.unsealed().root_generation.cancel()


async def _submit_share(core: HoldfastCore, request: Request) -> Response:
    for name in ("nonce", "key"):
        if not fields.string(request.data, name):
            raise ApiError(400, f"{name} is required")
    return Response(await _add(core, request))


async def _decode(_: HoldfastCore, request: Request) -> Response:
    encoded, otp = fields.string(request.data, "encoded_token"), fields.string(request.data, "otp")
    return Response({"token": decode(encoded, otp)})


# The legacy endpoints respond without an envelope and always include every field.
_LEGACY_DEFAULTS: dict[str, Any] = {
    "nonce": "",
    "started": False,
    "progress": 0,
    "required": 0,
    "complete": False,
    "encoded_token": "",
    "encoded_root_token": "",
    "pgp_fingerprint": "",
    "otp": "",
    "otp_length": 0,
}


async def _read_bare(core: HoldfastCore, _: Request) -> Response:
    return Response(_LEGACY_DEFAULTS | _status(await core.unsealed().root_generation.progress()))


async def _start_bare(core: HoldfastCore, request: Request) -> Response:
    return Response(_LEGACY_DEFAULTS | await _begin(core, request))


async def _submit_share_bare(core: HoldfastCore, request: Request) -> Response:
    if not fields.string(request.data, "key"):
        raise ApiError(400, "'key' must be specified in request body as JSON")
    given = await _add(core, request)
    return Response(_LEGACY_DEFAULTS | given | {"encoded_root_token": given["encoded_token"]})


_ATTEMPT = (
    Parameter("pgp_key", help="A PGP public key (base64) to encrypt the token with.", longest=MAX_PEM_CHARS),
    Parameter(
        "otp", help="The one-time password that encodes the token. Generated if neither otp nor pgp_key is given."
    ),
)
_SHARE = (
    Parameter("key", help="One unseal or recovery key, in hex or base64."),
    Parameter("nonce", help="The nonce of the attempt."),
)

ROUTES = (
    Route(
        "sys/generate-root-token/attempt",
        {_READ: _read, _UPDATE: _start, _DELETE: _cancel},
        "Start generating a root token, read the progress, or cancel.",
        parameters=_ATTEMPT,
    ),
    Route(
        "sys/generate-root-token/update",
        {_UPDATE: _submit_share},
        "Submit one unseal or recovery key. The last one returns the encoded or encrypted token.",
        parameters=_SHARE,
    ),
    Route(
        "sys/decode-token",
        {_UPDATE: _decode},
        "Decode a generated root token with its one-time password.",
        token=AuthRequirement.NONE,
        limit=SMALL_BODY_BYTES,
        parameters=(Parameter("encoded_token"), Parameter("otp")),
    ),
    Route(
        "sys/generate-root/attempt",
        {_READ: _read_bare, _UPDATE: _start_bare, _DELETE: _cancel},
        "Start, read or cancel a root token generation without a token, if the listener allows it.",
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        limit=SMALL_BODY_BYTES,
        struct="GenerateRootInitRequest",
        parameters=_ATTEMPT,
        disabled_by=_DISABLE_SETTING,
    ),
    Route(
        "sys/generate-root/update",
        {_UPDATE: _submit_share_bare},
        "Submit one key for a root token generation without a token, if the listener allows it.",
        token=AuthRequirement.NONE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        limit=SMALL_BODY_BYTES,
        struct="GenerateRootUpdateRequest",
        parameters=_SHARE,
        disabled_by=_DISABLE_SETTING,
    ),
)
