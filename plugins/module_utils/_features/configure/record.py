# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of the declared values that a server does not return as they were written (docs/decisions/0028).

It is in the cluster, so that every controller has it. A hash of a secret allows guessing without a login, so those are
in a second secret, which dry runs do not need. The formats are in docs/develop/formats.md.
"""

from __future__ import annotations

import dataclasses
import hashlib
import json
import secrets
import typing as t

from ..._base import kv
from ..._base.errors import Forbidden, NotFound, RaftError, Refused
from ..._cluster import capabilities
from ..._http.client import Client
from . import mounts, passwords, slow_hash, spelling
from .change import Change

Hashes = t.Mapping[str, str]  # By field.
Tables = dict[str, dict[str, Hashes]]  # By the name of the table, and then by path.

MOUNT = "holdfast-config/"
MOUNT_PATH = f"sys/mounts/{MOUNT.rstrip('/')}"
PATH = f"{MOUNT}record"
PRIVATE_PATH = f"{MOUNT}secret-hashes"
DESCRIPTION = "how this cluster stores the values of holdfast_config"
MAX_CHARACTERS = 900_000  # Servers store 1 MiB in a secret.
# Its two tables, each with hashes by path.
STORED_FORMS = "hashes"  # Of a field of `data` together with the server's form of it.
SENT = "write_only"  # Of the write-only values that an object has.
MOVE_REASON = f"the hashes of secrets in {PATH} must be moved to {PRIVATE_PATH}"
ALL = "*"  # The hash of all values of an entry that has several. With it, an unchanged entry costs only one hash.
UNKNOWN = ""  # It matches no value.
PRIVATE = "private"  # In PATH, it stands for a hash that is in PRIVATE_PATH.


class Record:
    """The record of the cluster or namespace that `client` talks to. `table` has its mounts."""

    def __init__(self, client: Client, table: mounts.Table) -> None:
        self._client = client
        self._mount = table.get(MOUNT)
        self._salt = secrets.token_hex()
        self._parts: dict[str, Tables] = {}  # The two secrets, as far as they were read.
        self._stored = _no_tables()
        self._changes = _no_tables()
        self._changed_by_others: set[str] = set()
        self._denial: Forbidden | None = None
        if self._mount:
            self._read()

    def _read(self) -> None:
        self._parts = {}
        self._denial = None
        try:
            for path in (PATH, PRIVATE_PATH):
                secret = self._read_secret(path)
                self._salt = secret.get("salt") or self._salt
                self._parts[path] = {name: json.loads(secret.get(name) or "{}") for name in (STORED_FORMS, SENT)}
        except Forbidden as exc:
            self._denial = exc  # Only a run that needs the record needs a permission for it.
        self._stored = _joined(self._parts.get(PATH, _no_tables()), self._parts.get(PRIVATE_PATH, _no_tables()))

    def _read_secret(self, path: str) -> t.Mapping[str, str]:
        try:
            return self._client.get(path).data
        except NotFound:
            return {}

    def is_readable(self) -> bool:
        """Return whether the token may read the whole record."""
        if not self._parts and not self._denial:  # A mount may be hidden from the token.
            self._read()
        return not self._denial

    def exposes_secrets(self) -> bool:
        """Return whether PATH has hashes of secrets, as version 0.10.0 stored them."""
        public = self._parts.get(PATH, _no_tables())
        return public != _split(public)[PATH]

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
        unknown = [name for name in candidates if self._denial and known.get(name) == PRIVATE]
        differing = [name for name in candidates if name not in unknown and not self.has(change, name)]
        return dataclasses.replace(change, fields=differing, is_partly_compared=bool(unknown))

    def keep(self, change: Change, names: t.Iterable[str]) -> None:
        """Note that an object has just been written, and that these fields of it are in place although they differ."""
        known = self._hashes(STORED_FORMS, change.entry.path)
        hashes = {}
        for name in names:
            current = self._hash(change, name)
            if not _is_secret(change, name):
                hashes[name] = current
            elif slow_hash.matches(known.get(name, ""), current):
                hashes[name] = known[name]
            else:
                hashes[name] = slow_hash.of(current)
        self._note(STORED_FORMS, change.entry.path, hashes)

    def protect(self, change: Change) -> None:
        """Replace the fast hashes of an object's secrets, which version 0.9.0 stored, by slow ones."""
        hashes = dict(self._hashes(STORED_FORMS, change.entry.path))
        for name, known in hashes.items():
            if known != PRIVATE and not slow_hash.is_one(known) and _is_secret(change, name):
                hashes[name] = slow_hash.of(known)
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
        """Raise Forbidden if the token may not read the whole record. `reason` says why the run needs it."""
        if not self.is_readable() and self._denial:
            raise _explained(self._denial, reason)

    def check_fits(self, reason: str, sent: t.Mapping[str, Hashes]) -> None:
        """Raise Refused if the record has no place for these further hashes of write-only values."""
        self._parts_with(reason, {STORED_FORMS: {}, SENT: dict(sent)})

    def check_writable(self, reason: str) -> None:
        """Raise Forbidden if the token may not store the hashes of secrets."""
        self.require(reason)
        needs: dict[str, t.Sequence[str]] = {PRIVATE_PATH: capabilities.UPDATE}
        if not any(self._parts[PRIVATE_PATH].values()):
            needs[PRIVATE_PATH] = ("create", "update")
        if self.exposes_secrets():
            needs[PATH] = capabilities.UPDATE
        if not self._mount:
            needs[MOUNT_PATH] = capabilities.UPDATE
        try:
            capabilities.check(self._client, needs)
        except Forbidden as exc:
            raise _explained(exc, reason) from None

    def save(self) -> None:
        """Store the record if it has changed or exposes secrets.

        Raise RaftError if that is impossible, or if another run may have overwritten a value that this one has sent.
        """
        if self._changes[SENT]:
            reason = write_only_reason(next(iter(self._changes[SENT])))
        elif self._changes[STORED_FORMS]:
            path = next(iter(self._changes[STORED_FORMS]))
            reason = f"the server does not return {path} as it is declared, which must be noted in {PATH}"
        elif self.exposes_secrets() and self.is_readable():
            reason = MOVE_REASON
        else:
            return
        contested_paths = self._read_again()
        parts = self._parts_with(reason, self._changes)
        if self._denial:
            parts = self._public_part_only(reason)
        try:
            self._write(parts)
        except Forbidden as exc:
            raise _explained(exc, reason) from None
        self._stored = _updated(self._stored, self._changes)
        self._changes = _no_tables()
        if contested_paths:
            raise RaftError(
                f"another run has worked on the write_only values of {', '.join(contested_paths)} at the same time, so "
                "it is unknown which are in effect. When it has ended, run this again to send them"
            )

    def _read_again(self) -> list[str]:
        """Take in what other runs have noted. Make the hashes unknown that both have changed, and return the paths."""
        earlier = self._stored[SENT]
        self._read()
        current = self._stored[SENT]
        self._changed_by_others.update(path for path in {*earlier, *current} if earlier.get(path) != current.get(path))
        contested_paths = sorted(self._changed_by_others.intersection(self._changes[SENT]))
        for path in contested_paths:
            self._changes[SENT][path] = dict.fromkeys([*current.get(path, {}), *self._changes[SENT][path]], UNKNOWN)
        return contested_paths

    def _public_part_only(self, reason: str) -> dict[str, Tables]:
        """Return what a token may store that cannot read the whole record. Raise Forbidden if that is not enough."""
        if PATH not in self._parts or self._changes[SENT] or any(_split(self._changes)[PRIVATE_PATH].values()):
            self.require(reason)
        return {PATH: _updated(self._parts[PATH], self._changes)}

    def _write(self, parts: t.Mapping[str, Tables]) -> None:
        if not self._mount:
            self._client.put(MOUNT_PATH, {"type": "kv", "description": DESCRIPTION})
            self._mount = {"description": DESCRIPTION}
        for path in (PRIVATE_PATH, PATH):  # In this order, an interrupted move loses no hash.
            if path in parts and parts[path] != self._parts[path]:
                salt = {"salt": self._salt} if path == PATH else {}
                self._client.put(path, {**salt, **_encoded(parts[path])})
                self._parts[path] = parts[path]

    def _parts_with(self, reason: str, changes: Tables) -> dict[str, Tables]:
        """Return the two secrets with these changes. Raise Refused if they have no place."""
        if self._mount and self._mount.get("description") != DESCRIPTION:
            raise Refused(f"{reason}, but {MOUNT} is a mount of your own. Move it")
        if self._mount and kv.version(self._mount) == 2:
            raise Refused(f"{reason}, but {MOUNT} was upgraded to KV version 2, which keeps old hashes. Disable it")
        parts = _split(_updated(self._stored, changes))
        if any(len(json.dumps(_encoded(part))) > MAX_CHARACTERS for part in parts.values()):
            raise Refused(
                f"{reason}, but that record is full. Declare more values as the server returns them, or in create_only"
            )
        return parts


def _is_secret(change: Change, name: str) -> bool:
    return change.hides(name) or bool(passwords.found_in(str(change.entry.data.get(name))))


def _no_tables() -> Tables:
    return {STORED_FORMS: {}, SENT: {}}


def _encoded(tables: Tables) -> dict[str, str]:
    return {name: json.dumps(table, separators=(",", ":")) for name, table in tables.items()}


def _updated(tables: Tables, changes: Tables) -> Tables:
    updated = {}
    for name, table in tables.items():
        updated[name] = {path: hashes for path, hashes in {**table, **changes[name]}.items() if hashes}
    return updated


def _split(tables: Tables) -> dict[str, Tables]:
    """Return the contents of the two secrets, by their paths."""
    public = _no_tables()
    private = {STORED_FORMS: {}, SENT: tables[SENT]}
    for path, hashes in tables[STORED_FORMS].items():
        slow_hashes = {name: known for name, known in hashes.items() if slow_hash.is_one(known)}
        public[STORED_FORMS][path] = {**hashes, **dict.fromkeys(slow_hashes, PRIVATE)}
        if slow_hashes:
            private[STORED_FORMS][path] = slow_hashes
    return {PATH: public, PRIVATE_PATH: private}


def _joined(public: Tables, private: Tables) -> Tables:
    """Return the record that two secrets hold.

    Both have write-only hashes after an interrupted move, or a run of version 0.10.0. A value must then match both.
    """
    tables = {STORED_FORMS: {}, SENT: dict(private[SENT])}
    for path, hashes in public[STORED_FORMS].items():
        slow_hashes = private[STORED_FORMS].get(path, {})
        resolved = {name: known for name, known in slow_hashes.items() if hashes.get(name) == PRIVATE}
        tables[STORED_FORMS][path] = {**hashes, **resolved}
    for path, hashes in public[SENT].items():
        moved = private[SENT].get(path, {})
        combined = {name: slow_hash.both(moved.get(name, known), known) for name, known in hashes.items()}
        if moved and moved != hashes:
            combined[ALL] = UNKNOWN
        tables[SENT][path] = {**moved, **combined}
    return tables


def write_only_reason(path: str) -> str:
    """Return why an entry with write-only values needs the record."""
    return f"changes to the write_only values of {path} must be noted in {PRIVATE_PATH}"


def _explained(error: Forbidden, reason: str) -> Forbidden:
    error.args = (f"{reason}; {error}. See docs/use/configure.md#permissions",)
    error.details["secrets_refused"] = True
    return error
