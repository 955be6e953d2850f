# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a cluster's mounts, policies, roles and groups as the entries of a configuration. No secret is read."""

from __future__ import annotations

import dataclasses
import functools
import json
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._backup import record as snapshots
from ansible_collections.holdfast.raft.plugins.module_utils._config import (
    accessors,
    mounts,
    objects,
    passwords,
    pruning,
    record,
    values,
)
from ansible_collections.holdfast.raft.plugins.module_utils._config.entries import POLICIES, Entry, Fields, texts_in
from ansible_collections.holdfast.raft.plugins.module_utils._export import principals, tables
from ansible_collections.holdfast.raft.plugins.module_utils._migration import inventory, schema
from ansible_collections.holdfast.raft.plugins.module_utils._migration import tables as migration
from ansible_collections.holdfast.raft.plugins.module_utils._migration.reader import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._migration.source import Unreadable

ALWAYS_MOUNTED = ("system", "identity", "cubbyhole", "token", *migration.OWN_MOUNTS)
GROUP_ID = "identity.groups.ids."
POLICY_SETTINGS = ("cas_required", "allow_slashes_in_identity_templates", "allow_wildcards_in_identity_templates")


@dataclasses.dataclass
class Export:
    """A cluster's configuration.

    `incomplete` has the entries that need a secret, whose field is in `write_only` without a value.
    """

    entries: list[Entry] = dataclasses.field(default_factory=list)
    incomplete: list[Entry] = dataclasses.field(default_factory=list)
    left_out: dict[str, str] = dataclasses.field(default_factory=dict)  # The reasons, by path.


class Reading:
    """One reading of a cluster.

    It fails if the token may not read something, because the export would look complete.
    """

    def __init__(self, reader: Reader) -> None:
        self._reader, self._found = reader, Export()
        self._table = inventory.mounts_of(reader)
        self._schemas: dict[str, schema.Schema] = {}  # By the type of mount.
        self._writable: dict[str, Fields] = {}  # The default of each field that can be written, by route.

    def take(self) -> Export:
        """Return the configuration, in an order in which an empty cluster accepts it."""
        found = self._found
        own = (record.MOUNT, *((f"{snapshots.MOUNT}/",) if self._holds_only_snapshot_record() else ()))
        table = {prefix: mount for prefix, mount in sorted(self._table.items()) if prefix not in own}
        found.entries += filter(None, (_mount(prefix, mount, found.left_out) for prefix, mount in table.items()))
        self._policies()
        for prefix, mount in table.items():
            self._contents(prefix, mount)
        found.entries += principals.read(self._reader, self._table, found.left_out)
        self._beside_mounts()
        for entry in found.entries:
            if not principals.is_path(entry.path):
                found.left_out[entry.path] = "no entry can have such a path"
            elif any(GROUP_ID in text for text in texts_in(entry.data)):
                found.left_out[f"{entry.path} (the group IDs in its templates)"] = (
                    "they differ in another cluster; use identity.groups.names"
                )
        found.entries = [entry for entry in found.entries if principals.is_path(entry.path)]
        return found

    def _holds_only_snapshot_record(self) -> bool:
        prefix = f"{snapshots.MOUNT}/"
        return _kv.version(self._table.get(prefix, {})) == 1 and [
            prefix + key for key in self._reader.keys(prefix)
        ] == [snapshots.PATH]

    def _policies(self) -> None:
        names = [
            name
            for name in inventory.policy_names(self._reader)
            if name == "default" or name not in pruning.BUILT_IN_POLICIES
        ]
        for name, policy in zip(names, self._reader.each(self._reader.get, [f"{POLICIES}/{name}" for name in names])):
            path = f"{POLICIES}/{name}"
            if name.startswith(pruning.OWN_PREFIX):
                self._found.left_out[path] = "the playbooks write it"
            elif not str(policy.get("expiration") or "0001").startswith("0001"):
                self._found.left_out[path] = "it expires"
            else:
                text = accessors.by_path(policy["policy"].replace("\r\n", "\n"), self._table)
                self._found.entries.append(
                    Entry(path, {"policy": text, **{field: True for field in POLICY_SETTINGS if policy.get(field)}})
                )

    def _contents(self, prefix: str, mount: Fields) -> None:
        kind, family = mount["type"], schema.type_of(prefix, mount)
        known = (migration.AUTH_METHODS if prefix.startswith("auth/") else migration.ENGINES).get(kind)
        if kind in _kv.ENGINES:
            self._found.left_out[prefix] = "its secrets and their metadata are not exported"
            known = [migration.Listing(migration.CONFIGURATION, "", "config")] if _kv.version(mount) == 2 else []
        elif known is None:
            if kind not in ALWAYS_MOUNTED:
                self._found.left_out[prefix] = f"the contents of a mount of the type {kind} are not exported"
            return
        if known or kind not in _kv.ENGINES:
            self._objects(prefix, family, known)
        if kind in tables.UNREADABLE:
            self._found.left_out[prefix + tables.UNREADABLE[kind]] = "it cannot be read"

    def _objects(self, prefix: str, family: str, known: t.Sequence[migration.Listing]) -> None:
        if family not in self._schemas:
            self._schemas[family] = schema.Schema.of(self._reader, prefix)
        declared = [] if family in ("system", "identity", *_kv.ENGINES) else self._schemas[family].listings()
        listings = {listing.entry: listing for listing in (*declared, *known, *tables.MORE.get(family, ()))}
        lacking = (*migration.LACKS_KINDS[self._reader.product], "entity", "group" if family == "identity" else "")
        # Settings come first, and the keys of identity tokens before their roles.
        for entry, listing in sorted(
            listings.items(),
            key=lambda item: (item[0] in tables.AFTER_ROLES, not item[0].startswith("config"), item[0]),
        ):
            if entry and listing.kind not in lacking and prefix + entry != objects.HEADERS.rstrip("/"):
                names = self._reader.walk(prefix + listing.folder, self._reader.keys) if listing.folder else [""]
                paths = [path for name in sorted(names) if (path := prefix + entry.format(name)) not in tables.BUILT_IN]
                read = functools.partial(self._read, single=not listing.folder)
                for path, actual in zip(paths, self._reader.each(read, paths)):
                    self._add(family, entry, path, actual)

    def _read(self, path: str, single: bool) -> Fields:
        try:
            actual = self._reader.get(path)
        except Unreadable as exc:
            if exc.status == 404 or (single and exc.says(*inventory.NOT_CONFIGURED)):
                return {}
            raise
        return {**(actual.get("connection_details") or {}), **actual}

    def _add(self, family: str, below: str, path: str, actual: Fields) -> None:
        route, found = f"{family}/{below}", self._found
        if not actual:
            return
        if route in tables.LEFT_OUT:
            found.left_out[path] = tables.LEFT_OUT[route]
            return
        if route not in self._writable:
            declared = self._schemas[family].fields.get(below)
            listed = () if declared else objects.listed_fields(self._reader.leader, path)
            defaults = tables.DEFAULTS.get(route, {})
            self._writable[route] = declared or {
                name: name in tables.TRUE_BY_DEFAULT or defaults.get(name) for name in listed
            }
        writable = {**self._writable[route], **dict.fromkeys(actual.get("connection_details") or ())}
        implied = migration.IMPLIED.get(route, {})
        data = {
            name: value
            for name, value in settings(actual, writable, path, route.endswith("{}")).items()
            if implied.get(name) != value
        }
        secret, sign = tables.SECRETS.get(route, ("", ""))
        details = actual.get("connection_details") or {}
        hidden = [name for name, value in data.items() if _may_be_secret(name, value, name in details)]
        hidden += [secret] if secret and (not sign or actual.get(sign)) else []
        entry = Entry(
            path,
            accessors.by_path({name: data[name] for name in data if name not in hidden}, self._table),
            dict.fromkeys(hidden),
        )
        if not (route.endswith("{}") or data):
            return
        if hidden:
            found.incomplete.append(entry)
            found.left_out[path] = (
                f"it needs its {' and '.join(hidden)}, and the file has its other fields as a comment"
            )
            return
        found.entries.append(entry)
        if route in tables.MAY_HAVE:
            found.left_out[f"{path} ({tables.MAY_HAVE[route]})"] = "secrets are not exported"

    def _beside_mounts(self) -> None:
        found = self._found
        for name, header in sorted((self._reader.find(objects.HEADERS.rstrip("/")).get("headers") or {}).items()):
            found.entries.append(Entry(objects.HEADERS + name, header))
        found.left_out.update(
            {f"sys/audit/{name}": "declare it in holdfast_audit" for name in self._reader.get("sys/audit")}
        )
        if self._reader.product == "openbao" or "+ent" in self._reader.version:
            found.left_out.update(
                {
                    f"sys/namespaces/{name}": "namespaces are not exported"
                    for name in self._reader.keys("sys/namespaces/")
                }
            )


def settings(actual: Fields, writable: Fields, path: str, is_named: bool) -> dict[str, t.Any]:
    """Return the fields of an object that can be written, are no secrets, and differ from their defaults in
    `writable`.
    """
    found = {}
    for name, value in sorted(actual.items()):
        is_secret = isinstance(value, str) and tables.SECRET_FIELD.fullmatch(name)
        is_own_name = name in ("name", "role_name") and str(value).lower() == path.rpartition("/")[2].lower()
        if name in writable and not (is_secret or is_own_name or _is_default(name, value, writable[name])):
            found[name] = json.dumps(value) if name in tables.JSON_TEXT else value
    # Settings that were never written are all empty, whatever their defaults. Otherwise an empty value is a choice.
    if not is_named and all(values.is_empty(value) and not isinstance(value, bool) for value in found.values()):
        return {}
    # A value that was written under an older name is returned under both. Writing that name gives the same.
    return {
        name: value
        for name, value in found.items()
        if not (name.startswith("token_") and found.get(name.removeprefix("token_")) == value)
    }


def _is_default(name: str, value: t.Any, default: t.Any) -> bool:
    if name == "token_type":
        return value in ("default", "default-service")
    if name == "allowed_headers":  # Servers add their own to those that are written.
        return all(map(tables.STANDARD_HEADER.fullmatch, value or ()))
    if name in tables.UNSET_IF_ZERO and not value:
        return True
    return values.is_empty(value) if default is None else value is None or values.same(name, default, value)


def _may_be_secret(name: str, value: t.Any, of_connection: bool) -> bool:
    """Return whether a field that a server returns has a password or a private key, or is not known to have none."""
    if of_connection and isinstance(value, (str, list, dict)) and name not in tables.CONNECTION_TEXTS:
        return True
    is_address = name.endswith(("url", "uri", "host"))
    return any("PRIVATE KEY" in text or (is_address and passwords.found_in(text)) for text in texts_in(value))


def _mount(prefix: str, mount: Fields, left_out: dict[str, str]) -> Entry | None:
    """Return the entry for a mount. One that every cluster has gets an entry only for its tuned settings."""
    path = f"sys/{'' if prefix.startswith('auth/') else 'mounts/'}{prefix.rstrip('/')}"
    config = {name: value for name, value in (mount.get("config") or {}).items() if not _is_default(name, value, None)}
    if config.get("listing_visibility") == "hidden":
        del config["listing_visibility"]
    if lockout := config.get("user_lockout_config"):
        config["user_lockout_config"] = {
            mounts.LOCKOUT.get(name, name): str(value) if not isinstance(value, bool) else value
            for name, value in lockout.items()
            if value
        }
    if mount["type"] in ALWAYS_MOUNTED:
        tuned = {name: value for name, value in config.items() if not name.endswith("_headers")}
        return Entry(f"{path}/tune", tuned) if tuned else None
    options = dict(mount.get("options") or {})
    for name in list(filter(mounts.place_of_option, options)):
        left_out[f"{path} (options.{name})"] = "it has no effect there"
        del options[name]
    data = {**{name: mount.get(name) for name in mounts.FIELDS}, "config": config, "options": options}
    return Entry(path, {name: value for name, value in data.items() if value})
