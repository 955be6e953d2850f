# SPDX-License-Identifier: Apache-2.0
"""Handlers for response wrapping at `sys/wrapping/*` (docs/use/auth-methods.md)."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from holdfast.core.core import HoldfastCore
from holdfast.core.request import AuthRequirement, Request
from holdfast.core.router import SMALL_BODY_BYTES, Handler, Route
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response

_UPDATE = Operation.UPDATE


def _token(request: Request) -> str:
    """Return the wrapping token from the body, or else the request's own token.

    Raises ApiError 403 if it is missing or invalid.
    """
    token = request.data.get("token")
    if token is None and request.token:
        return request.token
    if isinstance(token, str) and token.strip():
        return token.strip()
    why = (
        "token is empty"
        if token is None
        else "empty token in request body"
        if isinstance(token, str)
        else "could not decode token in request body"
    )
    raise ApiError(403, f"error validating wrapping token: {why}")


async def _unwrap_auth(core: HoldfastCore, request: Request) -> AuthRequirement:
    """Return the authentication that an unwrap request needs.

    A request that is sent with the wrapping token itself needs nothing more. If it is sent with a different token, that
    token's policies must allow the unwrap.
    """
    holder = await core.unsealed().wrapping.holder(token := _token(request))
    if token != request.token:
        return AuthRequirement.REQUIRED
    request.client = holder
    return AuthRequirement.NONE


async def _rewrap_auth(core: HoldfastCore, request: Request) -> AuthRequirement:
    await core.unsealed().wrapping.holder(_token(request))
    return AuthRequirement.REQUIRED


async def _wrap(core: HoldfastCore, request: Request) -> Response:
    if not request.wrap_ttl:
        raise ApiError(400, "endpoint requires response wrapping to be used")
    return await core.unsealed().wrapping.wrap(Response(request.data), request)


async def _unwrap(core: HoldfastCore, request: Request) -> Response:
    return await core.unsealed().wrapping.unwrap(_token(request))


async def _lookup(core: HoldfastCore, request: Request) -> Response:
    return Response(await core.unsealed().wrapping.lookup(_token(request)))


async def _rewrap(core: HoldfastCore, request: Request) -> Response:
    return await core.unsealed().wrapping.rewrap(_token(request))


def _route(
    name: str,
    handlers: dict[Operation, Handler],
    summary: str,
    decides: Callable[[HoldfastCore, Request], Awaitable[AuthRequirement]] | None = None,
) -> Route:
    token = Parameter("token", help="The wrapping token. Defaults to the request's own token.")
    return Route(
        "sys/wrapping/" + name,
        handlers,
        summary,
        token=AuthRequirement.NONE,
        limit=SMALL_BODY_BYTES,
        parameters=(token,),
        resolve_auth=decides,
    )


ROUTES = (
    Route(
        "sys/wrapping/wrap",
        {_UPDATE: _wrap},
        "Wrap any JSON object; needs X-Vault-Wrap-TTL.",
        stores=True,
        any_fields=True,
    ),
    _route("unwrap", {_UPDATE: _unwrap}, "Return the wrapped response and revoke the wrapping token.", _unwrap_auth),
    _route(
        "lookup",
        {Operation.READ: _lookup, _UPDATE: _lookup},
        "Read the creation time, creation path and TTL of a wrapping token.",
    ),
    _route(
        "rewrap",
        {_UPDATE: _rewrap},
        "Replace a wrapping token with a new one that has the full original TTL.",
        _rewrap_auth,
    ),
)
