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
from ansible_collections.holdfast.raft.plugins.module_utils._items.live import Live
from ansible_collections.holdfast.raft.plugins.module_utils._items.values import Fields

MISSING, DELETED, DIFFERENT, EQUAL = "missing", "deleted", "different", "equal"
Needs = t.Dict[str, t.Sequence[str]]


class Conflict(Exception):
    """Somebody has changed an object since it was compared."""


class Object(abc.ABC):
    """An object from a snapshot, which belongs at the path `name`. `notes` never hold a value."""

    def __init__(self, name: str) -> None:
        self.name, self.state = name, MISSING
        self.notes: list[str] = []
        self.is_written = self.has_conflict = False

    def is_due(self, overwrite: bool) -> bool:
        return self.state in (MISSING, DELETED) or (self.state == DIFFERENT and overwrite)

    @abc.abstractmethod
    def compare(self, live: Live, resumes: bool) -> None:
        """Set `state`. With `resumes`, an interrupted run may have written a part of the object."""

    @abc.abstractmethod
    def needs(self, overwrite: bool) -> Needs:
        """Return the capabilities that `write` needs, by path."""

    @abc.abstractmethod
    def write(self, live: Live, overwrite: bool) -> None:
        """Write the object, or raise Conflict."""

    def _note(self, kind: str, names: t.Collection[str]) -> None:
        if names:
            self.notes.append(f"{kind} that differ: {', '.join(names)}")


def _checked_write(live: Live, path: str, body: str | Fields, is_stored: t.Callable[[], bool]) -> None:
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


class PlainSecret(Object):
    """A secret in a mount of KV version 1. That has no check-and-set, so it is read again just before the write."""

    def __init__(self, name: str, saved: SavedSecret) -> None:
        super().__init__(name)
        self._value, self._seen = list(saved["versions"].values())[-1], ""
        if len(saved["versions"]) > 1 or saved["settings"]:
            self.notes.append("KV version 1 keeps no older versions and no metadata")

    def _read(self, live: Live) -> str:
        data = live.read(self.name)
        return "" if data is None else values.text(data)

    def compare(self, live: Live, resumes: bool) -> None:
        self._seen = self._read(live)
        if self._seen:
            self.state = EQUAL if self._seen == self._value else DIFFERENT
            self._note("keys", values.differing_keys(self._seen, self._value))

    def needs(self, overwrite: bool) -> Needs:
        return {self.name: ["read", "update" if self._seen else "create"]}

    def write(self, live: Live, overwrite: bool) -> None:
        if self._read(live) != self._seen:
            raise Conflict
        live.write(self.name, self._value)


class VersionedSecret(Object):
    """A secret in a mount of KV version 2."""

    def __init__(self, name: str, mount: str, saved: SavedSecret) -> None:
        super().__init__(name)
        self._data, self._metadata = (f"{mount}{kind}/{name[len(mount) :]}" for kind in ("data", "metadata"))
        self._versions, self._settings = saved["versions"], saved["settings"]
        self._seen: Fields | None = None  # The settings in the cluster, if the secret has metadata there.
        self._current = 0
        # The versions to recover, with their new numbers.
        self._numbers = {old: new for new, old in enumerate(self._versions, 1)}

    def _read(self, live: Live, number: int) -> str:
        found = live.read(self._data, f"?version={number}")
        return "" if found is None else values.text(found["data"])

    def compare(self, live: Live, resumes: bool) -> None:
        metadata = live.read(self._metadata)
        if metadata is None:
            return
        self._seen, self._current = values.settings(metadata), metadata["current_version"]
        changed = values.changes(self._seen, self._settings)
        if not self._versions:
            self.state = DIFFERENT if changed else EQUAL
        elif self._current and not (resumes and self._is_begun(live, metadata)):
            number, value = list(self._versions.items())[-1]
            actual = self._read(live, self._current)
            self._numbers = {} if actual == value else {number: self._current + 1}
            self.state = DELETED if not actual else DIFFERENT if changed or actual != value else EQUAL
            self._note("keys", values.differing_keys(actual, value) if actual and actual != value else ())
        self._note("settings", changed)

    def _is_begun(self, live: Live, metadata: Fields) -> bool:
        """Return whether the cluster has exactly the first of the versions to recover."""
        texts = list(self._versions.values())
        kept = map(int, metadata["versions"])
        return self._current < len(texts) and all(self._read(live, number) == texts[number - 1] for number in kept)

    def _new_settings(self, overwrite: bool) -> Fields:
        if self._seen is None:
            # An empty request would store nothing.
            return self._settings or ({} if self._versions else {"max_versions": 0})
        return values.changes(self._seen, self._settings) if overwrite else {}

    def needs(self, overwrite: bool) -> Needs:
        paths = [
            *([self._metadata] if self._new_settings(overwrite) else []),
            *[self._data] * min(2, len(self._numbers)),
        ]
        needs = {path: ["read"] for path in paths}
        for index, path in enumerate(paths):
            needs[path].append("create" if index == 0 and self._seen is None else "update")
        return {path: list(dict.fromkeys(wanted)) for path, wanted in needs.items()}

    def write(self, live: Live, overwrite: bool) -> None:
        # They come first, because they decide how long the versions are kept.
        if settings := self._new_settings(overwrite):
            self._write_settings(live, settings)
        for old, new in self._numbers.items():
            if new > self._current:
                self._write_version(live, self._versions[old], new)
        if moved := [f"{old} is now {new}" for old, new in self._numbers.items() if old and int(old) != new]:
            self.notes.append(f"version {', '.join(moved)}")

    def _write_settings(self, live: Live, settings: Fields) -> None:
        now = live.read(self._metadata) or {}  # Vault has no check-and-set for metadata.
        if (values.settings(now) if now else None, now.get("current_version", 0)) != (self._seen, self._current):
            raise Conflict
        body = {**settings, "metadata_cas": now.get("current_metadata_version", 0)}
        _checked_write(
            live, self._metadata, body, lambda: values.settings(live.read(self._metadata) or {}) == self._settings
        )

    def _write_version(self, live: Live, value: str, number: int) -> None:
        body = f'{{"options":{{"cas":{number - 1}}},"data":{value}}}'
        _checked_write(live, self._data, body, lambda: self._read(live, number) == value)


class Policy(Object):
    """An ACL policy. Vault has no check-and-set for it, so it is read again just before the write."""

    def __init__(self, name: str, saved: Fields) -> None:
        super().__init__(name)
        self._fields = saved
        self._seen: Fields | None = None

    def compare(self, live: Live, resumes: bool) -> None:
        self._seen = live.read(self.name)
        if self._seen is not None:
            self._note("fields", values.changes(values.policy(self._seen), self._fields))
            self.state = DIFFERENT if self.notes else EQUAL

    def needs(self, overwrite: bool) -> Needs:
        return {self.name: ["update"]}

    def write(self, live: Live, overwrite: bool) -> None:
        if live.read(self.name) != self._seen:
            raise Conflict
        body = {**self._fields, "cas": (self._seen or {}).get("version", -1)}
        _checked_write(live, self.name, body, lambda: values.policy(live.read(self.name) or {}) == self._fields)


class Mount(Object):
    """A KV mount with its tuning and its KV configuration.

    `actual` is its entry in the cluster's mount table, if it has one.
    """

    def __init__(self, name: str, saved: SavedMount, actual: t.Mapping[str, t.Any] | None) -> None:
        super().__init__(name)
        self._entry, self._settings, self._actual = saved["entry"], saved["settings"], actual
        self._path = f"sys/mounts/{name.rstrip('/')}"
        self._tuning: Fields = {}

    def compare(self, live: Live, resumes: bool) -> None:
        if self._actual is None:
            return
        # In the table for a limited token, Vault fills in the TTLs that are not set.
        with contextlib.suppress(Forbidden):
            self._actual = live.read(self._path) or self._actual
        versioned = _kv.version(self._actual) == 2
        seen = values.settings(live.read(f"{self.name}config") or {}) if versioned else {}
        self._settings = values.changes(seen, self._settings) if versioned else {}
        self._tuning = values.changes(_tunable(self._actual), _tunable(self._entry))
        if not (resumes and self._settings and not seen and not self._tuning):
            self._note("settings", [*self._tuning, *self._settings])
            self.state = DIFFERENT if self.notes else EQUAL
        if fixed := values.changes(_fixed(self._actual), _fixed(self._entry)):
            self.notes.append(f"settings that differ and stay: {', '.join(fixed)}")

    def _requests(self) -> dict[str, Fields]:
        entry = {**self._entry, "config": _as_request(self._entry.get("config", {}))} if self._actual is None else {}
        bodies = {
            self._path: entry,
            f"{self._path}/tune": _as_request(self._tuning),
            f"{self.name}config": self._settings,
        }
        return {path: body for path, body in bodies.items() if body}

    def needs(self, overwrite: bool) -> Needs:
        return {path: ["update"] for path in self._requests()}

    def write(self, live: Live, overwrite: bool) -> None:
        for path, body in self._requests().items():
            try:
                live.write(path, body)
            except ApiError as exc:
                if not (exc.says("already in use") and self._is_mounted(live)):
                    raise

    def _is_mounted(self, live: Live) -> bool:
        """Return whether the cluster has this very mount, as it does after a request whose response was lost."""
        now = live.read(self._path)
        if not now or now["type"] not in _kv.ENGINES:
            return False
        return _fixed(now) == _fixed(self._entry) and not values.changes(_tunable(now), _tunable(self._entry))


def _tunable(entry: t.Mapping[str, t.Any]) -> Fields:
    config = {name: value for name, value in (entry.get("config") or {}).items() if name != "force_no_cache"}
    return {**config, "description": entry.get("description") or ""}


def _fixed(entry: t.Mapping[str, t.Any]) -> Fields:
    return {"version": _kv.version(entry), **{name: bool(entry.get(name)) for name in ("local", "seal_wrap")}}


def _as_request(config: Fields) -> Fields:
    """Return a mount's tuning as the servers accept it. They list a TTL as a number, and take it as text."""
    return {name: str(value or "system") if name.endswith("_ttl") else value for name, value in config.items()}
