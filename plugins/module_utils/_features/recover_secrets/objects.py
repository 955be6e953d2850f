# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The secrets, policies and mounts that a run compares with the running cluster, and writes to it."""

from __future__ import annotations

import abc
import contextlib
import typing as t

from ..._base import kv, server_texts
from ..._base.errors import ApiError, Forbidden
from . import values
from .extract import SavedMount, SavedSecret
from .live import LiveCluster
from .values import Fields

MISSING = "missing"
DELETED = "deleted"
DIFFERENT = "different"
EQUAL = "equal"
FAILED = "failed"
Needs = dict[str, t.Sequence[str]]


class Conflict(Exception):
    """Somebody has changed an object since it was compared."""


class Recoverable(abc.ABC):
    """An object from a snapshot, which belongs at the path `name`. `notes` never hold a value."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.state = MISSING
        self.notes: list[str] = []
        self.obstacle = ""  # The reason why a deleted secret is written only with consent, and what to do instead.
        self.has_value = True  # False for a secret of which the snapshot has only metadata.
        self.is_begun = False  # Whether this run has written at least one of a secret's versions.
        self.is_written = self.has_conflict = False
        self.misstored: list[str] = []  # What a read after the write has returned differently.

    @property
    def listed_path(self) -> str:
        """Return the API path under which a list shows the object, or "" if it must be compared in any case."""
        return ""

    def fail(self, reason: str) -> None:
        self.state = FAILED
        self.notes = [reason]
        if self.is_begun and not self.misstored:
            self.notes.append("it is partly written, so an older version may be current")

    def is_due(self, overwrite: bool) -> bool:
        if self.state == FAILED:
            return False
        if self.state == DIFFERENT or self.obstacle:
            return overwrite
        return self.state in (MISSING, DELETED)

    @abc.abstractmethod
    def compare(self, live: LiveCluster, resumes: bool) -> None:
        """Set `state`. With `resumes`, an interrupted run may have written a part of the object."""

    @abc.abstractmethod
    def needs(self) -> Needs:
        """Return the capabilities that `write` needs, by path."""

    @abc.abstractmethod
    def write(self, live: LiveCluster) -> None:
        """Write the object and read it back, or raise Conflict."""

    def _note_differences(self, kind: str, names: t.Collection[str]) -> None:
        if names:
            self.notes.append(f"{kind} that differ: {', '.join(names)}")

    def _note_misstored(self, kind: str, names: t.Collection[str]) -> None:
        if names:
            self.misstored.append(f"{kind} {', '.join(names)}")

    def _check_value(self, label: str, stored: str, written: str) -> None:
        if not stored:
            self.misstored.append(label)
        elif stored != written:
            self._note_misstored(f"in {label} the keys", values.differing_keys(stored, written))

    @contextlib.contextmanager
    def _if_readable(self) -> t.Iterator[None]:
        """Note it if the token may not read back what it has written, as after a change of its own policy."""
        try:
            yield
        except Forbidden:
            self.notes.append("the token may not read it back")


def checked_write(live: LiveCluster, path: str, body: str | Fields, is_stored: t.Callable[[], bool]) -> None:
    """Write with check-and-set.

    `is_stored` tells a repeated request, whose first response was lost, from a conflict.
    """
    try:
        live.write(path, body)
    except ApiError as exc:
        if not exc.says(server_texts.CAS_ERROR, server_texts.METADATA_CAS_ERROR):
            raise
        if not is_stored():
            raise Conflict from exc


class UnusableSecret(Recoverable):
    """A secret that is only reported, because the snapshot has no value that could be written."""

    def __init__(self, name: str, error: str = "") -> None:
        super().__init__(name)
        if error:
            self.fail(f"in the snapshot, {error}")
        else:
            self.has_value = False

    def is_due(self, overwrite: bool) -> bool:
        return False

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        if self.state != FAILED and live.read(self.name) is not None:
            self.state = DIFFERENT

    def needs(self) -> Needs:
        return {}

    def write(self, live: LiveCluster) -> None:
        """Write nothing."""


class PlainSecret(Recoverable):
    """A secret in a mount of KV version 1. That has no check-and-set, so it is read again just before the write."""

    def __init__(self, name: str, saved: SavedSecret) -> None:
        super().__init__(name)
        self._value = list(saved["versions"].values())[-1]
        self._compared_value = ""
        if len(saved["versions"]) > 1 or saved["settings"]:
            self.notes.append("KV version 1 keeps no older versions and no metadata")

    @property
    def listed_path(self) -> str:
        return self.name

    def _read(self, live: LiveCluster) -> str:
        data = live.read(self.name)
        return "" if data is None else values.text(data)

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        self._compared_value = self._read(live)
        if self._compared_value:
            self.state = EQUAL if self._compared_value == self._value else DIFFERENT
            self._note_differences("keys", values.differing_keys(self._compared_value, self._value))

    def needs(self) -> Needs:
        capability = "update" if self._compared_value else "create"
        return {self.name: ["read", capability]}

    def write(self, live: LiveCluster) -> None:
        if self._read(live) != self._compared_value:
            raise Conflict
        live.write(self.name, self._value)
        self._check_value("the secret", self._read(live), self._value)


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

    def needs(self) -> Needs:
        return {self.name: ["update"]}

    def write(self, live: LiveCluster) -> None:
        if live.read(self.name) != self._compared_policy:
            raise Conflict

        def differences() -> Fields:
            return values.changes(values.policy(live.read(self.name) or {}), self._fields)

        old_policy = self._compared_policy or {}
        body = {**self._fields, "cas": old_policy.get("version", -1)}
        checked_write(live, self.name, body, lambda: not differences())
        with self._if_readable():
            self._note_misstored("the fields", differences())


class Mount(Recoverable):
    """A KV mount with its tuning and its KV configuration.

    `actual` is its entry in the cluster's mount table, if it has one.
    """

    def __init__(self, name: str, saved: SavedMount, actual: t.Mapping[str, t.Any] | None, namespace: str = "") -> None:
        super().__init__(name)
        self._entry = saved["entry"]
        self.saved_settings = saved["settings"]
        self._settings = saved["settings"]
        self._actual = actual
        self.namespace = namespace
        self._path = f"{namespace}sys/mounts/{name[len(namespace) :].rstrip('/')}"
        self._tuning: Fields = {}

    def compare(self, live: LiveCluster, resumes: bool) -> None:
        if self._actual is None:
            return
        # In the table for a limited token, Vault fills in the TTLs that are not set.
        with contextlib.suppress(Forbidden):
            self._actual = live.read(self._path) or self._actual
        if kv.version(self._actual) == 2:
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

    def needs(self) -> Needs:
        return {path: ["update"] for path in self._requests()}

    def write(self, live: LiveCluster) -> None:
        for path, body in self._requests().items():
            try:
                live.write(path, body)
            except ApiError as exc:
                if not (exc.says(server_texts.PATH_IN_USE) and self._is_mounted(live)):
                    raise
        with self._if_readable():
            self._read_back(live)

    def _read_back(self, live: LiveCluster) -> None:
        if self._settings:
            stored = values.settings(live.read(f"{self.name}config") or {})
            self._note_misstored("the settings", values.changes(stored, self.saved_settings))
        mount = live.read(self._path) or {}
        self._note_misstored("the tuned settings", values.changes(_tunable(mount), _tunable(self._entry)))
        if self._actual is None and mount:
            self._note_misstored("the fixed settings", values.changes(_fixed(mount), _fixed(self._entry)))

    def _is_mounted(self, live: LiveCluster) -> bool:
        """Return whether the cluster has this very mount, as it does after a request whose response was lost."""
        mount = live.read(self._path)
        if not mount or mount["type"] not in kv.ENGINES:
            return False
        return _fixed(mount) == _fixed(self._entry) and not values.changes(_tunable(mount), _tunable(self._entry))


def _tunable(entry: t.Mapping[str, t.Any]) -> Fields:
    config = dict(entry.get("config") or {})
    config.pop("force_no_cache", None)
    config["description"] = entry.get("description") or ""
    return config


def _fixed(entry: t.Mapping[str, t.Any]) -> Fields:
    return {
        "version": kv.version(entry),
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
