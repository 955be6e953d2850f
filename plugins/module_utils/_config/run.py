# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Application of a whole configuration: plan every change, make the changes, and verify the result."""

from __future__ import annotations

import dataclasses
import json
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api import capabilities
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import for_each
from ansible_collections.holdfast.raft.plugins.module_utils._config import identity, mounts, objects, pruning
from ansible_collections.holdfast.raft.plugins.module_utils._config.change import Change
from ansible_collections.holdfast.raft.plugins.module_utils._config.entries import POLICIES, Entry, escaped, suggestion
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError, Refused

CONNECTIONS = 8  # Objects are read in parallel, so that a distant controller does not wait for each in turn.
SHOWN_CHARACTERS = 200
BUILT_IN = ("sys/", "auth/token/")  # Every server has these paths, even if the token cannot see their mounts.
CASELESS = ("userpass", "approle", "token", "jwt", "oidc", "kubernetes", "identity")  # The mount types whose names ignore case.


def destroys_data(entry: Entry) -> bool:
    """Return whether an entry removes a mount or a namespace, and so everything in it."""
    return not entry.present and (entry.is_mount or entry.path.startswith("sys/namespaces/"))


@dataclasses.dataclass
class Run:
    """One application of a configuration: call `plan`, and then `apply` unless in check mode.

    With `resend`, entries that have write-only fields are written even if their other fields match. `done` lists the changes that were
    made, also after an error.
    """

    client: Client
    waiter: Waiter
    entries: t.Sequence[Entry]
    prune: t.Sequence[str] = ()
    resend: bool = False
    allow_unmount: bool = False
    warnings: list[str] = dataclasses.field(default_factory=list)
    done: list[Change] = dataclasses.field(default_factory=list)
    _table: mounts.Table = dataclasses.field(default_factory=dict)

    def plan(self) -> list[Change]:
        """Return the changes that are due, in their order. Raise RaftError if one of them cannot be made."""
        self._table = mounts.read_table(self.client)
        for entry in self._mounts:
            mounts.check(entry, self._table)
        future = self._future_table()
        for entry in self._objects:
            objects.check(entry, future)
        self._check_names(future)
        identity.check(self.client, self._objects, future)
        self._check_absent()
        of_mounts = [change for change in (mounts.compare(entry, self._table) for entry in self._mounts) if change.is_due]
        changes = [
            *(change for change in of_mounts if change.entry.present),
            *filter(self._must_write, self._compare_objects(future)),
            *self._pruned(future),
            *(change for change in of_mounts if not change.entry.present),
        ]
        self._check_spelling(changes, future)
        removed = [change.entry.path for change in changes if destroys_data(change.entry)]
        if removed and not self.allow_unmount:
            raise Refused(
                f"removing {', '.join(removed)} would delete all data in it; to confirm, set allow_unmount (in the playbooks: "
                "holdfast_confirm=NAME, with the name of the cluster)"
            )
        # Creating an object needs `create` on some paths and `update` on others, so only the server can judge that.
        existing = [
            change.entry for change in changes if change.actual is not None and not (change.entry.is_mount and change.entry.present)
        ]
        capabilities.check(self.client, {entry.path: capabilities.UPDATE if entry.present else capabilities.DELETE for entry in existing})
        return changes

    def apply(self, changes: t.Sequence[Change]) -> None:
        """Make the planned changes. Nothing is deleted until all other entries are in place and verified."""
        enabled = {change.entry.path for change in changes if change.entry.is_mount and change.entry.present}
        for entry in self._mounts:
            if entry.path in enabled and entry.present and (change := mounts.compare(entry, self._table)).is_due:
                mounts.apply(self.client, entry, self._table)
                self.done.append(change)
                self._table = mounts.read_table(self.client)
        # A new mount may come with objects, such as its default settings.
        due = changes
        if enabled:
            due = list(filter(self._must_write, self._compare_objects(self._table)))
            self._check_spelling(due, self._table)
        for change in due:
            if change.entry.present and not change.entry.is_mount:
                self._send(change)
        if self.done:
            self._verify()
        for change in changes:
            if not change.entry.present:
                self._send(change)

    @property
    def _mounts(self) -> list[Entry]:
        return [entry for entry in self.entries if entry.is_mount]

    @property
    def _objects(self) -> list[Entry]:
        return [entry for entry in self.entries if not entry.is_mount]

    def _future_table(self) -> mounts.Table:
        """Return the mounts as they will be after the run."""
        table = dict(self._table)
        for entry in self._mounts:
            prefix = mounts.prefix_of(entry)
            if entry.present:
                old, new = table.get(prefix, {}), mounts.declared(entry)
                table[prefix] = {**old, **new, "options": {**(old.get("options") or {}), **new.get("options", {})}}
            else:
                table.pop(prefix, None)
        return table

    def _check_absent(self) -> None:
        """Check the absent entries for which no mount was found. Raise RaftError if the token may just be unable to see that mount."""
        absent = {entry.path: mounts.prefix_of(entry) if entry.is_mount else entry.path for entry in self.entries if not entry.present}
        unseen = [path for path, below in absent.items() if not (mounts.containing(self._table, below) or below.startswith(BUILT_IN))]
        if unseen and not mounts.sees_all(self.client):
            raise RaftError(f"this token cannot tell whether {unseen[0]} exists; give it a policy with read on sys/mounts and sys/auth")
        declared: mounts.Table = {mounts.prefix_of(entry): {} for entry in self._mounts}
        for path in unseen:
            if not mounts.containing(declared, absent[path]):
                self.warnings.append(f"no mount serves {path}, so nothing is deleted there; check its spelling, or remove its entry")

    def _check_names(self, table: mounts.Table) -> None:
        """Raise RaftError if two entries differ only in case where the server does not distinguish them."""
        seen: dict[str, str] = {}
        for entry in self._objects:
            prefix = mounts.containing(table, entry.path)
            ignores_case = entry.path.startswith(f"{POLICIES}/") or table.get(prefix, {}).get("type") in CASELESS
            if ignores_case and (first := seen.setdefault(prefix + entry.path.lower(), entry.path)) != entry.path:
                raise RaftError(f"{first} and {entry.path} are the same object, because names are not case-sensitive; merge them")

    def _check_spelling(self, changes: t.Sequence[Change], table: mounts.Table) -> None:
        """Raise RaftError for a misspelt field. Of the objects in one directory that have the same fields, only one is checked."""
        entries = [change.entry for change in changes if change.entry.present and not (change.entry.is_mount or change.secret)]
        for entry in {(entry.path.rpartition("/")[0], *entry.body): entry for entry in reversed(entries)}.values():
            if self._is_served(entry.path, table):
                objects.check_spelling(self.client, entry)

    def _is_served(self, path: str, table: mounts.Table) -> bool:
        """Return whether the mount of `path` already exists as `table` describes it."""
        prefix = mounts.containing(table, path)
        if not prefix:
            return path.startswith(BUILT_IN)
        return prefix in self._table and mounts.kv_version(self._table[prefix]) == mounts.kv_version(table[prefix])

    def _must_write(self, change: Change) -> bool:
        return change.is_due or (self.resend and bool(change.entry.write_only))

    def _compare_objects(self, table: mounts.Table) -> list[Change]:
        """Compare every object that is not a mount with its entry. Those in mounts that do not exist yet count as missing."""
        entries = self._objects

        def compare_share(first: int) -> list[Change]:
            client = Client(self.client.url, self.client.settings) if first else self.client
            return [
                objects.compare(client, self.waiter, entry, table)
                if self._is_served(entry.path, table)
                else Change(entry, None, secret=objects.is_secret(entry, table))
                for entry in entries[first::count]
            ]

        count = min(CONNECTIONS, len(entries) // CONNECTIONS + 1)
        found = {change.entry.path: change for share in for_each(range(count), compare_share) for change in share}
        return [found[entry.path] for entry in entries]

    def _pruned(self, table: mounts.Table) -> list[Change]:
        """Return the deletions of undeclared objects."""
        paths: list[str] = []
        for directory in self.prune:
            if not mounts.containing(table, directory) and not directory.startswith(BUILT_IN):
                raise RaftError(f"{directory} cannot be pruned, because no mount serves it; check its spelling")
            if self._is_served(directory, table):
                paths += pruning.undeclared(self.client, self.waiter, directory, self.entries, table)
            elif mounts.containing(table, directory) in self._table:
                raise RaftError(f"{directory} cannot be pruned in the run that upgrades its mount; upgrade first, and then prune")
        own = pruning.own_policies(self.client) if POLICIES in self.prune else set()
        self.warnings += [f"{path} is not pruned, because the token of this run has that policy" for path in paths if path in own]
        return [Change(Entry(path, present=False), {}) for path in dict.fromkeys(paths) if path not in own]

    def _send(self, change: Change) -> None:
        entry = change.entry
        if entry.present:
            self.warnings += [f"{entry.path}: {text}" for text in objects.write(self.client, self.waiter, entry, self._table)]
        else:
            objects.request(self.waiter, lambda: self.client.delete(escaped(entry.path)))
        self.done.append(change)

    def _verify(self) -> None:
        """Read everything again. Raise RaftError if an object still differs, since it would otherwise change on every run."""
        changes = [*(mounts.compare(entry, self._table) for entry in self._mounts), *self._compare_objects(self._table)]
        faults = [fault for change in changes if change.entry.present and change.is_due for fault in mismatches(change)]
        if faults:
            listed = " ".join(fault if fault.endswith("?") else f"{fault}." for fault in faults)
            raise RaftError(f"the server accepted the configuration, but did not store it as written. {listed}")


def mismatches(change: Change) -> list[str]:
    """Explain each field that differs although it was just written."""
    path, actual = change.entry.path, change.actual
    if actual is None:
        return [f"{path} does not exist after it was written, so it may be an action and not an object"]
    found = []
    for name in change.fields:
        if change.secret:
            found.append(f"{path}: {name} differs, so another entry or client may write it too")
        elif name in actual:
            found.append(f"{path}: {name} is {json.dumps(actual[name])[:SHOWN_CHARACTERS]} on the server; write it that way")
        else:
            hint = suggestion(name, actual) or "; check its spelling, or move it to write_only if the server never returns it"
            found.append(f"{path} has no field {name}{hint}")
    return found
