# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The secrets, policies and mounts that a run compares with the running cluster, and writes to it."""

from __future__ import annotations

import abc
import contextlib
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, Forbidden
from ansible_collections.holdfast.raft.plugins.module_utils._items import values
from ansible_collections.holdfast.raft.plugins.module_utils._items.extract import SavedMount, SavedSecret
from ansible_collections.holdfast.raft.plugins.module_utils._items.live import LiveCluster
from ansible_collections.holdfast.raft.plugins.module_utils._items.values import Fields

MISSING = "missing"
DELETED = "deleted"
DIFFERENT = "different"
EQUAL = "equal"
Needs = t.Dict[str, t.Sequence[str]]


class Conflict(Exception):
    """Somebody has changed an object since it was compared."""


class Recoverable(abc.ABC):
    """An object from a snapshot, which belongs at the path `name`. `notes` never hold a value."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = MISSING
        self.notes: list[str] = []
        self.is_written = self.has_conflict = False

    def is_due(self, overwrite: bool) -> bool:
        if self.state == DIFFERENT:
            return overwrite
        return self.state in (MISSING, DELETED)

    @abc.abstractmethod
    def compare(self, live: LiveCluster, resumes: bool) -> None:
        """Set `state`. With `resumes`, an interrupted run may have written a part of the object."""

    @abc.abstractmethod
    def needs(self, overwrite: bool) -> Needs:
        """Return the capabilities that `write` needs, by path."""

    @abc.abstractmethod
    def write(self, live: LiveCluster, overwrite: bool) -> None:
        """Write the object, or raise Conflict."""

    def _note_differences(self, kind: str, names: t.Collection[str]) -> None:
        if names:
            self.notes.append(f"{kind} that differ: {', '.join(names)}")


def _checked_write(live: LiveCluster, path: str, body: str | Fields, is_stored: t.Callable[[], bool]) -> None:
    """Write with check-and-set.

    `is_stored` tells a repeated request, whose first response was lost, from a conflict.
    """
    try:
        live.write(path, body)
    except ApiError as exc:
        if not (exc.says("check-and-set") or exc.says("metadata_cas")):
            raise
        if not is_stored():
            raise Conflict from None


class PlainSecret(Recoverable):
    """A secret in a mount of KV version 1. That has no check-and-set, so it is read again just before the write."""

    def __init__(self, name: str, saved: SavedSecret) -> None:
        super().__init__(name)
        self._value = list(saved["versions"].values())[-1]
        self._compared_value = ""
        if len(saved["versions"]) > 1 or saved["settings"]:
            self.notes.append("KV version 1 keeps no older versions and no metadata")

    def _read(self, live: LiveCluster) -> str:
        data = live.read(self.name)
        return "" if data is None else values.text(data)

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        self._compared_value = self._read(live)
        if self._compared_value:
            self.state = EQUAL if self._compared_value == self._value else DIFFERENT
            self._note_differences("keys", values.differing_keys(self._compared_value, self._value))

    def needs(self, overwrite: bool) -> Needs:
        capability = "update" if self._compared_value else "create"
        return {self.name: ["read", capability]}

    def write(self, live: LiveCluster, overwrite: bool) -> None:
        if self._read(live) != self._compared_value:
            raise Conflict
        live.write(self.name, self._value)


class VersionedSecret(Recoverable):
    """A secret in a mount of KV version 2."""

    def __init__(self, name: str, mount: str, saved: SavedSecret) -> None:
        super().__init__(name)
        relative_path = name[len(mount) :]
        self._data_path = f"{mount}data/{relative_path}"
        self._metadata_path = f"{mount}metadata/{relative_path}"
        self._versions = saved["versions"]
        self._settings = saved["settings"]
        self._compared_settings: Fields | None = None  # The settings in the cluster, if the secret has metadata there.
        self._current_version = 0
        # The versions to recover, with their new numbers.
        self._new_numbers = {old: new for new, old in enumerate(self._versions, 1)}

    def _read(self, live: LiveCluster, number: int) -> str:
        version = live.read(self._data_path, f"?version={number}")
        return "" if version is None else values.text(version["data"])

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        metadata = live.read(self._metadata_path)
        if metadata is None:
            return
        self._compared_settings = values.settings(metadata)
        self._current_version = metadata["current_version"]
        changed_settings = values.changes(self._compared_settings, self._settings)
        if not self._versions:
            self.state = DIFFERENT if changed_settings else EQUAL
        elif self._current_version:
            is_half_written = resumes and self._is_begun(live, metadata)
            if not is_half_written:
                self._compare_newest_version(live, changed_settings)
        self._note_differences("settings", changed_settings)

    def _compare_newest_version(self, live: LiveCluster, changed_settings: Fields) -> None:
        """Set `state` for a secret that has versions in the cluster. At most one version is added to those."""
        saved_number, saved_value = list(self._versions.items())[-1]
        live_value = self._read(live, self._current_version)
        if live_value == saved_value:
            self._new_numbers = {}
        else:
            self._new_numbers = {saved_number: self._current_version + 1}

        if not live_value:
            self.state = DELETED
        elif live_value != saved_value:
            self.state = DIFFERENT
            self._note_differences("keys", values.differing_keys(live_value, saved_value))
        elif changed_settings:
            self.state = DIFFERENT
        else:
            self.state = EQUAL

    def _is_begun(self, live: LiveCluster, metadata: Fields) -> bool:
        """Return whether the cluster has exactly the first of the versions to recover."""
        saved_values = list(self._versions.values())
        live_numbers = map(int, metadata["versions"])
        if self._current_version >= len(saved_values):
            return False
        return all(self._read(live, number) == saved_values[number - 1] for number in live_numbers)

    def _new_settings(self, overwrite: bool) -> Fields:
        if self._compared_settings is None:
            if self._settings or self._versions:
                return self._settings
            return {"max_versions": 0}  # An empty request would store nothing.
        if overwrite:
            return values.changes(self._compared_settings, self._settings)
        return {}

    def needs(self, overwrite: bool) -> Needs:
        needs: Needs = {}
        exists = self._compared_settings is not None
        if self._new_settings(overwrite):
            capability = "update" if exists else "create"
            needs[self._metadata_path] = ["read", capability]
            exists = True  # The settings are written first, which creates the secret.
        if not self._new_numbers:
            return needs

        if exists:
            needs[self._data_path] = ["read", "update"]
        elif len(self._new_numbers) == 1:
            needs[self._data_path] = ["read", "create"]
        else:
            needs[self._data_path] = ["read", "create", "update"]
        return needs

    def write(self, live: LiveCluster, overwrite: bool) -> None:
        # They come first, because they decide how long the versions are kept.
        if settings := self._new_settings(overwrite):
            self._write_settings(live, settings)
        renumbered = []
        for old_number, new_number in self._new_numbers.items():
            if new_number > self._current_version:
                self._write_version(live, self._versions[old_number], new_number)
            if old_number and int(old_number) != new_number:
                renumbered.append(f"{old_number} is now {new_number}")
        if renumbered:
            self.notes.append(f"version {', '.join(renumbered)}")

    def _write_settings(self, live: LiveCluster, settings: Fields) -> None:
        metadata = live.read(self._metadata_path) or {}  # Vault has no check-and-set for metadata.
        live_settings = values.settings(metadata) if metadata else None
        if live_settings != self._compared_settings:
            raise Conflict
        if metadata.get("current_version", 0) != self._current_version:
            raise Conflict

        def is_stored() -> bool:
            new_metadata = live.read(self._metadata_path) or {}
            return values.settings(new_metadata) == self._settings

        body = {**settings, "metadata_cas": metadata.get("current_metadata_version", 0)}
        _checked_write(live, self._metadata_path, body, is_stored)

    def _write_version(self, live: LiveCluster, value: str, number: int) -> None:
        body = f'{{"options":{{"cas":{number - 1}}},"data":{value}}}'
        _checked_write(live, self._data_path, body, lambda: self._read(live, number) == value)


class Policy(Recoverable):
    """An ACL policy. Vault has no check-and-set for it, so it is read again just before the write."""

    def __init__(self, name: str, saved: Fields) -> None:
        super().__init__(name)
        self._fields = saved
        self._compared_policy: Fields | None = None

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        self._compared_policy = live.read(self.name)
        if self._compared_policy is not None:
            self._note_differences("fields", values.changes(values.policy(self._compared_policy), self._fields))
            self.state = DIFFERENT if self.notes else EQUAL

    def needs(self, overwrite: bool) -> Needs:
        return {self.name: ["update"]}

    def write(self, live: LiveCluster, overwrite: bool) -> None:
        if live.read(self.name) != self._compared_policy:
            raise Conflict

        def is_stored() -> bool:
            new_policy = live.read(self.name) or {}
            return values.policy(new_policy) == self._fields

        old_policy = self._compared_policy or {}
        body = {**self._fields, "cas": old_policy.get("version", -1)}
        _checked_write(live, self.name, body, is_stored)


class Mount(Recoverable):
    """A KV mount with its tuning and its KV configuration.

    `actual` is its entry in the cluster's mount table, if it has one.
    """

    def __init__(self, name: str, saved: SavedMount, actual: t.Mapping[str, t.Any] | None) -> None:
        super().__init__(name)
        self._entry = saved["entry"]
        self._settings = saved["settings"]
        self._actual = actual
        self._path = f"sys/mounts/{name.rstrip('/')}"
        self._tuning: Fields = {}

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        if self._actual is None:
            return
        # In the table for a limited token, Vault fills in the TTLs that are not set.
        with contextlib.suppress(Forbidden):
            self._actual = live.read(self._path) or self._actual
        if _kv.version(self._actual) == 2:
            live_settings = values.settings(live.read(f"{self.name}config") or {})
            self._settings = values.changes(live_settings, self._settings)
        else:
            live_settings = {}
            self._settings = {}
        self._tuning = values.changes(_tunable(self._actual), _tunable(self._entry))
        lacks_only_settings = self._settings and not live_settings and not self._tuning
        if not (resumes and lacks_only_settings):
            self._note_differences("settings", [*self._tuning, *self._settings])
            self.state = DIFFERENT if self.notes else EQUAL
        if fixed := values.changes(_fixed(self._actual), _fixed(self._entry)):
            self.notes.append(f"settings that differ and stay: {', '.join(fixed)}")

    def _requests(self) -> dict[str, Fields]:
        bodies = {}
        if self._actual is None:
            config = _as_request(self._entry.get("config", {}))
            bodies[self._path] = {**self._entry, "config": config}
        if self._tuning:
            bodies[f"{self._path}/tune"] = _as_request(self._tuning)
        if self._settings:
            bodies[f"{self.name}config"] = self._settings
        return bodies

    def needs(self, overwrite: bool) -> Needs:
        return {path: ["update"] for path in self._requests()}

    def write(self, live: LiveCluster, overwrite: bool) -> None:
        for path, body in self._requests().items():
            try:
                live.write(path, body)
            except ApiError as exc:
                if not (exc.says("already in use") and self._is_mounted(live)):
                    raise

    def _is_mounted(self, live: LiveCluster) -> bool:
        """Return whether the cluster has this very mount, as it does after a request whose response was lost."""
        mount = live.read(self._path)
        if not mount or mount["type"] not in _kv.ENGINES:
            return False
        return _fixed(mount) == _fixed(self._entry) and not values.changes(_tunable(mount), _tunable(self._entry))


def _tunable(entry: t.Mapping[str, t.Any]) -> Fields:
    config = dict(entry.get("config") or {})
    config.pop("force_no_cache", None)
    config["description"] = entry.get("description") or ""
    return config


def _fixed(entry: t.Mapping[str, t.Any]) -> Fields:
    return {
        "version": _kv.version(entry),
        "local": bool(entry.get("local")),
        "seal_wrap": bool(entry.get("seal_wrap")),
    }


def _as_request(config: Fields) -> Fields:
    """Return a mount's tuning as the servers accept it. They list a TTL as a number, and take it as text."""
    body = dict(config)
    for name, value in config.items():
        if name.endswith("_ttl"):
            body[name] = str(value or "system")
    return body
