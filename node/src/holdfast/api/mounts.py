# SPDX-License-Identifier: Apache-2.0
"""Handlers for `sys/mounts`, `sys/auth` and `sys/internal/ui/mounts` (reference/api.md: Mounts)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from holdfast.api.tune import CONFIG_NAMES, TUNE_ROUTE, config_of
from holdfast.auth.registry import AUTH
from holdfast.core.core import HoldfastCore
from holdfast.core.mounts.entry import AUTH_PATH, BUILT_IN, MountEntry
from holdfast.core.mounts.table import Mount
from holdfast.core.policy.acl import Acl
from holdfast.core.request import AuthRequirement, Request
from holdfast.core.router import Route
from holdfast.engines.registry import ENGINES
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical import fields
from holdfast.logical.ignored import surplus_warnings
from holdfast.logical.path_spec import Grants, Parameter
from holdfast.logical.response import ApiError, Operation, Response

_READ, _UPDATE, _DELETE = Operation.READ, Operation.UPDATE, Operation.DELETE
_PUBLIC_FIELDS = ("type", "description", "options")  # The fields of a mount that are shown without a token.
_UNSUPPORTED = ("plugin_name", "plugin_version", "external_entropy_access")


def _is_auth_request(request: Request) -> bool:
    return request.path.startswith("sys/auth")


def _table(core: HoldfastCore, request: Request) -> Mapping[str, Mount]:
    mounts = core.unsealed().mounts
    return mounts.auth if _is_auth_request(request) else mounts.mounts


def _path(request: Request) -> str:
    return request.params["path"].rstrip("/") + "/"


async def _list(core: HoldfastCore, request: Request) -> Response:
    table = _table(core, request)
    return Response({path: table[path].entry.info() for path in sorted(table)}, top_level=True)


def _auth_below_mounts(core: HoldfastCore, request: Request) -> Mount | None:
    """Return the auth method that a request to `sys/mounts/auth/PATH` names, or None."""
    path = _path(request)
    if _is_auth_request(request) or not path.startswith(AUTH_PATH):
        return None
    return core.unsealed().mounts.auth.get(path.removeprefix(AUTH_PATH))


async def _read(core: HoldfastCore, request: Request) -> Response:
    mount = _table(core, request).get(_path(request)) or _auth_below_mounts(core, request)
    if mount is None:
        raise ApiError(
            400, f"No {'auth engine' if _is_auth_request(request) else 'secret engine mount'} at {_path(request)}"
        )
    return Response(mount.entry.info(), top_level=True)


async def _enable(core: HoldfastCore, request: Request) -> Response | None:
    data, auth, mounts = request.data, _is_auth_request(request), core.unsealed().mounts
    name = fields.string(data, "type")
    if not name:
        raise ApiError(400, "backend type must be specified as a string")
    for unsupported in _UNSUPPORTED:
        if data.get(unsupported):
            raise ApiError(400, f"{unsupported} is not supported; leave it out")
    kinds = AUTH if auth else ENGINES
    kind = kinds.get(name)
    if kind is None and (auth or name not in BUILT_IN):
        there = ", ".join(sorted({found.kind for found in kinds.values() if found.mountable}))
        raise ApiError(400, f"plugin not found in the catalog: {name}; this server has: {there}")
    if kind is None or not kind.mountable:
        raise ApiError(
            400,
            f"{name} credential backend is not instantiable" if auth else f'mount type of "{name}" is not mountable',
        )
    options = kind.parse(name, fields.pairs(data, "options") or {})
    entry = MountEntry(
        _path(request),
        kind.kind,
        fields.string(data, "description"),
        options=options or (None if data.get("options", {}) is None else {}),
        config={"token_type": "default-service"} if auth else {},
        local=fields.boolean(data, "local"),
        seal_wrap=fields.boolean(data, "seal_wrap"),
        table="auth" if auth else "mounts",
    )
    config = fields.mapping(data, "config") or {}
    entry.config = config_of(entry, config, mounts.limits)
    await mounts.enable(entry)
    ignored = {name: value for name, value in config.items() if name not in CONFIG_NAMES}
    warnings = surplus_warnings(ignored, TUNE_ROUTE, prefix="config.")
    return Response(warnings=warnings) if warnings else None


async def _disable(core: HoldfastCore, request: Request) -> None:
    if _auth_below_mounts(core, request) is not None:  # Disabling it needs sudo, at sys/auth.
        raise ApiError(400, f'cannot unmount "{_path(request)}"')
    await core.unsealed().mounts.disable(_path(request), auth=_is_auth_request(request))


async def _ui_list(core: HoldfastCore, request: Request) -> Response:
    mounts = core.unsealed().mounts
    return Response(
        {
            "auth": await _visible_mounts(mounts.auth, "auth/", request.acl),
            "secret": await _visible_mounts(mounts.mounts, "", request.acl),
        }
    )


async def _visible_mounts(table: Mapping[str, Mount], prefix: str, acl: Acl | None) -> dict[str, Any]:
    found = {}
    with TimeSlicer() as rest:
        for path, mount in list(table.items()):
            await rest()  # Yield to the event loop: a policy may have thousands of rules.
            if mount.entry.config.get("listing_visibility") == "unauth" or (
                acl is not None and acl.touches(prefix + path)
            ):
                info = mount.entry.info()
                found[path] = {name: info[name] for name in (info if acl is not None else _PUBLIC_FIELDS)}
    return found


async def _ui_read(core: HoldfastCore, request: Request) -> Response:
    path = request.params["path"]
    mount = core.unsealed().mounts.locate(path)[0]
    if mount is None or request.acl is None or not request.acl.touches(mount.entry.prefix):
        shown = path if path.endswith("/") else path + "/"
        raise ApiError(
            403,
            f'preflight capability check returned 403, please ensure client\'s policies grant access to path "{shown}"',
        )
    return Response({**mount.entry.info(), "path": mount.entry.path})


_MOUNT = (
    Parameter(
        "type",
        help=(
            "kv, kv-v2, pki, ssh or transit for a secrets engine; "
            "approle, userpass, cert, jwt, oidc or kubernetes for auth."
        ),
    ),
    Parameter("description", help="A human-readable description."),
    Parameter("config", "map", "The mount's settings, the same as for tune."),
    Parameter("options", "map", "Options of the engine. For kv, version is 1 or 2."),
    Parameter("local", "bool", "Not replicated to other clusters."),
    Parameter("seal_wrap", "bool", "Stored, but has no effect."),
    *(Parameter(name, help="Not supported.") for name in _UNSUPPORTED),
)
_READ_ONLY = ("accessor", "uuid", "running_plugin_version", "running_sha256", "deprecation_status")
_LIMITS_ADVICE = "use config.max_lease_ttl, or set the limit in a role"

ROUTES = (
    Route("sys/mounts", {_READ: _list}, "List the mounted secrets engines."),
    Route(
        "sys/mounts/*path",
        {_READ: _read, _UPDATE: _enable, _DELETE: _disable},
        "Mount a secrets engine, read its entry, or remove it with its data. auth/PATH reads that of an auth method.",
        parameters=_MOUNT,
        read_only=_READ_ONLY,
        limits_advice=_LIMITS_ADVICE,
    ),
    Route("sys/auth", {_READ: _list}, "List the auth methods."),
    Route(
        "sys/auth/*path",
        {_READ: _read, _UPDATE: _enable, _DELETE: _disable},
        "Enable an auth method, read its entry, or disable it and revoke its tokens.",
        sudo=frozenset(Operation),
        grants=Grants.POSSIBLY,
        parameters=_MOUNT,
        read_only=_READ_ONLY,
        limits_advice=_LIMITS_ADVICE,
    ),
    Route(
        "sys/internal/ui/mounts",
        {_READ: _ui_list},
        "List the mounts that the token has any permission on. Without a token, list the publicly visible ones.",
        token=AuthRequirement.OPTIONAL,
    ),
    Route(
        "sys/internal/ui/mounts/*path",
        {_READ: _ui_read},
        "Read the mount that contains a path.",
        token=AuthRequirement.VALID,
    ),
)
