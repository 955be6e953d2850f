# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The stored fields of mounts and objects that are not at their defaults. This module does no I/O."""

from __future__ import annotations

import json
import re
import typing as t

from . import mounts, values
from .entries import Fields

# The types of the mounts that a server creates by itself.
ALWAYS_MOUNTED = ("system", "identity", "cubbyhole", "token", "agent_registry")
IN_NAMESPACES = {f"ns_{name}": name for name in ALWAYS_MOUNTED}
UNSET_IF_ZERO = ("ocsp_cache_size",)  # Vault returns 0 until it is written, but refuses to be given 0.
# Fields that are returned as mappings, but must be written as JSON text.
JSON_TEXT = ("vhosts", "vhost_topics")
STANDARD_HEADER = re.compile(r"Content-Type|X-Requested-With|Authorization|X-Vault-.*")  # Of CORS.
# The headers that servers give their own mounts, by their types.
OWN_HEADERS = {
    "system": {"passthrough_request_headers": ["Accept"]},
    "identity": {"passthrough_request_headers": ["Authorization"], "allowed_response_headers": ["Location"]},
    "agent_registry": {"passthrough_request_headers": ["Authorization"]},
}


def of_object(actual: Fields, writable: Fields, path: str, is_named: bool) -> dict[str, t.Any]:
    """Return an object's writable fields that differ from their defaults in `writable`."""
    fields = {}
    for name, value in sorted(actual.items()):
        is_own_name = name in ("name", "role_name") and str(value).lower() == path.rpartition("/")[2].lower()
        if name in writable and not (is_own_name or _is_default(name, value, writable[name])):
            fields[name] = json.dumps(value) if name in JSON_TEXT else value
    # Settings that were never written are all empty, whatever their defaults. Otherwise an empty value is a choice.
    if not is_named and all(values.is_empty(value) and not isinstance(value, bool) for value in fields.values()):
        return {}
    # A value that was written under an older name is returned under both. Writing that name gives the same.
    distinct_fields = {}
    for name, value in fields.items():
        has_older_name = name.startswith("token_") and fields.get(name.removeprefix("token_")) == value
        if not has_older_name:
            distinct_fields[name] = value
    return distinct_fields


def _is_default(name: str, value: t.Any, default: t.Any) -> bool:
    if name == "token_type":
        return value in ("default", "default-service")
    if name == "allowed_headers":  # Servers add their own to those that are written.
        return all(map(STANDARD_HEADER.fullmatch, value or ()))
    if name in UNSET_IF_ZERO and not value:
        return True
    if default is None:
        return values.is_empty(value)
    return value is None or values.same(name, default, value)


def of_mount(mount: Fields, is_case_sensitive_by_default: bool) -> dict[str, t.Any]:
    """Return a mount's fields that differ from their defaults. One that every cluster has gives only what is tuned."""
    known_defaults = {mounts.CASE_SENSITIVE: is_case_sensitive_by_default}
    config = {}
    for name, value in (mount.get("config") or {}).items():
        if not _is_default(name, value, known_defaults.get(name)):
            config[name] = value
    if config.get("listing_visibility") == "hidden":
        del config["listing_visibility"]
    if lockout := config.get("user_lockout_config"):
        lockout_settings = {}
        for name, value in lockout.items():
            if value:
                written_name = mounts.LOCKOUT.get(name, name)
                lockout_settings[written_name] = value if isinstance(value, bool) else str(value)
        config["user_lockout_config"] = lockout_settings
    fields: dict[str, t.Any]
    kind = IN_NAMESPACES.get(mount["type"], mount["type"])
    if kind in ALWAYS_MOUNTED:
        own_headers = OWN_HEADERS.get(kind, {})
        fields = {"config": {name: value for name, value in config.items() if value != own_headers.get(name)}}
    else:
        fields = {**{name: mount.get(name) for name in mounts.FIELDS}, "config": config}
    return {name: value for name, value in fields.items() if value}
