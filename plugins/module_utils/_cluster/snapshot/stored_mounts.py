# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The mounts in a snapshot with the plugins that they ask for, and its catalog of plugins. No I/O."""

from __future__ import annotations

import collections
import re
import typing as t

from .. import plugin_catalog
from .editing import Edit
from .losses import NAMESPACE
from .metadata import CATALOG, SnapshotContents

Keyring = t.Mapping[bytes, bytes]
IN_NAMESPACE = rb"(?:namespaces/(?P<namespace>[^/]+)/)?"
TABLE = re.compile(IN_NAMESPACE + rb"core/(local-)?(?P<table>mounts|auth)(/.+)?")
CONNECTION = re.compile(IN_NAMESPACE + rb"logical/(?P<mount>[^/]+)/config/(?P<name>[^/]+)")
KINDS = {b"auth": "auth", b"mounts": "secret"}
CORE_MOUNTS = {"auth": 1, "secret": 3}  # Every namespace has token/, and sys/, identity/ and cubbyhole/.


class Registration(t.NamedTuple):
    """An external plugin in a catalog. `is_declared` says that it comes from a server's configuration.

    That and the file are unknown if the record cannot be decrypted.
    """

    kind: str
    name: str
    version: str
    file: str = ""
    is_declared: bool | None = None

    @property
    def record(self) -> bytes:
        return CATALOG + "/".join(filter(None, (self.kind, self.name, self.version))).encode()

    @property
    def label(self) -> str:
        return f"the {self.kind} plugin {self.name} {self.version}".rstrip()


class StoredMount(t.NamedTuple):
    """A mount or a database connection. It is in the record `record`, which may also hold other mounts."""

    label: str
    kind: str
    name: str
    pinned: str
    record: bytes
    uuid: str = ""


def registrations(state: SnapshotContents, keyring: Keyring) -> list[Registration]:
    """Return the external plugins of a state. Their kinds, names and versions need no keys."""
    plugins = []
    for record in state.catalog:
        kind, _slash, rest = record[len(CATALOG) :].decode("utf-8", "replace").partition("/")
        name, _slash, version = rest.partition("/")
        plugin = Registration(kind, name, version)
        if entry := state.document(record, keyring):
            plugin = plugin._replace(file=entry["command"], is_declared=bool(entry.get("declarative")))
        plugins.append(plugin)
    return plugins


class MountRecords(SnapshotContents):
    """The mount tables and database connections of all namespaces in a state that `keyring` opens."""

    folders = (b"core/", b"logical/", b"namespaces/")

    def __init__(self, path: str, keyring: Keyring) -> None:
        super().__init__(path)
        self._keyring = keyring

    def entry(self, key: bytes, value: bytes) -> None:
        if TABLE.fullmatch(key) or NAMESPACE.fullmatch(key) or CONNECTION.fullmatch(key):
            self._values[key] = value

    def _read(self, key: bytes) -> dict[str, t.Any]:
        return self.document(key, self._keyring)

    def _matching(self, pattern: re.Pattern[bytes]) -> list[re.Match[bytes]]:
        return [match for key in self._values if (match := pattern.fullmatch(key))]

    def _namespace_paths(self) -> dict[bytes | None, str]:
        """Return the path of each namespace by its UUID. Those below one with its own seal have an empty one."""
        paths: dict[bytes | None, str] = {None: ""}
        for match in self._matching(NAMESPACE):
            paths[match.string.rpartition(b"/")[2]] = self._read(match.string).get("path", "")
        return paths

    def mounts(self) -> list[StoredMount]:
        """Return the mounts and connections that can be read, except those that the server's core serves."""
        paths = self._namespace_paths()
        mounts = []
        for match in self._matching(TABLE):
            kind = KINDS[match["table"]]
            prefix = paths.get(match["namespace"], "") + ("auth/" if kind == "auth" else "")
            for entry in _entries(self._read(match.string)):
                name = plugin_catalog.plugin_name(entry)
                if name and not entry.get("tainted"):  # A tainted one is being removed.
                    pinned = plugin_catalog.pinned_version(entry)
                    mounts.append(StoredMount(prefix + entry["path"], kind, name, pinned, match.string, entry["uuid"]))
        databases = {mount.uuid.encode(): mount.label for mount in mounts if mount.name == "database"}
        for match in self._matching(CONNECTION):
            if match["mount"] in databases and (connection := self._read(match.string)):
                name = str(match["name"], "utf-8", "replace")
                label = f"{databases[match['mount']]}config/{name}"
                pinned = plugin_catalog.pinned_version(connection)
                mounts.append(StoredMount(label, "database", connection["plugin_name"], pinned, match.string))
        return mounts

    def sealed_namespaces(self, kinds: t.Collection[str]) -> list[str]:
        """Return the namespaces with their own seals, if they hide mounts that may use plugins of these kinds."""
        counts: collections.Counter[tuple[bytes, str]] = collections.Counter()
        for match in self._matching(TABLE):
            if match["namespace"] and not self._read(match.string):
                counts[match["namespace"], KINDS[match["table"]]] += 1
        mount_kinds = {"secret" if kind == "database" else kind for kind in kinds}
        used = {uuid for (uuid, kind), count in counts.items() if kind in mount_kinds and count > CORE_MOUNTS[kind]}
        paths = self._namespace_paths()
        if not all(map(paths.get, used)):  # A nameless one is below any of the others.
            used = {uuid for uuid, _kind in counts}
        return sorted(paths[uuid] for uuid in used if paths.get(uuid))

    def edits(self, versions: t.Mapping[StoredMount, str]) -> dict[bytes, Edit]:
        """Return the edits with which these mounts ask for these versions."""
        documents = {mount.record: self._read(mount.record) for mount in versions}
        for mount, version in versions.items():
            document = documents[mount.record]
            for entry in _entries(document) if mount.uuid else [document]:
                if entry.get("uuid", "") == mount.uuid:
                    entry["plugin_version"] = version
        return {
            record: Edit(self._values[record], self.with_document(record, self._keyring, document))
            for record, document in documents.items()
        }


def _entries(record: dict[str, t.Any]) -> list[dict[str, t.Any]]:
    """Return the mounts in a record. Vault has a whole table in one."""
    return [entry for entry in record.get("entries") or [record] if "uuid" in entry]
