# SPDX-License-Identifier: Apache-2.0
"""Catch-all routes that pass a request to the secrets engine or auth method mounted at its path."""

from __future__ import annotations

from dataclasses import replace

from holdfast.auth.types import AuthMethod, AuthRequest
from holdfast.core.core import HoldfastCore
from holdfast.core.mounts.table import Mount
from holdfast.core.pipeline.mount_request import to_mount_request
from holdfast.core.request import Request
from holdfast.core.router import SMALL_BODY_BYTES, Handler, Route
from holdfast.engines.key_engine import KeyEngine
from holdfast.engines.registry import ENGINES
from holdfast.framework.caller import Caller
from holdfast.framework.routes import Routes
from holdfast.logical.path_spec import MAX_JWT_CHARS
from holdfast.logical.response import ApiError, Operation, Response, unsupported_path
from holdfast.storage.space_freeing import frees_space

_LOGIN_BYTES = MAX_JWT_CHARS + SMALL_BODY_BYTES
_PUBLIC = Routes(
    *(row for kind in ENGINES.values() if issubclass(kind, KeyEngine) for row in kind.routes.rows if row.public)
)
_PUBLIC_SEGMENTS = max(row.path.count("/") for row in _PUBLIC.rows) + 1
# The routes that match any number of segments, such as the base64 of an OCSP request, by their fixed start.
_PUBLIC_WILDCARDS = {"/" + row.path.partition("*")[0]: row for row in _PUBLIC.rows if "*" in row.path}


async def _read(core: HoldfastCore, request: Request) -> Response | None:
    if request.client is None:  # A login, such as the OIDC callback, or a public path.
        return await _write(core, request)
    mount = request.mount
    if mount is None or mount.engine is None:
        raise _not_found(request, mount)
    return await mount.engine.handle(to_mount_request(request, mount, request.client))


async def _write(core: HoldfastCore, request: Request) -> Response | None:
    state, client = core.unsealed(), request.client
    # The mount may have been disabled since the policy check.
    mount = request.mount and state.mounts.now(request.mount.entry)
    if mount is None or mount.engine is None:
        if mount is None and state.mounts.locate(request.path)[0] is not None:
            raise ApiError(
                409, "the secrets engine or auth method at this path was changed by another request; try again"
            )
        raise _not_found(request, mount)
    asked, own = to_mount_request(request, mount, client), mount.entry.type == "cubbyhole"
    writer = asked.owner if own else mount.entry.uuid
    state.mounts.running.begin(writer)
    try:
        # A concurrent revocation either sees this write as in progress or has already deleted the token.
        if own and client is not None and not client.entry.batch and not await state.tokens.stored(client):
            raise ApiError(403, "permission denied")
        if client is None and isinstance(mount.engine, AuthMethod) and isinstance(asked, AuthRequest):
            request.login = await state.logins.login(mount, mount.engine, asked)
            return request.login
        if mount.engine.needs_sender and client is not None:
            profile = await state.identities.profile(client.entry.entity_id) if client.entry.entity_id else None
            asked.sender = Caller(client.entry.display_name, profile.values if profile else None, request.gone)
        if asked.route is not None and asked.route.binary:
            asked.body = request.body
        return await mount.engine.handle(asked)
    finally:
        state.mounts.running.end(writer)


def _not_found(request: Request, mount: Mount | None) -> ApiError:
    if mount is not None:
        return unsupported_path()
    return ApiError(404, f'no handler for route "{request.path}". route entry not found.')


def _standby_readable(core: HoldfastCore, request: Request) -> bool:
    """Return whether a standby may serve a read from the request's mount.

    Mounts with the `local` flag, such as the cubbyhole, are served only by the leader.
    """
    mounts = core.unsealed().mounts
    if request.operation is Operation.LIST and (route := mounts.locate(request.path)[1]) and route.leader_lists:
        return False
    mount = mounts.match(request.path)
    if mount is not None and mount.engine is not None and request.path[mount.start :] in mount.engine.leader_paths:
        return False
    return mount is None or not mount.entry.local


def _maybe_public(operation: Operation, path: str) -> bool:
    """Return whether a path ends like a public path of some engine. A standby may not know its mount yet."""
    parts = path.rsplit("/", _PUBLIC_SEGMENTS)
    routes = [_PUBLIC.find("/".join(parts[first:]))[0] for first in range(1, len(parts))]
    routes += [route for start, route in _PUBLIC_WILDCARDS.items() if start in path]
    return any(route and route.is_public_for(operation) for route in routes)


def _is_login(core: HoldfastCore, request: Request) -> bool:
    mount_route = core.unsealed().mounts.locate(request.path)[1]
    return mount_route is not None and mount_route.login


_HANDLERS: dict[Operation, Handler] = {
    Operation.READ: _read,
    Operation.UPDATE: _write,
    Operation.PATCH: _write,
    Operation.DELETE: frees_space(_write),
    Operation.LIST: _read,
    Operation.SCAN: _read,
}


def _route(path: str, summary: str) -> Route:
    return Route(path, _HANDLERS, summary, mounted=True, stores=True, any_fields=True)


ROUTES = (
    # This mount always exists and has no login path, so a standby can check the token itself.
    _route("auth/token/*path", "A path of the token auth method."),
    replace(_route("auth/*path", "A path of a mounted auth method."), open=_is_login, open_limit=_LOGIN_BYTES),
)
MOUNTS = replace(
    _route("*path", "A path of a mounted secrets engine."),
    commits=True,
    standby_readable=_standby_readable,
    maybe_public=_maybe_public,
)
