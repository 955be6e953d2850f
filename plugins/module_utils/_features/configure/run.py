# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Application of a whole configuration: plan every change, make the changes, and verify the result."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import typing as t

from ..._base import kv
from ..._base.errors import ApiError, Forbidden, OutcomeUnknown, RaftError, Refused
from ..._base.waiter import Waiter
from ..._cluster import capabilities
from ..._cluster.workers import for_each
from ..._http.client import Client
from . import accessors, ca, credentials, identity, misplaced, mounts, objects, permissions, pruning, spelling, writing
from .change import Change
from .client import BulkClient, ConfigClient
from .entries import POLICIES, Configuration, Entry, suggestion
from .new_ca import NewCa
from .record import MOUNT, MOVE_REASON, PRIVATE_PATH, Record
from .write_only import WriteOnlyValues, check_place

CONNECTIONS = 16  # Objects are read in parallel, so that a distant controller does not wait for each in turn.
OBJECTS_PER_CONNECTION = 8  # Fewer would not repay its handshake.
BULK_FROM = 100  # With this many objects, the reads take most of a run's processor time.
BUILT_IN = ("sys/", "auth/token/")  # Every server has these paths, even if the token cannot see their mounts.
REPLACE_ADVICE = "To replace the key, name that path in resend (in the playbooks: holdfast_config_resend_only)"


def destroys_data(entry: Entry) -> bool:
    """Return whether an entry removes a mount or a namespace, and so everything in it."""
    return not entry.present and (entry.is_mount or entry.path.startswith("sys/namespaces/"))


class Run:
    """One application of a configuration to one namespace, whose mounts are in `table`.

    Call `plan`, the two checks, and then `write` and `delete` unless in check mode. `done` lists the changes that were
    made, also after an error. After `plan`, `unrecorded` and `partly_compared` name the objects of which it is unknown
    whether they have their secrets: because they have no hashes, or because the token may not read those.
    `skipped` names the objects and pruned directories that were not compared in full, because they have credentials.
    """

    def __init__(self, client: ConfigClient, waiter: Waiter, wanted: Configuration, table: mounts.Table) -> None:
        self.client = client
        self.waiter = waiter
        self.wanted = wanted
        self._table = table
        self.entries = wanted.entries
        self.prune = wanted.prune
        self.warnings = client.warnings
        self.done: list[Change] = []
        self.unrecorded: list[str] = []
        self.partly_compared: list[str] = []
        self.skipped: set[str] = set()
        self.future_table = mounts.after(table, wanted.entries)
        self._record = Record(client, table)
        self._values = WriteOnlyValues(self._record, wanted, table)
        self._declared = {entry.path: entry for entry in wanted.entries}
        self._comparisons: list[Change] = []  # Those of the latest reads of all objects.
        self._misstored: dict[str, str] = {}  # A message by the path of each KV secret that was stored differently.

    def plan(self) -> list[Change]:
        """Return the changes that are due, in their order. Raise RaftError if one of them cannot be made."""
        paths = [entry.path for entry in self.entries if entry.present]
        if unknown := [path for path in self.wanted.resend if path not in paths]:
            raise RaftError(
                f"{unknown[0]} cannot be sent again, because no entry has that path{suggestion(unknown[0], paths)}"
            )
        for entry in self._mounts:
            misplaced.check_mount(entry)
            mounts.check(mounts.compare(entry, self._table), self._table)
        future = self.future_table
        for entry in self._objects:
            objects.check(entry, future)
            self.warnings += accessors.check(entry, future)
            misplaced.check_object(entry, future)
        self._check_names(future)
        identity.check(self.client, self._objects, future, self.wanted.may_skip_credentials)
        self._check_absent()
        check_place(self.entries, future)
        self._values.compare(future)
        comparisons = [self._compare_mount(entry) for entry in self._mounts]
        mount_changes = [change for change in comparisons if change.is_due]
        for change in mount_changes:
            mounts.check(change, self._table)
        changes = [change for change in mount_changes if change.entry.present]
        changes += self._due_objects(future)
        changes += self._pruned(future)
        changes += [change for change in mount_changes if not change.entry.present]
        self._check_spelling(changes, future)
        self._check_new_cas(changes, future)
        for change in changes:
            writing.check_keeps_secret(change, future)
            writing.check_password(change, future)
        self._values.plan(changes)
        for change in (*(mounts.compare(entry, self._table) for entry in self._mounts), *self._comparisons):
            if self._values.is_unrecorded(change):
                self.unrecorded.append(change.entry.path)
            if self._values.is_partly_compared(change):
                self.partly_compared.append(change.entry.path)
        return changes

    def check_compared(self) -> None:
        """Raise Forbidden if the token may not read the hashes of declared secrets. A dry run goes on without them."""
        if self.partly_compared:
            self._record.require(f"the secrets of {self.partly_compared[0]} must be compared with {PRIVATE_PATH}")

    def check_confirmed(self, changes: t.Sequence[Change]) -> None:
        """Raise Refused if the changes would delete the data of a mount or a namespace without consent."""
        removed = [change.entry for change in changes if destroys_data(change.entry)]
        unconfirmed = [entry.path for entry in removed if not entry.delete_data]
        if unconfirmed and not self.wanted.allow_unmount:
            raise Refused(
                f"removing {', '.join(unconfirmed)} would delete all data in it; to confirm, add delete_data: true to "
                "its entry, or set allow_unmount (in the playbooks: holdfast_confirm=NAME, with the cluster's name)"
            )

    def check_permissions(self, changes: t.Sequence[Change]) -> None:
        """Raise Forbidden if the token may not make one of the changes."""
        needs: dict[str, t.Sequence[str]] = {}
        for change in changes:
            path = change.entry.path
            if not change.entry.present:
                needs[path] = capabilities.DELETE
            elif self._makes_ca(change, self.future_table):
                needs.update(NewCa(self.client, self.waiter, change.entry, self.future_table).needs())
            elif change.actual is None:
                needs[path] = capabilities.WRITE
            else:
                needs[f"{path}/tune" if change.entry.is_mount else path] = capabilities.UPDATE
        capabilities.check(self.client, {path: permissions.with_sudo(path, names) for path, names in needs.items()})
        self._values.check_permissions()

    def current_state(self) -> tuple[mounts.Table, list[Change]]:
        """Return the mounts as they are now, and the comparisons of the other entries."""
        self._table = mounts.read_table(self.client)
        if self.done:
            self._compare_objects(mounts.after(self._table, self.entries))
        return self._table, self._comparisons

    def write(self, changes: t.Sequence[Change]) -> None:
        """Make the planned changes, except for the deletions, and verify them."""
        self._protect_hashes()
        with self._recording():
            self._values.begin()
            due = changes
            if self._write_mounts(changes):  # A new mount may come with objects, such as its default settings.
                due = self._due_objects(self._table)
                self._check_spelling(due, self._table)
                self._check_new_cas(due, self._table)
            for change in due:
                if ca.mount_of(change.entry, self._table):
                    self._write_ca(change)
                elif change.entry.present and not change.entry.is_mount:
                    self._write(change)
        if self.done:
            self._verify()

    def _protect_hashes(self) -> None:
        """Let the next save of the record hide the hashes of secrets that earlier versions have stored, or warn."""
        if MOUNT not in self._table:
            return
        if self._record.is_readable():
            for change in self._comparisons:
                self._record.protect(change)
        elif self._record.exposes_secrets():
            self.warnings.append(f"{MOVE_REASON}, which this token may not read. See docs/use/configure.md#permissions")

    def _write_mounts(self, changes: t.Sequence[Change]) -> bool:
        """Enable and tune the mounts among `changes`, and return whether there are any."""
        paths = [change.entry.path for change in changes if change.entry.is_mount and change.entry.present]
        for path in paths:
            change = self._compare_mount(self._declared[path])
            if change.is_due:
                with self._values.sending(change):
                    mounts.apply(self.client, self._to_send(change), self._table)
                self.done.append(change)
                self._table = mounts.read_table(self.client)
        return bool(paths)

    @contextlib.contextmanager
    def _recording(self) -> t.Iterator[None]:
        """Store the record after the block, also if that fails."""
        try:
            yield
        except RaftError:
            self._values.end()
            with contextlib.suppress(RaftError):
                self._record.save()
            raise
        self._values.end()
        self._record.save()

    def delete(self, changes: t.Sequence[Change]) -> None:
        """Make the planned deletions. Call this only when all other entries are in place."""
        with self._recording():
            for change in changes:
                if not change.entry.present:
                    self._delete(change.entry)
                    self._values.forget(change.entry)
                    self.done.append(change)

    def _delete(self, entry: Entry) -> None:
        """Delete an object. Wait longer for a mount, because OpenBao deletes each of its keys before it responds."""
        timeout = max(self.waiter.timeout, self.client.settings.timeout) if entry.is_mount else None
        try:
            objects.request(self.waiter, functools.partial(self.client.delete, kv.quoted(entry.path), timeout=timeout))
        except OutcomeUnknown as exc:
            if not entry.is_mount:
                raise
            raise OutcomeUnknown(
                f"{exc}. The server may still be deleting the data in {entry.path}. Run this again later, and raise "
                "wait_timeout (in the playbooks: holdfast_wait_timeout) for large mounts",
                **exc.details,
            ) from exc

    @property
    def _mounts(self) -> list[Entry]:
        return [entry for entry in self.entries if entry.is_mount]

    @property
    def _objects(self) -> list[Entry]:
        return [entry for entry in self.entries if not entry.is_mount]

    def _check_absent(self) -> None:
        """Check the absent entries for which no mount was found.

        Raise RaftError if that mount has no entry either, or if the token may just be unable to see it.
        """
        absent = {}
        for entry in self.entries:
            if not entry.present:
                absent[entry.path] = mounts.prefix_of(entry) if entry.is_mount else entry.path
        unserved = []
        for path, location in absent.items():
            if not mounts.containing(self._table, location) and not location.startswith(BUILT_IN):
                unserved.append(path)
        if unserved and not mounts.sees_all(self.client):
            raise RaftError(
                f"this token cannot tell whether {unserved[0]} exists; give it a policy with read on sys/mounts and "
                "sys/auth"
            )
        declared: mounts.Table = {mounts.prefix_of(entry): {} for entry in self._mounts}
        for path in unserved:
            if not mounts.containing(declared, absent[path]):
                raise RaftError(
                    f"no mount serves {path}, so nothing can be deleted there; check its spelling, or remove its entry"
                )

    def _check_names(self, table: mounts.Table) -> None:
        """Raise RaftError if two entries differ only in case where the server does not distinguish them."""
        first_spellings: dict[str, str] = {}
        for entry in self._objects:
            first = first_spellings.setdefault(objects.canonical_path(entry.path, table), entry.path)
            if first != entry.path:
                raise RaftError(
                    f"{first} and {entry.path} are the same object, because names are not case-sensitive; merge them"
                )

    def _check_spelling(self, changes: t.Sequence[Change], table: mounts.Table) -> None:
        """Raise RaftError for a misspelt field.

        Of the objects in one directory that have the same fields, only one is checked.
        """
        written = [self._declared[change.entry.path] for change in changes if change.entry.present]
        entries = [entry for entry in written if not (entry.is_mount or objects.is_secret(entry, table))]
        samples = {}
        for entry in reversed(entries):
            directory = entry.path.rpartition("/")[0]
            samples[(directory, *entry.body)] = entry
        for entry in samples.values():
            if self._is_served(entry.path, table) and not ca.mount_of(entry, table):
                objects.check_spelling(self.client, entry)

    def _check_new_cas(self, changes: t.Sequence[Change], table: mounts.Table) -> None:
        earlier: list[Entry] = []
        for change in changes:
            if self._makes_ca(change, table):
                NewCa(self.client, self.waiter, change.entry, table).check(earlier)
            if change.entry.present:
                earlier.append(change.entry)

    def _makes_ca(self, change: Change, table: mounts.Table) -> bool:
        is_new = change.actual is None or change.entry.path in self.wanted.resend
        return is_new and bool(ca.mount_of(change.entry, table))

    def _is_served(self, path: str, table: mounts.Table) -> bool:
        """Return whether the mount of `path` already exists as `table` describes it."""
        prefix = mounts.containing(table, path)
        if not prefix:
            return path.startswith(BUILT_IN)
        return prefix in self._table and kv.version(self._table[prefix]) == kv.version(table[prefix])

    def _due_objects(self, table: mounts.Table) -> list[Change]:
        changes = [self._values.completed(change, table) for change in self._compare_objects(table)]
        return [change for change in changes if self._must_write(change, table)]

    def _compare_mount(self, entry: Entry) -> Change:
        return self._values.completed(mounts.compare(entry, self._table), self._table)

    def _to_send(self, change: Change) -> Entry:
        """Return the declared entry of a change, with only those uncompared values that the write sends."""
        declared = self._declared[change.entry.path]
        return dataclasses.replace(declared, write_only=change.entry.uncompared, create_only={})

    def _must_write(self, change: Change, table: mounts.Table) -> bool:
        """Return whether an entry is written or deleted.

        Raise Refused if that would replace a generated key without consent.
        """
        entry = change.entry
        if entry.path in self.wanted.resend:
            return True
        if change.actual is None or not entry.present or not objects.generates_key(entry, table):
            return change.is_due
        if ca.lacks_only_name(change):
            return True
        if change.fields:
            raise Refused(
                f"{entry.path} differs in {', '.join(change.fields)}, and writing it would generate a new key. "
                f"{REPLACE_ADVICE}"
            )
        if change.fixed:
            raise Refused(f"{change.fixed_differences()}. Declare those values instead. {REPLACE_ADVICE}")
        return False

    def _compare(self, client: Client, entry: Entry, table: mounts.Table) -> Change:
        """Compare an object with its entry, regardless of the record."""
        entry = accessors.resolved(entry, table)
        if self._is_served(entry.path, table):
            return objects.compare(client, self.waiter, entry, table)
        return objects.with_hidden_fields(Change(entry, None, secret=objects.is_secret(entry, table)), table)

    def _compare_permitted(self, client: Client, entry: Entry, table: mounts.Table) -> Change | None:
        """Compare an object as far as a token without access to credentials can, if the run accepts such a token."""
        try:
            return self._compare(client, entry, table)
        except Forbidden:
            if not self.wanted.may_skip_credentials:
                raise
            self.skipped.add(entry.path)
            if credentials.in_object(entry, table) and not objects.metadata_path(entry, table):
                return None
        return self._compare(client, credentials.public_part(entry, table), table)

    def _settled(self, change: Change, table: mounts.Table) -> Change:
        """Return a comparison without the fields that only seem to differ."""
        if change.actual and not self._record.knows(change.entry.path) and objects.generates_key(change.entry, table):
            # Its instructions are never returned, and nothing tells with which ones the key was made.
            return dataclasses.replace(change, fields=[name for name in change.fields if name in change.actual])
        return self._record.applied(change)

    def _compare_objects(self, table: mounts.Table) -> list[Change]:
        """Compare every object that is not a mount with its entry.

        Those in mounts that do not exist yet count as missing.
        """
        entries = self._objects

        def compare_with(client: Client, first: int) -> list[Change]:
            changes = [self._compare_permitted(client, entry, table) for entry in entries[first::count]]
            return [self._settled(change, table) for change in changes if change]

        def compare_share(first: int) -> list[Change]:
            url, settings = self.client.url, self.client.settings
            if len(entries) < BULK_FROM:
                return compare_with(ConfigClient(url, settings, [], {}) if first else self.client, first)
            with contextlib.closing(BulkClient(url, settings)) as client:
                return compare_with(client, first)

        count = min(CONNECTIONS, len(entries) // OBJECTS_PER_CONNECTION + 1)
        changes_by_path = {}
        for share in for_each(range(count), compare_share):
            for change in share:
                changes_by_path[change.entry.path] = change
        self._comparisons = [changes_by_path[entry.path] for entry in entries if entry.path in changes_by_path]
        return self._comparisons

    def _pruned(self, table: mounts.Table) -> list[Change]:
        """Return the deletions of undeclared objects."""
        paths: list[str] = []
        for directory in self.prune:
            if not mounts.containing(table, directory) and not directory.startswith(BUILT_IN):
                raise RaftError(f"{directory} cannot be pruned, because no mount serves it; check its spelling")
            if self._is_served(directory, table):
                paths += self._undeclared(directory, table)
            elif mounts.containing(table, directory) in self._table:
                raise RaftError(
                    f"{directory} cannot be pruned in the run that upgrades its mount; upgrade first, and then prune"
                )
        prunes_policies = any(path.startswith(f"{POLICIES}/") for path in paths)
        own_policies = pruning.own_policies(self.client) if prunes_policies else set()
        for path in paths:
            if path in own_policies:
                self.warnings.append(f"{path} is not pruned, because the token of this run has that policy")
        return [self._deletion(path, table) for path in dict.fromkeys(paths) if path not in own_policies]

    def _undeclared(self, directory: str, table: mounts.Table) -> list[str]:
        try:
            return pruning.undeclared(self.client, self.waiter, directory, self.entries, table)
        except Forbidden:
            if not (self.wanted.may_skip_credentials and credentials.in_list(directory)):
                raise
        self.skipped.add(directory)
        return []

    def _deletion(self, path: str, table: mounts.Table) -> Change:
        """Return the deletion of a pruned object, with its fields unless it is a secret or cannot be read."""
        entry = Entry(path, present=False)
        stored = None
        if not kv.version(table.get(mounts.containing(table, path), {})):
            with contextlib.suppress(ApiError, objects.Unreadable):
                stored = objects.read(self.client, self.waiter, path)
        return objects.with_hidden_fields(Change(entry, stored or {}), table)

    def _write_ca(self, change: Change) -> None:
        """Make a CA, or complete it. Raise RaftError if the server has made another one than declared."""
        entry = change.entry
        is_new = self._makes_ca(change, self._table)
        new_ca = NewCa(self.client, self.waiter, entry, self._table)
        issuer_id = new_ca.make() if is_new else (change.actual or {})["issuer_id"]
        self.done.append(change)
        new_ca.name_issuer(issuer_id)
        after = self._compare(self.client, entry, self._table)
        if after.fixed and is_new:
            raise RaftError(
                f"{after.fixed_differences()}, although it was just made. Check the server's warnings and the mount's "
                f"max_lease_ttl. {REPLACE_ADVICE}"
            )

    def _write(self, change: Change) -> None:
        """Write an object, and record the fields that the server has accepted in a form of its own."""
        entry = accessors.resolved(self._to_send(change), self._table)
        write = writing.Write(self.client, self.waiter, change, entry, self._table)
        with self._values.sending(change):
            write.send()
        self.done.append(change)
        if objects.is_secret(entry, self._table):
            if keys := objects.misstored_keys(self.client, self.waiter, entry, self._table):
                self._misstored[entry.path] = (
                    f"{entry.path} now has another value for {', '.join(keys)} than was sent; delete the secret, and "
                    "rename that key or use another mount"
                )
            return
        after = write.finish()
        self.done[-1] = dataclasses.replace(change, reset=after.reset)
        actual = after.actual or {}
        accepted = self._accepted_fields(change, after)
        for name in accepted:
            if name not in actual or after.secret or self._record.has(after, name):
                continue
            if not spelling.resembles(after.entry.data[name], actual[name]):
                self.warnings.append(f"{entry.path}: the server has stored {name} as {after.stored_excerpt(name)}")
        self._record.keep(after, accepted)
        write.check_reset(after)

    def _accepted_fields(self, before: Change, after: Change) -> list[str]:
        """Return the fields that the server has accepted, although they still differ after the write."""
        listed = functools.partial(objects.listed_fields, self.client, before.entry.path)

        def is_accepted(name: str) -> bool:
            if name == objects.SENT_TO or self._record.has(after, name):
                return True
            return name not in identity.NAMED and spelling.is_accepted(name, before.actual, after, listed)

        accepted = [name for name in after.fields if is_accepted(name)]
        if after.actual and objects.SENT_TO in after.actual:
            # Nothing can be read back, so only the help can tell a mistyped field.
            accepted += [name for name in after.fields if name in listed()]
        return accepted

    def _verify(self) -> None:
        """Read everything again.

        Raise RaftError if an object still differs, since it would otherwise change on every run.
        """
        changes = [mounts.compare(entry, self._table) for entry in self._mounts]
        changes += self._compare_objects(self._table)
        errors = list(self._misstored.values())
        for change in changes:
            if change.entry.present and change.is_due and change.entry.path not in self._misstored:
                errors += mismatches(change)
        if errors:
            details = " ".join(error if error.endswith("?") else f"{error}." for error in errors)
            raise RaftError(f"the server accepted the configuration, but did not store it as written. {details}")


def mismatches(change: Change) -> list[str]:
    """Explain each field that differs although it was just written."""
    path = change.entry.path
    actual = change.actual
    if actual is None:
        return [f"{path} does not exist after it was written, so it may be an action and not an object"]
    messages = []
    for name in change.fields:
        if objects.SENT_TO in actual:
            messages.append(f"{path} has no field {name}; check its spelling")
        elif change.secret:
            messages.append(f"{path}: {name} differs, so another entry or client may write it too")
        elif name in actual and "min_decryption_version" in actual and path.split("/")[-2] == "keys":
            remedy = "a key keeps its type" if name == "type" else f"declare it at {path}/config"
            messages.append(f"{path}: {name} is {change.stored_excerpt(name)} in the existing transit key; {remedy}")
        elif name in actual:
            messages.append(f"{path}: {name} is {change.stored_excerpt(name)} on the server; write it that way")
        else:
            hint = suggestion(name, actual)
            if not hint:
                hint = "; check its spelling, or move it to write_only if the server never returns it"
            messages.append(f"{path} has no field {name}{hint}")
    return messages
