# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of the declared values that a server does not return as they were written (docs/decisions/0028).

It is a secret in the cluster, so that every controller has it. Its format is in docs/develop/formats.md.
"""

from __future__ import annotations

import dataclasses
import hashlib
import json
import secrets
import typing as t

from ..._base.errors import Forbidden, NotFound, Refused
from ..._cluster import capabilities
from ..._http.client import Client
from . import mounts, passwords, slow_hash, spelling
from .change import Change

Hashes = t.Mapping[str, str]  # By field.

MOUNT = "holdfast-config/"
MOUNT_PATH = f"sys/mounts/{MOUNT.rstrip('/')}"
PATH = f"{MOUNT}record"
DESCRIPTION = "how this cluster stores the values of holdfast_config"
MAX_CHARACTERS = 900_000  # Servers store 1 MiB in a secret.
# Its two tables, each with hashes by path.
STORED_FORMS = "hashes"  # Of a field of `data` together with the server's form of it.
SENT = "write_only"  # Of the write-only values that an object has.


class Record:
    """The record of the cluster or namespace that `client` talks to. `table` has its mounts."""

    def __init__(self, client: Client, table: mounts.Table) -> None:
        self._client = client
        self._mount = table.get(MOUNT)
        self._salt = secrets.token_hex()
        self._stored: dict[str, dict[str, Hashes]] = {STORED_FORMS: {}, SENT: {}}
        self._changes: dict[str, dict[str, Hashes]] = {STORED_FORMS: {}, SENT: {}}
        self._is_read = False
        try:
            if self._mount:
                self._read()
        except Forbidden:
            pass  # Only a run that needs the record needs a permission for it.

    def _read(self) -> None:
        try:
            secret = self._client.get(PATH).data
        except NotFound:
            secret = {}
        self._salt = secret.get("salt") or self._salt
        self._stored = {name: json.loads(secret.get(name) or "{}") for name in self._stored}
        self._is_read = True

    def _hashes(self, table: str, path: str) -> Hashes:
        return self._changes[table].get(path, self._stored[table].get(path, {}))

    def _note(self, table: str, path: str, hashes: Hashes) -> None:
        self._changes[table][path] = hashes
        if hashes == self._stored[table].get(path, {}):
            del self._changes[table][path]

    def _hash(self, change: Change, name: str) -> str:
        wanted = change.entry.data
        hashed_parts = [
            self._salt,
            change.entry.path,
            name,
            wanted.get(name),
            spelling.stored_forms(name, wanted, change.actual or {}),
        ]
        return hashlib.sha256(json.dumps(hashed_parts, sort_keys=True, default=str).encode()).hexdigest()[:24]

    def knows(self, path: str) -> bool:
        """Return whether any field of an object's `data` is noted."""
        return bool(self._hashes(STORED_FORMS, path))

    def has(self, change: Change, name: str) -> bool:
        """Return whether a field is as it was after it was last written."""
        known = self._hashes(STORED_FORMS, change.entry.path).get(name)
        if known is None:
            return False
        current = self._hash(change, name)
        return known == current or slow_hash.matches(known, current)

    def applied(self, change: Change) -> Change:
        """Return a comparison without the fields that only seem to differ."""
        known = self._hashes(STORED_FORMS, change.entry.path)
        if not known or change.actual is None or not change.entry.present:
            return change
        # A field that the server does not return looks equal once the entry empties it.
        omitted = [name for name in known if name in change.entry.data and name not in change.actual]
        candidates = list(change.fields)
        candidates += [name for name in omitted if name not in change.fields]
        differing = [name for name in candidates if not self.has(change, name)]
        return dataclasses.replace(change, fields=differing)

    def keep(self, change: Change, names: t.Iterable[str]) -> None:
        """Note that an object has just been written, and that these fields of it are in place although they differ."""
        known = self._hashes(STORED_FORMS, change.entry.path)
        hashes = {}
        for name in names:
            current = self._hash(change, name)
            if not (change.hides(name) or passwords.found_in(str(change.entry.data.get(name)))):
                hashes[name] = current
            elif slow_hash.matches(known.get(name, ""), current):
                hashes[name] = known[name]
            else:
                hashes[name] = slow_hash.of(current)
        self._note(STORED_FORMS, change.entry.path, hashes)

    def sent(self, path: str) -> Hashes:
        """Return the hashes of an object's write-only values."""
        return self._hashes(SENT, path)

    def sent_paths(self) -> list[str]:
        """Return the objects whose write-only values are stored as hashes."""
        return list(self._stored[SENT])

    def note_sent(self, path: str, hashes: Hashes) -> None:
        """Replace the hashes of an object's write-only values."""
        self._note(SENT, path, hashes)

    def require(self, reason: str) -> None:
        """Raise Forbidden if the token may not read the record. `reason` says why the run needs it."""
        if self._is_read:
            return
        try:
            self._read()
        except Forbidden as exc:
            raise _explained(exc, reason) from None

    def check_fits(self, reason: str, sent: t.Mapping[str, Hashes]) -> None:
        """Raise Refused if the record has no place for these further hashes of write-only values."""
        self._secret(reason, {STORED_FORMS: {}, SENT: sent})

    def check_writable(self, reason: str) -> None:
        """Raise Forbidden if the token may not store the record."""
        needs: dict[str, t.Sequence[str]] = {PATH: capabilities.UPDATE}
        if not any(self._stored.values()):
            needs[PATH] = ("create", "update")
        if not self._mount:
            needs[MOUNT_PATH] = capabilities.UPDATE
        try:
            capabilities.check(self._client, needs)
        except Forbidden as exc:
            raise _explained(exc, reason) from None

    def save(self) -> None:
        """Store the record if it has changed. Raise RaftError if that is impossible."""
        if self._changes[SENT]:
            reason = write_only_reason(next(iter(self._changes[SENT])))
        elif self._changes[STORED_FORMS]:
            path = next(iter(self._changes[STORED_FORMS]))
            reason = f"the server does not return {path} as it is declared, which must be noted in {PATH}"
        else:
            return
        try:
            self._read()  # Another run may have noted other objects meanwhile.
            secret = self._secret(reason, self._changes)
            if not self._mount:
                self._client.put(MOUNT_PATH, {"type": "kv", "description": DESCRIPTION})
                self._mount = {"description": DESCRIPTION}
            self._client.put(PATH, secret)
        except Forbidden as exc:
            raise _explained(exc, reason) from None
        for name, changes in self._changes.items():
            self._stored[name].update(changes)
            changes.clear()

    def _secret(self, reason: str, changes: t.Mapping[str, t.Mapping[str, Hashes]]) -> dict[str, str]:
        """Return the stored form of the record with these changes. Raise Refused if it has no place."""
        if self._mount and self._mount.get("description") != DESCRIPTION:
            raise Refused(f"{reason}, but {MOUNT} is a mount of your own. Move it")
        secret = {"salt": self._salt}
        for name, stored in self._stored.items():
            table = {path: hashes for path, hashes in {**stored, **changes[name]}.items() if hashes}
            secret[name] = json.dumps(table, separators=(",", ":"))
        if len(json.dumps(secret)) > MAX_CHARACTERS:
            raise Refused(
                f"{reason}, but that record is full. Declare more values as the server returns them, or in create_only"
            )
        return secret


def write_only_reason(path: str) -> str:
    """Return why an entry with write-only values needs the record."""
    return f"changes to the write_only values of {path} must be noted in {PATH}"


def _explained(error: Forbidden, reason: str) -> Forbidden:
    error.args = (f"{reason}; {error}. See docs/use/configure.md#permissions",)
    return error
