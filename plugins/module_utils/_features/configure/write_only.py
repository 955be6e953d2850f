# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The choice of the write-only and create-only values that a run sends (docs/decisions/0028).

The record has a hash of each write-only value that a run has sent to an object, and of no other. Before a value is
sent, its hash is replaced by a mark of this run. So the next run sends it again if this one is interrupted, and runs
that overlap notice each other.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import re
import secrets
import shlex
import typing as t
from concurrent.futures import ThreadPoolExecutor

from ..._base import kv
from ..._base.errors import ApiError, Refused
from . import mounts, objects, secret_fields, slow_hash, undeclared, writing
from .change import Change
from .entries import Configuration, Entry, Fields
from .record import ALL, MOVE_REASON, UNKNOWN, Hashes, Record, write_only_reason

# Objects that keep their secrets if a write leaves those out. Someone else may have changed them, as a user does with
# a password, or the server with a root credential.
KEEP_SECRETS = (
    "auth/approle/role/{}",
    "auth/kerberos/config/ldap",
    "auth/ldap/config",
    "auth/radius/config",
    "auth/userpass/users/{}",
    "database/config/{}",
    "kubernetes/config",
    "ldap/config",
)
OTHER_FORM = {"password": "password_hash", "password_hash": "password"}  # A write of one replaces the other.


@dataclasses.dataclass(frozen=True)
class Comparison:
    """The write-only values of one entry, compared with the record.

    `hashes` are those of the declared values. `changed` names the values that have another hash in the record, and
    `unrecorded` those that have none.
    """

    hashes: Hashes = dataclasses.field(default_factory=dict)
    changed: t.Sequence[str] = ()
    unrecorded: t.Sequence[str] = ()


def _compare(declared: Fields, recorded: Hashes) -> Comparison:
    has_all = recorded.keys() >= {ALL, *declared}
    if has_all and slow_hash.matches(recorded[ALL], declared):
        return Comparison({name: recorded[name] for name in (ALL, *declared)})
    hashes = {}
    changed = []
    for name, value in declared.items():
        if slow_hash.matches(recorded.get(name, UNKNOWN), value):
            hashes[name] = recorded[name]
            continue
        hashes[name] = slow_hash.of(value)
        if name in recorded:
            changed.append(name)
    if len(declared) > 1:
        hashes[ALL] = slow_hash.of(declared)
    return Comparison(hashes, changed, [name for name in declared if name not in recorded])


def _is_created_once(entry: Entry, table: mounts.Table) -> bool:
    """Return whether an entry is a KV secret or generates a key."""
    is_transit_key = bool(mounts.route_of(table, entry.path, ["transit/keys/{}"]))
    return is_transit_key or objects.is_secret(entry, table) or objects.generates_key(entry, table)


def check_place(entries: t.Iterable[Entry], table: mounts.Table) -> None:
    """Raise Refused for write-only values in an entry to which a run would never send them again."""
    misplaced = [entry for entry in entries if entry.write_only and _is_created_once(entry, table)]
    if kv_paths := [entry.path for entry in misplaced if objects.is_secret(entry, table)]:
        raise Refused(
            f"a KV secret cannot have write_only: {', '.join(kv_paths)}. Use create_only to create it once, or data to "
            "keep it equal to the inventory. No diff shows either",
            secrets_refused=True,
        )
    if misplaced:
        raise Refused(
            f"an entry that generates a key cannot have write_only: {', '.join(entry.path for entry in misplaced)}. "
            "Move those values to create_only",
            secrets_refused=True,
        )


def check_recorded(unrecorded_paths: t.Sequence[str]) -> None:
    """Raise Refused if there are existing objects to which no run is known to have sent their write-only values."""
    if not unrecorded_paths:
        return
    variable = f"holdfast_config_resend_only={','.join(unrecorded_paths)}"
    if not all(re.fullmatch(r"[\w./@+-]+", path) for path in unrecorded_paths):
        variable = shlex.quote(json.dumps({"holdfast_config_resend_only": list(unrecorded_paths)}))
    raise Refused(
        f"these objects exist, but no run is known to have sent their write_only values: {', '.join(unrecorded_paths)}."
        " To keep what an object has now, move its values to create_only. To replace it with the declared values, name "
        f"the object once in the option resend of api_objects, or run configure with -e {variable}",
        secrets_refused=True,
    )


def _as_stored(declared: Fields, stored: Fields, is_version_2: bool) -> Fields:
    """Return the keys of a KV secret with their stored values, or with the declared ones if they have none."""
    if is_version_2 and "data" in declared:
        return {**declared, "data": _as_stored(declared["data"], stored.get("data") or {}, False)}
    return declared if is_version_2 else {key: stored.get(key, value) for key, value in declared.items()}


def _unset_secrets(change: Change, table: mounts.Table) -> list[str]:
    """Return the declared secrets of which the server shows that it does not have them."""
    entry = change.entry
    route = mounts.route_of(table, entry.path, secret_fields.UNREADABLE)
    secret, indicator = secret_fields.UNREADABLE.get(route, ("", ""))
    actual = change.actual or {}
    is_empty = indicator in actual and not actual[indicator]
    would_be_set = indicator == f"{secret}_set" or entry.data.get(indicator)
    return [secret] if is_empty and would_be_set and entry.uncompared.get(secret) else []


def _is_kept(change: Change, name: str, table: mounts.Table) -> bool:
    """Return whether an existing object keeps a field that a write of its entry leaves out."""
    entry = change.entry
    if entry.is_mount:
        return True
    if name in entry.data or writing.is_replaced_whole(entry, table):
        return False
    stored = (change.actual or {}).get(name, "")
    if stored != "" and not undeclared.is_masked(stored):  # The write sends it along.
        return True
    route = mounts.route_of(table, entry.path, KEEP_SECRETS)
    # Another write-only field may be an instruction for each write, such as verify_connection.
    is_instruction = name in entry.write_only and not secret_fields.is_secret(name, entry.write_only[name], route)
    return bool(route) and not is_instruction


class WriteOnlyValues:
    """The uncompared values of one run, in a namespace that has the mounts of `table` before it.

    Call `compare`, pass each comparison through `completed`, and give those that are due to `plan`. Unless in check
    mode, call `begin`, make each write inside `sending`, and call `end`.
    """

    def __init__(self, record: Record, wanted: Configuration, table: mounts.Table) -> None:
        self._record = record
        self._wanted = wanted
        self._old_table = table
        self._table = table  # The mounts after the run, once `compare` was called.
        self._comparisons: dict[str, Comparison] = {}  # By the entry's path.
        self._mark = f"sending-{secrets.token_hex(8)}"  # It matches no value.
        self._reason_to_record = ""
        # The hashes by canonical path, before the writes that have not been made yet, and during them.
        self._before: dict[str, Hashes] = {}
        self._pending: dict[str, Hashes] = {}

    def compare(self, table: mounts.Table) -> None:
        """Compare the write-only values with the record. `table` includes the mounts that the run will enable."""
        self._table = table
        entries = [entry for entry in self._wanted.entries if entry.write_only]
        if not entries or not self._record.is_readable():
            return
        recorded = [self._record.sent(self._key(entry.path)) for entry in entries]
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            comparisons = pool.map(_compare, [entry.write_only for entry in entries], recorded)
        self._comparisons = {entry.path: comparison for entry, comparison in zip(entries, comparisons)}

    def is_unrecorded(self, change: Change) -> bool:
        """Return whether an object may have other values than its write-only ones, and the run would not send them."""
        unrecorded = self._comparisons.get(change.entry.path, Comparison()).unrecorded
        return not self._sends_all(change) and not set(unrecorded) <= set(_unset_secrets(change, self._table))

    def is_partly_compared(self, change: Change) -> bool:
        """Return whether only hashes that the token may not read would tell if an object has its secrets."""
        is_compared = not change.entry.write_only or change.entry.path in self._comparisons
        return change.is_partly_compared or not (is_compared or self._sends_all(change))

    def _sends_all(self, change: Change) -> bool:
        return self._wanted.resend_all or change.entry.path in self._wanted.resend or self._is_new(change)

    def completed(self, change: Change, table: mounts.Table) -> Change:
        """Return a comparison whose entry has only the uncompared values that a write would send.

        Raise Refused if the write is due, and would lose a create-only value.
        """
        entry = change.entry
        if not entry.uncompared or change.actual is None:
            return change
        if objects.is_secret(entry, table):
            return self._completed_secret(change, table)
        if objects.generates_key(entry, table):
            return change
        if entry.path in self._wanted.resend or self._is_new(change):
            return dataclasses.replace(change, unsent=list(entry.uncompared))
        change = dataclasses.replace(change, unsent=self._unsent(change, table))
        if not change.is_due or _is_created_once(entry, table):
            return change
        sent = {}
        for name, value in entry.write_only.items():
            if name in change.unsent or not _is_kept(change, name, table):
                sent[name] = value
        for name, value in entry.create_only.items():
            if name in change.unsent and name not in entry.write_only:
                sent[name] = value
            elif not _is_kept(change, name, table):
                raise Refused(
                    f"{entry.path} must be written, and may lose its {name} if that is not sent again; move it from "
                    "create_only to write_only"
                )
        return dataclasses.replace(change, entry=dataclasses.replace(entry, write_only=sent, create_only={}))

    def _completed_secret(self, change: Change, table: mounts.Table) -> Change:
        """Return the comparison of a KV secret. A write replaces all its keys, so it repeats the stored values."""
        entry = change.entry
        if entry.path in self._wanted.resend:
            return change
        prefix = mounts.containing(table, entry.path)
        is_version_2 = kv.version(table[prefix]) == 2
        name = entry.path[len(prefix) :]
        # The run that created it has failed for this reason, and its repetition must not succeed.
        if entry.create_only.get("path", name) != name and (change.actual or {}).get("path") == name:
            raise Refused(
                f"{entry.path} has its own name in the key path, as OpenBao 2.7.4 stores that key; delete the secret, "
                "and rename that key or use a KV version 2 mount",
                secrets_refused=True,
            )
        stored = _as_stored(entry.create_only, change.actual or {}, is_version_2)
        return dataclasses.replace(change, entry=dataclasses.replace(entry, create_only=stored), repeats_stored=True)

    def _unsent(self, change: Change, table: mounts.Table) -> list[str]:
        """Return the values that make a write of an existing object due."""
        entry = change.entry
        comparison = self._comparisons.get(entry.path, Comparison())
        names = [*comparison.changed, *_unset_secrets(change, table)]
        if self._wanted.resend_all:
            names += entry.write_only
        return list(dict.fromkeys(names))

    def _is_new(self, change: Change) -> bool:
        """Return whether the run creates an object. The settings of a new mount can be read before they are written."""
        prefix = mounts.containing(self._table, change.entry.path)
        is_in_new_mount = bool(prefix) and prefix not in self._old_table
        return change.actual is None or objects.SENT_TO in change.fields or is_in_new_mount

    def plan(self, changes: t.Sequence[Change]) -> None:
        """Raise RaftError if the record cannot note these changes."""
        planned: dict[str, Hashes] = {}
        for change in changes:
            if not change.entry.present:
                planned.update({key: {} for key in self._deleted_with(change.entry) if self._record.sent(key)})
                continue
            key = self._key(change.entry.path)
            before = self._record.sent(key)
            after = self._hashes_after(change, before)
            pending = self._in_doubt(before, after, change.entry.body)
            if pending != before or change.entry.write_only:
                planned[key] = after
                self._before[key] = before
                self._pending[key] = pending
        if planned:
            self._reason_to_record = write_only_reason(next(iter(planned)))
        elif self._record.exposes_secrets() and self._record.is_readable():
            self._reason_to_record = MOVE_REASON
        if self._reason_to_record:
            self._record.check_fits(self._reason_to_record, planned)

    def _in_doubt(self, before: Hashes, after: Hashes, sent: t.Collection[str]) -> Hashes:
        """Return the hashes that hold whether or not a write of the fields `sent` succeeds."""
        hashes = {}
        for name, known in after.items():
            is_untouched = name not in sent and before.get(name) == known
            hashes[name] = known if is_untouched or known == UNKNOWN else self._mark
        if self._mark in hashes.values():
            hashes.pop(ALL, None)
        return hashes

    def check_permissions(self) -> None:
        """Raise Forbidden if the plan changes the record, and the token may not store that."""
        if self._reason_to_record:
            self._record.check_writable(self._reason_to_record)

    def begin(self) -> None:
        """Store the record with this run's mark for the values that are about to be sent."""
        for key, hashes in self._pending.items():
            self._record.note_sent(key, hashes)
        self._record.save()

    @contextlib.contextmanager
    def sending(self, change: Change) -> t.Iterator[None]:
        """Note the values that the write in the block sends. They stay unknown if its outcome is."""
        key = self._key(change.entry.path)
        before = self._before.pop(key, self._record.sent(key))
        try:
            yield
        except ApiError as exc:
            if exc.status < 500:
                self._before[key] = before
            raise
        self._record.note_sent(key, self._hashes_after(change, before))

    def end(self) -> None:
        """Note that the objects which were not written still have their earlier values."""
        for key, hashes in self._before.items():
            self._record.note_sent(key, hashes)
        self._before.clear()

    def forget(self, entry: Entry) -> None:
        """Remove the hashes of an object that was deleted, or of all in a mount that was."""
        for key in self._deleted_with(entry):
            self._record.note_sent(key, {})

    def _deleted_with(self, entry: Entry) -> list[str]:
        keys = [self._key(entry.path)]
        if entry.is_mount:
            keys += [key for key in self._record.sent_paths() if key.startswith(mounts.prefix_of(entry))]
        return keys

    def _hashes_after(self, change: Change, before: Hashes) -> Hashes:
        """Return an object's hashes after a write. They include values that its entry no longer declares."""
        hashes = {}
        body = change.entry.body
        for name, known in before.items():
            is_overwritten = name in body or OTHER_FORM.get(name) in body or self._is_new(change)
            is_kept = not is_overwritten and _is_kept(change, name, self._table)
            hashes[name] = known if is_kept else UNKNOWN
        hashes.pop(ALL, None)
        hashes.update(self._comparisons.get(change.entry.path, Comparison()).hashes)
        return hashes

    def _key(self, path: str) -> str:
        return objects.canonical_path(path, self._table)
