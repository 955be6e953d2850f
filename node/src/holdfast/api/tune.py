# SPDX-License-Identifier: Apache-2.0
"""Handlers that read and tune the settings of a secrets engine or auth method (reference/api.md: Mounts)."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from holdfast.auth import lockout
from holdfast.auth.registry import AUTH
from holdfast.auth.token.entry import BATCH_TYPES
from holdfast.core.core import HoldfastCore
from holdfast.core.lifecycle.unsealed import UnsealedState
from holdfast.core.mounts.entry import AUTH_PATH, CASE_SENSITIVE_ALIAS, PROTECTED, MountEntry
from holdfast.core.mounts.table import Mount
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.engines.registry import ENGINES
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response
from holdfast.logical.ttl import TtlLimits

_LISTS = {
    "audit_non_hmac_request_keys": "Request fields that the audit log does not hash.",
    "audit_non_hmac_response_keys": "Response fields that the audit log does not hash.",
    "passthrough_request_headers": "Stored and shown, but has no effect.",
    "allowed_response_headers": "Stored and shown, but has no effect.",
}
_UPGRADING = (
    "Upgrading mount from version 1 to version 2. "
    "This mount will be unavailable for a brief period and will resume service shortly."
)
_UPGRADED = "Upgraded mount from version 1 to version 2. Policies now need data/ or metadata/ after the mount's path."


def _mount(core: HoldfastCore, request: Request, missing: str) -> Mount:
    """Return the mount that a tune request names. `sys/mounts/auth/x/tune` is equivalent to `sys/auth/x/tune`.

    Raises ApiError 400 with the message template `missing` if there is no such mount.
    """
    path = (AUTH_PATH if request.path.startswith("sys/auth/") else "") + request.params["path"].rstrip("/") + "/"
    mount = core.unsealed().mounts.locate(path)[0]
    if mount is None or mount.entry.prefix != path:
        raise ApiError(400, missing.format(path))
    return mount


async def _read(core: HoldfastCore, request: Request) -> Response:
    mount = _mount(core, request, 'cannot fetch sysview for path "{}"')
    entry, config = mount.entry, mount.entry.info()["config"]
    return Response(
        {
            **config.pop(lockout.LOCKOUT_CONFIG_FIELD, {}),
            **config,
            "default_lease_ttl": int(mount.limits.default),
            "description": entry.description,
            "max_lease_ttl": int(mount.limits.longest),
            **({"options": entry.shown_options} if entry.shown_options else {}),
        },
        top_level=True,
    )


async def _tune(core: HoldfastCore, request: Request) -> Response | None:
    entry, data = _mount(core, request, 'tune of path "{}" failed: no mount entry found').entry, request.data
    if entry.prefix in PROTECTED:
        for item in _TUNE:
            if item.name in data and not item.name.startswith(("audit_non_hmac_", "force_no_cache")):
                raise ApiError(400, f"cannot tune parameter {item.name} of {entry.path}")
    options = fields.pairs(data, "options")
    kind, state = ENGINES.get(entry.type) or AUTH.get(entry.type), core.unsealed()
    upgrades = False

    def change(entry: MountEntry) -> MountEntry:
        nonlocal upgrades
        entry = replace(
            entry, description=fields.string(data, "description", entry.description), config=config_of(entry, data)
        )
        if options is None:
            return entry
        merged = _merged(entry.shown_options, options)
        if (kind is not None and kind.needs_upgrade(entry.shown_options or {}, options)) or entry.next_options:
            state.upgrades.failures.pop(entry.accessor, None)
            upgrades = True
            return replace(entry, next_options=merged)
        return replace(entry, options=merged)

    await state.mounts.change(entry, change)
    return await _upgrade(state, entry.accessor) if upgrades else None


async def _upgrade(state: UnsealedState, accessor: str) -> Response:
    """Start the upgrade of a mount, and report how far it got in a few seconds. Raises ApiError 400 if it failed."""
    await state.in_background(state.upgrades.finish)
    if reason := state.upgrades.failures.get(accessor):
        raise ApiError(400, f"the mount could not be upgraded, and keeps its version and data: {reason}")
    mount = state.mounts.by_accessor(accessor)
    if mount is None or mount.entry.next_options:
        return Response(warnings=[_UPGRADING])
    return Response(warnings=[_UPGRADED])


def _merged(options: Mapping[str, str] | None, changes: Mapping[str, str]) -> dict[str, str]:
    """Return a mount's `options` updated with `changes`. An empty value removes an option."""
    return {name: value for name, value in {**(options or {}), **changes}.items() if value}


def config_of(entry: MountEntry, data: dict[str, Any], limits: TtlLimits | None = None) -> dict[str, Any]:
    """Return the mount's settings updated from `data`, leaving `entry` unchanged.

    Raises ApiError 400 for invalid values.

    `limits` are the server's TTL limits. Pass them only for a new mount, because OpenBao checks them only then.
    """
    config = dict(entry.config)
    for name in ("default_lease_ttl", "max_lease_ttl"):
        if data.get(name) == "system":
            config[name] = 0
        elif data.get(name) not in (None, ""):
            seconds = fields.plain_duration(data, name)
            if seconds < 0:
                raise ApiError(400, f"{name} must not be negative")
            # Round a fraction of a second up, because 0 means the server's default.
            config[name] = int(seconds) or math.ceil(seconds)
    default, longest = config.get("default_lease_ttl", 0), config.get("max_lease_ttl", 0)
    if longest and default > longest:
        if limits:
            raise ApiError(400, "given default lease TTL greater than given max lease TTL")
        raise ApiError(
            400, f"backend max lease TTL of {longest} would be less than backend default lease TTL of {default}"
        )
    if limits and not longest and default > limits.longest:
        raise ApiError(400, f"given default lease TTL greater than system max lease TTL of {limits.longest:.0f}")
    visibility = fields.string(data, "listing_visibility", config.get("listing_visibility", ""))
    if visibility not in ("", "hidden", "unauth"):
        raise ApiError(400, f'invalid listing_visibility "{visibility}"; it must be hidden or unauth')
    config["listing_visibility"] = visibility
    for name in _LISTS:
        if name in data:
            config[name] = fields.strings(data, name)
    if "force_no_cache" in data:
        config["force_no_cache"] = fields.boolean(data, "force_no_cache")
    if "token_type" in data and entry.table == "auth":
        config["token_type"] = _token_type(entry, fields.string(data, "token_type"))
    if data.get(CASE_SENSITIVE_ALIAS) is not None:
        _set_case_sensitivity(entry, config, is_wanted=fields.boolean(data, CASE_SENSITIVE_ALIAS))
    if own := fields.mapping(data, lockout.LOCKOUT_CONFIG_FIELD):
        if entry.table != "auth" or entry.type == "token":
            raise ApiError(400, f'tuning of user lockout configuration for auth type "{entry.type}" not allowed')
        config[lockout.LOCKOUT_CONFIG_FIELD] = lockout.tuned(config.get(lockout.LOCKOUT_CONFIG_FIELD) or {}, own)
    for name in ("listing_visibility", *_LISTS):
        if not config.get(name):
            config.pop(name, None)
    return config


def _set_case_sensitivity(entry: MountEntry, config: dict[str, Any], *, is_wanted: bool) -> None:
    """Change `config`. This never stores "true", which a server of version 0.10.0 would show but not enforce."""
    if entry.table != "auth":
        raise ApiError(400, f"'{CASE_SENSITIVE_ALIAS}' can only be modified on auth mounts")
    if not is_wanted:
        config[CASE_SENSITIVE_ALIAS] = False
    elif entry.is_case_sensitive_by_default:
        config.pop(CASE_SENSITIVE_ALIAS, None)
    elif not entry.is_case_sensitive:
        raise ApiError(400, f'{CASE_SENSITIVE_ALIAS} cannot be true for auth type "{entry.type}"; leave it out')


def _token_type(entry: MountEntry, name: str) -> str:
    if entry.type == "token":
        raise ApiError(400, "'token_type' cannot be set for 'token' or 'ns_token' auth mounts")
    if name not in ("", "service", "default-service", *BATCH_TYPES):
        raise ApiError(400, "invalid value for 'token_type'")
    return name or "default-service"


_TUNE = (
    Parameter("description", help="A human-readable description."),
    Parameter("default_lease_ttl", "duration", "Default time to live of leases and tokens."),
    Parameter("max_lease_ttl", "duration", "Maximum time to live of leases and tokens."),
    Parameter("listing_visibility", help="hidden or unauth."),
    *(Parameter(name, "[]string", text) for name, text in _LISTS.items()),
    Parameter("force_no_cache", "bool", "Stored and shown, but has no effect."),
    Parameter("options", "map", "Options of the engine; version 2 upgrades a kv mount."),
    Parameter("token_type", help="For auth methods: service, batch, default-service or default-batch."),
    Parameter(CASE_SENSITIVE_ALIAS, "bool", "For auth methods: whether a login must spell its name as its alias does."),
    Parameter(
        lockout.LOCKOUT_CONFIG_FIELD,
        "map",
        "For auth methods: lockout_threshold, lockout_duration, lockout_counter_reset_duration, lockout_disable.",
    ),
)
CONFIG_NAMES = {item.name for item in _TUNE} - {"description", "options"}  # The fields that `config_of` reads.
TUNE_ROUTE = Route(
    "sys/mounts/*path/tune",
    {Operation.READ: _read, Operation.UPDATE: _tune},
    "Read or change the settings of a mount.",
    parameters=_TUNE,
    read_only=(
        "user_lockout_threshold",
        "user_lockout_duration",
        "user_lockout_counter_reset_duration",
        "user_lockout_disable",
    ),
)

ROUTES = (TUNE_ROUTE, replace(TUNE_ROUTE, path="sys/auth/*path/tune", sudo=frozenset(Operation)))
