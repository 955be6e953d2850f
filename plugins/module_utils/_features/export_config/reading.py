# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of a cluster's mounts, policies, roles and groups as the entries of a configuration. No secret is read."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import typing as t

from ..._base import ansible_yaml, kv
from ..._base.mount_types import as_in_root, type_of
from ..._cluster.backup import record as snapshots
from ..._cluster.contents.reader import Reader
from ..._cluster.contents.source import Unreadable, mounts_of, policy_names
from ..configure import accessors, defaults, mounts, passwords, pruning, record, secret_fields
from ..configure.entries import POLICIES, Entry, Fields, texts_in
from ..migrate.tables import Listing
from ..snapshot import token_role
from . import principals, references, tables
from .contents import Contents, Declarations, known_listings

GROUP_ID = "identity.groups.ids."
UI_HEADERS = "sys/config/ui/headers/"
POLICY_SETTINGS = ("cas_required", "allow_slashes_in_identity_templates", "allow_wildcards_in_identity_templates")


@dataclasses.dataclass
class Export:
    """A cluster's configuration.

    `incomplete` has the entries that need a secret, whose field is in `write_only` without a value, and
    those that an empty cluster would refuse.
    """

    entries: list[Entry] = dataclasses.field(default_factory=list)
    incomplete: list[Entry] = dataclasses.field(default_factory=list)
    left_out: dict[str, str] = dataclasses.field(default_factory=dict)  # The reasons, by path.


class Reading:
    """One reading of a namespace, or of a cluster that has none. `children` are the namespaces below it.

    It fails if the token may not read something, because the export would look complete.
    """

    def __init__(self, reader: Reader, declarations: Declarations, children: t.Sequence[str] = ()) -> None:
        self._reader = reader
        self._is_root = not reader.leader.settings.namespace
        self._export = Export()
        self._table = {prefix: as_in_root(mount) for prefix, mount in mounts_of(reader).items()}
        self._targets = references.Targets(namespaces=list(children))
        self._contents = Contents(reader, declarations)

    def take(self) -> Export:
        """Return the configuration, in an order in which an empty cluster accepts it."""
        export = self._export
        self._reader.lists.require_policies(POLICIES)
        own_mounts = [record.MOUNT]
        if self._holds_only_snapshot_record():
            own_mounts.append(f"{snapshots.MOUNT}/")
        table = {prefix: mount for prefix, mount in sorted(self._table.items()) if prefix not in own_mounts}
        for prefix, mount in table.items():
            self._targets.add(prefix, mount)
            if mount.get("running_sha256"):  # Built-in plugins have none.
                self._targets.plugin_mounts.append(prefix)
            if entry := _mount(self._reader, prefix, mount, export.left_out):
                export.entries.append(entry)
        self._policies()
        for prefix, mount in table.items():
            self._objects(prefix, mount)
        export.entries += principals.read(self._contents, self._table, export.left_out, self._targets)
        if self._is_root:
            self._beside_mounts()
            self._system_settings()
        self._resolve_references()
        for entry in export.entries:
            if obstacle := _why_not_an_entry(entry):
                export.left_out[entry.path] = obstacle
            elif any(GROUP_ID in text for text in texts_in(entry.data)):
                export.left_out[f"{entry.path} (the group IDs in its templates)"] = (
                    "they differ in another cluster; use identity.groups.names"
                )
        export.entries = [entry for entry in export.entries if not _why_not_an_entry(entry)]
        return export

    def _resolve_references(self) -> None:
        export = self._export
        entries = [self._targets.with_issuer_name(entry) for entry in export.entries]
        export.entries = []
        for entry in entries:
            if obstacle := self._targets.obstacle(entry):
                export.incomplete.append(entry)
                export.left_out[entry.path] = f"it needs {obstacle}, and the file has it as a comment"
            else:
                export.entries.append(entry)
            export.left_out.update(self._targets.notes(entry))

    def _system_settings(self) -> None:
        """Export the settings that not every cluster has, and that not every token may read."""
        for path in tables.SYSTEM_SETTINGS:
            try:
                if data := self._contents.system_setting(path):
                    self._export.entries.append(Entry(path, data))
            except Unreadable as exc:
                self._export.left_out[path] = f"it {exc.reason}"
        with contextlib.suppress(Unreadable):
            for name in self._reader.keys(UI_HEADERS):
                self._export.left_out[UI_HEADERS + name] = "the headers of the web UI are not exported"

    def _holds_only_snapshot_record(self) -> bool:
        prefix = f"{snapshots.MOUNT}/"
        if kv.version(self._table.get(prefix, {})) != 1:
            return False
        paths = [prefix + key for key in self._reader.keys(prefix)]
        return paths == [snapshots.PATH]

    def _policies(self) -> None:
        all_names = policy_names(self._reader)
        names = [name for name in all_names if name == "default" or name not in pruning.BUILT_IN_POLICIES]
        paths = [f"{POLICIES}/{name}" for name in names]
        policies = self._reader.each(self._reader.get, paths)
        for name, path, policy in zip(names, paths, policies):
            if self._is_root and name.startswith(pruning.OWN_PREFIX):
                self._export.left_out[path] = "the playbooks write it"
            elif not str(policy.get("expiration") or "0001").startswith("0001"):
                self._export.left_out[path] = "it expires"
            else:
                text = accessors.by_path(policy["policy"], self._table)
                flags = {field: True for field in POLICY_SETTINGS if policy.get(field)}
                self._export.entries.append(Entry(path, {"policy": text, **flags}))

    def _objects(self, prefix: str, mount: Fields) -> None:
        kind = mount["type"]
        if kind in kv.ENGINES:
            self._export.left_out[prefix] = "its secrets and their metadata are not exported"
        elif known_listings(prefix, mount) is None and kind not in defaults.ALWAYS_MOUNTED:
            self._export.left_out[prefix] = f"the contents of a mount of the type {kind} are not exported"
        for listing in self._contents.listings(prefix, mount):
            if not self._is_root and (prefix + listing.entry).startswith(tables.ONLY_IN_ROOT):
                continue
            paths = self._contents.paths(prefix, listing)
            read = functools.partial(self._contents.read, listing)
            for path, actual in zip(paths, self._reader.each(read, paths)):
                self._add(type_of(prefix, mount), listing, path, actual)
        if kind in tables.UNREADABLE:
            self._export.left_out[prefix + tables.UNREADABLE[kind]] = "it cannot be read"

    def _add(self, family: str, listing: Listing, path: str, actual: Fields) -> None:
        route = f"{family}/{listing.entry}"
        export = self._export
        if route == tables.LOGIN_CRL:
            actual = actual.get("cdp") or {}
            if not actual:
                export.left_out[path] = "the server keeps only its serial numbers; declare the CRL, or they can log in"
        if not actual:
            return
        if self._is_root and path == token_role.PATH:
            export.left_out[path] = "the playbooks write it"
            return
        if route in tables.LEFT_OUT:
            export.left_out[path] = tables.LEFT_OUT[route]
            self._targets.add(path, actual)
            return
        data = self._contents.written_fields(family, listing, path, actual)
        hidden = [name for name, value in data.items() if _may_be_secret(name, value, route)]
        secret, indicator = secret_fields.UNREADABLE.get(route, ("", ""))
        if secret and secret not in hidden and (not indicator or actual.get(indicator)):
            hidden.append(secret)
        visible = {name: data[name] for name in data if name not in hidden}
        entry = Entry(path, accessors.by_path(visible, self._table), dict.fromkeys(hidden))
        if not (listing.folder or data):
            return
        if hidden:
            export.incomplete.append(entry)
            export.left_out[path] = (
                f"it needs its {' and '.join(hidden)}, and the file has its other fields as a comment"
            )
            return
        export.entries.append(entry)
        if route in tables.MAY_HAVE:
            export.left_out[f"{path} ({tables.MAY_HAVE[route]})"] = "secrets are not exported"

    def _beside_mounts(self) -> None:
        export = self._export
        for path, header in self._contents.audited_headers().items():
            export.entries.append(Entry(path, header))
        for name in self._reader.get("sys/audit"):
            export.left_out[f"sys/audit/{name}"] = "declare it in holdfast_audit"


def _why_not_an_entry(entry: Entry) -> str:
    """Return why the playbook configure could not apply an object, or ""."""
    if not principals.is_path(entry.path):
        return "no entry can have such a path"
    if ansible_yaml.has_reserved_key(dict(entry.data)):
        return f"Ansible cannot pass on its key {ansible_yaml.RESERVED_KEY}"
    return ""


def _may_be_secret(name: str, value: t.Any, route: str) -> bool:
    """Return whether a field that a server returns is a secret, or an address with a password."""
    is_address = name.endswith(("url", "uri", "host"))
    has_password = is_address and any(map(passwords.found_in, texts_in(value)))
    return has_password or secret_fields.is_secret(name, value, route)


def _mount(reader: Reader, prefix: str, mount: Fields, left_out: dict[str, str]) -> Entry | None:
    """Return the entry for a mount. One that every cluster has gets an entry only for its tuned settings."""
    path = mounts.path_of(prefix)
    data = defaults.of_mount(mount, mounts.is_case_sensitive_by_default(reader.leader, mount))
    if mount["type"] in defaults.ALWAYS_MOUNTED:
        return Entry(f"{path}/tune", data["config"]) if "config" in data else None
    options = dict(data.get("options") or {})
    for name in list(filter(mounts.place_of_option, options)):
        left_out[f"{path} (options.{name})"] = "it has no effect there"
        del options[name]
    data["options"] = options
    return Entry(path, {name: value for name, value in data.items() if value})
