# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Secrets engines and auth methods.

Unlike other objects, they are enabled once and changed through `tune` afterwards.
"""

from __future__ import annotations

import dataclasses
import re
import typing as t

from ..._base import kv
from ..._base.errors import Forbidden, RaftError, Refused
from ..._base.mount_types import type_of
from ..._base.products import HOLDFAST, kind_of
from ..._http.client import Client
from . import values
from .change import Change
from .entries import Entry, Fields, suggestion

Table = t.Mapping[str, Fields]  # The mounts by the prefix of their paths, such as `apps/` and `auth/userpass/`.

KV_ALIASES = {"kv-v1": "1", "kv-v2": "2"}
FIXED = ("type", "local", "seal_wrap", "external_entropy_access")  # These cannot be tuned.
TUNED = ("description", "plugin_version")
FIELDS = (*FIXED, *TUNED, "config", "options")
# A lockout setting is read under another name than it is written.
LOCKOUT = {
    "user_lockout_threshold": "lockout_threshold",
    "user_lockout_duration": "lockout_duration",
    "user_lockout_counter_reset_duration": "lockout_counter_reset_duration",
    "user_lockout_disable": "lockout_disable",
}
CASE_SENSITIVE = "case_sensitive_alias"  # In the `config` of an auth method.
CASE_SENSITIVE_IN_HOLDFAST = ("jwt", "oidc", "kubernetes", "cert")  # The types for which it is true by default.
NESTED = ("config", "options", "config.user_lockout_config")
# Servers store any option of a mount, and enforce none of these. Each pattern is followed by the place for such a
# setting.
MISPLACED_OPTIONS = (
    (
        r"listing[-_]visibility|audit[-_]non[-_]hmac.*|.*[-_]headers|token[-_]type|force[-_]no[-_]cache",
        "config",
    ),
    (r".*lease.?ttl.*|allowed.managed.keys|case.sensitive.alias", "config"),
    (r"seal.wrap|local|description", "data itself"),
    (r".*lockout.*", "config.user_lockout_config"),
    (
        r"max[-_]versions|(metadata[-_])?cas[-_]required|delete[-_]version[-_]after",
        "an entry for the path config below the mount",
    ),
    (
        r"(.*[-_])?(ttl|period|num_uses|cidrs|policies)(_seconds)?",
        "its roles, or in config as default_lease_ttl or max_lease_ttl",
    ),
)


def read_table(client: Client) -> Table:
    """Return all mounts. A token that may not list them gets those on which it has any permission."""
    try:
        engines = client.get("sys/mounts").data
        methods = client.get("sys/auth").data
    except Forbidden:
        visible = client.get("sys/internal/ui/mounts").data
        engines = visible.get("secret") or {}
        methods = visible.get("auth") or {}
    auth_mounts = {f"auth/{path}": mount for path, mount in methods.items()}
    return {**engines, **auth_mounts}


def sees_all(client: Client) -> bool:
    """Return whether `read_table` returns every mount to this client."""
    try:
        client.get("sys/mounts")
        client.get("sys/auth")
    except Forbidden:
        return False
    return True


def prefix_of(entry: Entry) -> str:
    """Return the prefix of the paths that the mount `entry` serves."""
    return f"{entry.path.removeprefix('sys/').removeprefix('mounts/')}/"


def path_of(prefix: str) -> str:
    """Return the path of the entry for the mount that serves `prefix`."""
    parent = "sys/" if prefix.startswith("auth/") else "sys/mounts/"
    return parent + prefix.rstrip("/")


def containing(table: Table, path: str) -> str:
    """Return the prefix of the mount that serves `path`, or an empty string."""
    return max((prefix for prefix in table if f"{path}/".startswith(prefix)), key=len, default="")


def after(table: Table, entries: t.Iterable[Entry]) -> Table:
    """Return the mounts as they will be once the entries are applied."""
    future = dict(table)
    for entry in entries:
        if not entry.is_mount:
            continue
        prefix = prefix_of(entry)
        if not entry.present:
            future.pop(prefix, None)
            continue
        old = future.get(prefix, {})
        new = declared(entry)
        options = {**(old.get("options") or {}), **new.get("options", {})}
        config = {**(old.get("config") or {}), **new.get("config", {})}
        future[prefix] = {**old, **new, "options": options, "config": config}
    return future


def route_of(table: Table, path: str, routes: t.Collection[str]) -> str:
    """Return the one of `routes` that stands for `path`, such as `auth/jwt/config` or `pki/roles/{}`, or ""."""
    prefix = containing(table, path)
    route = f"{type_of(prefix, table.get(prefix, {}))}/{path[len(prefix) :]}"
    if route in routes:
        return route
    named_route = route.rpartition("/")[0] + "/{}"
    return named_route if named_route in routes else ""


def _is_holdfast(client: Client) -> bool:
    root_client = Client(client.url, dataclasses.replace(client.settings, namespace=None))
    return kind_of(root_client.get("sys/seal-status").body) == HOLDFAST


def is_case_sensitive(mount: Fields) -> bool:
    """Return whether an auth method tells apart aliases that differ only in case."""
    return values.same(CASE_SENSITIVE, (mount.get("config") or {}).get(CASE_SENSITIVE, False), True)


def is_case_sensitive_by_default(client: Client, mount: Fields) -> bool:
    """Return whether a new auth method of this type is case-sensitive."""
    return mount.get("type") in CASE_SENSITIVE_IN_HOLDFAST and _is_holdfast(client)


def holds_several_spellings(client: Client, mount: Fields) -> bool:
    """Return whether an auth method can have aliases that differ only in case. holdfast stores only one of them."""
    return is_case_sensitive(mount) and not _is_holdfast(client)


def place_of_option(name: str) -> str:
    """Return where a setting belongs that has no effect among a mount's options, or "" for any other name."""
    for pattern, place in MISPLACED_OPTIONS:
        if re.fullmatch(pattern, str(name).lower()):
            return place
    return ""


def declared(entry: Entry) -> Fields:
    """Return the fields of a mount as the server would list them.

    Raise RaftError for a field that mounts do not have.
    """
    data = dict(entry.body)
    for name, value in data.items():
        if name not in FIELDS:
            hint = suggestion(name, FIELDS)
            if not hint:
                hint = "; settings such as default_lease_ttl belong in config, and version belongs in options"
            raise RaftError(f"{entry.path}: a mount has no field {name}{hint}")
        if name in NESTED and not isinstance(value, dict):
            raise RaftError(f"{entry.path}: {name} must be a dictionary")
    for name in data.get("options", {}):  # Servers store any option, so the comparison cannot find this typing error.
        hint = suggestion(str(name).lower(), ["version"])
        if hint and name != "version":
            raise RaftError(f"{entry.path}: a mount has no option {name}{hint}")
    if "config" in data:  # A server lists its own default as 0.
        config = dict(data["config"])
        for name, value in data["config"].items():
            if name.endswith("_ttl") and value == "system":
                config[name] = 0
        data["config"] = config
    if version := KV_ALIASES.get(str(data.get("type"))):
        data.update(type="kv", options={**data.get("options", {}), "version": version})
    if "options" in data:  # Servers accept only text here.
        options = {}
        for name, value in data["options"].items():
            options[name] = str(value).lower() if isinstance(value, bool) else str(value)
        data["options"] = options
    return data


def compare(entry: Entry, table: Table) -> Change:
    """Compare a mount with its entry. The nested fields of the result have names such as `config.max_lease_ttl`."""
    mount = table.get(prefix_of(entry))
    if not entry.present:
        return Change(entry, mount)
    wanted = {name: value for name, value in flat(declared(entry)).items() if name not in flat(entry.uncompared)}
    flat_entry = dataclasses.replace(entry, data=wanted)
    if mount is None:
        return Change(flat_entry, None)
    actual = flat(mount)
    if kv.version(mount) == 1:
        actual["options.version"] = "1"
    return Change(flat_entry, actual, values.differing(wanted, actual))


def check(change: Change, table: Table) -> None:
    """Raise RaftError if the mount could match its entry only by being removed, with all its data."""
    entry = change.entry
    if not entry.present:
        return
    if change.actual is None:
        if not entry.data.get("type"):
            raise RaftError(
                f"{entry.path} is not mounted, and its entry has no type; add one, such as data: {{type: kv-v2}}"
            )
        return
    fixed_fields = list(FIXED)
    if kv.version(table[prefix_of(entry)]) == 2:  # KV cannot be downgraded.
        fixed_fields.append("options.version")
    for name in (*change.fields, *change.unsent):
        if name not in fixed_fields:
            continue
        raise Refused(
            f"{entry.path} has {name} {change.actual.get(name)}, not {entry.body[name]}, and that cannot be "
            "changed. Use another path, or remove the mount and its data with state: absent first"
        )


def apply(client: Client, entry: Entry, table: Table) -> None:
    """Enable a mount if it is missing, and tune the settings that differ and the write-only ones."""
    data = declared(entry)
    config = {}
    for name, value in data.get("config", {}).items():
        config[name] = str(value or 0) if name.endswith("_ttl") else value
    due: set[str] = set()
    if prefix_of(entry) in table:
        due.update(entry.write_only)
    else:
        # Only `tune` accepts it.
        initial = {name: value for name, value in config.items() if name != "user_lockout_config"}
        client.put(kv.quoted(entry.path), {**data, "config": initial})
        table = read_table(client)
    due.update(name.split(".")[0] for name in compare(entry, table).fields)
    body = {name: data[name] for name in (*TUNED, "options") if name in due}
    if "config" in due:
        body.update(config)
    if body:
        client.put(f"{kv.quoted(entry.path)}/tune", body)


def flat(fields: Fields, prefix: str = "") -> dict[str, t.Any]:
    """Return the fields of a mount with names such as `config.max_lease_ttl`."""
    flat_fields: dict[str, t.Any] = {}
    for key, value in fields.items():
        name = prefix + LOCKOUT.get(key, key)
        if name in NESTED:
            flat_fields.update(flat(value or {}, f"{name}."))
        else:
            flat_fields[name] = value
    return flat_fields
