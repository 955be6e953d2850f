# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Application of a configuration whose paths may begin with a namespace, such as team/sys/mounts/kv."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ..._base import kv
from ..._base.errors import Forbidden, NotFound, RaftError
from ..._base.waiter import Waiter
from ..._http.client import Client
from . import entries, mounts, permissions, pruning, write_only
from .change import Change
from .client import ConfigClient
from .entries import Configuration, Entry
from .run import Run

NAMESPACES = "sys/namespaces/"


class Namespace:
    """The part of a configuration that lies in one namespace, or in the root, with all namespaces below it.

    Call `plan`, the two checks, and then `write` and `delete` unless in check mode. All results have the paths of the
    whole configuration.
    """

    def __init__(self, client: Client, waiter: Waiter, wanted: Configuration) -> None:
        self._leader = client
        self._waiter = waiter
        self._wanted = wanted
        self._warnings: list[str] = []
        self._run: Run | None = None
        self._changes: list[Change] = []
        self._children: dict[str, Namespace] = {}

    @property
    def warnings(self) -> list[str]:
        """Return the warnings so far."""
        warnings = list(self._warnings)
        for name, child in self._children.items():
            warnings += [f"in the namespace {name}: {text}" for text in child.warnings]
        return list(dict.fromkeys(warnings))

    @property
    def done(self) -> list[Change]:
        """Return the changes that were made, also after an error."""
        changes = list(self._run.done) if self._run else []
        for name, child in self._children.items():
            changes += [_below(name, change) for change in child.done]
        return changes

    def runs(self) -> dict[str, Run]:
        """Return the run of each namespace that exists, by the prefix of its paths."""
        runs = {"": self._run} if self._run else {}
        for name, child in self._children.items():
            runs.update({f"{name}/{prefix}": run for prefix, run in child.runs().items()})
        return runs

    def paths(self, of_run: t.Callable[[Run], t.Iterable[str]]) -> list[str]:
        """Return the paths that a function gives for the run of each namespace."""
        return [prefix + path for prefix, run in self.runs().items() for path in of_run(run)]

    def plan(self) -> list[Change]:
        """Return the changes that are due. Raise RaftError if one of them cannot be made."""
        changes = self._plan()
        write_only.check_recorded(self.paths(lambda run: run.unrecorded))
        return changes

    def _plan(self) -> list[Change]:
        secrets = {entry.path: entry.secrets for entry in self._wanted.entries}
        client = ConfigClient(self._leader.url, self._leader.settings, self._warnings, secrets)
        table = mounts.read_table(client)
        existing, declared = self._namespaces(client, table)
        own, parts = _split(self._wanted, existing | set(declared))
        self._run = Run(client, self._waiter, own, table)
        self._changes = self._run.plan()
        changes = list(self._changes)
        for name, part in parts.items():
            if not declared.get(name, True):
                if any(entry.present for entry in part.entries):
                    raise RaftError(
                        f"{NAMESPACES}{name} is absent, but other entries are in that namespace; remove them"
                    )
                continue
            child = Namespace(client.below(name), self._waiter, part)
            self._children[name] = child
            with _naming(name):
                child_changes = child._plan() if name in existing else _all_new(part)
            changes += [_below(name, change) for change in child_changes]
        return changes

    def check_confirmed(self) -> None:
        """Raise Refused if the plan would delete the data of a mount or a namespace without consent."""
        if self._run:
            self._run.check_confirmed(self._changes)
        for name, child in self._children.items():
            with _naming(name):
                child.check_confirmed()

    def check_permissions(self, is_real_run: bool = True) -> None:
        """Raise Forbidden if the token may not make a planned change, or may not compare secrets in a real run."""
        if self._run:
            self._run.check_permissions(self._changes)
            if is_real_run:
                self._run.check_compared()
        for name, child in self._children.items():
            with _naming(name):
                child.check_permissions(is_real_run)

    def needs(self, of_mounts: permissions.OfMounts, prefix: str = "") -> list[permissions.Need]:
        """Return all permissions that the configuration can need, and those that `of_mounts` gives."""
        if self._run:
            own, table = self._run.wanted, self._run.future_table
            children = self._children
        else:  # The namespace does not exist yet.
            own, parts = _split(self._wanted, _declared_namespaces(self._wanted))
            table = mounts.after({}, own.entries)
            children = {name: Namespace(self._leader, self._waiter, part) for name, part in parts.items()}
        own_needs = [*permissions.of(own, table), *of_mounts(prefix, table)]
        for name, child in children.items():
            own_needs.append(permissions.Need(NAMESPACES + name, ["read"], permissions.READING_POLICY))
            for need in child.needs(of_mounts, f"{prefix}{name}/"):
                own_needs.append(need._replace(path=f"{name}/{need.path}"))
        for name, is_present in _declared_namespaces(own).items():
            if is_present and name not in children:  # Only the drift report looks into one without entries.
                needs = of_mounts(f"{prefix}{name}/", {})
                own_needs += [need._replace(path=f"{name}/{need.path}") for need in needs]
        return own_needs

    def write(self) -> None:
        """Write and verify all entries that are due."""
        self._planned().write(self._changes)
        for name, child in self._children.items():
            with _naming(name):
                child.write()

    def delete(self) -> None:
        """Delete the objects that are absent or pruned."""
        for name, child in self._children.items():
            with _naming(name):
                child.delete()
        self._planned().delete(self._changes)

    def _planned(self) -> Run:
        """Return the run. Plan it first if the namespace did not exist at the time of the plan."""
        if self._run is None:
            self.plan()
            self.check_confirmed()
            self.check_permissions()
        return t.cast(Run, self._run)

    def _namespaces(self, client: Client, table: mounts.Table) -> tuple[set[str], dict[str, bool]]:
        """Return the existing namespaces, if a path may be in one, and whether each declared one is present."""
        wanted = self._wanted
        declared = _declared_namespaces(wanted)
        declared_mounts = [mounts.prefix_of(entry) for entry in wanted.entries if entry.is_mount]
        served = ("sys/", "auth/", *table, *declared_mounts)
        paths = [entry.path for entry in wanted.entries]
        paths += wanted.prune
        candidates = {path.partition("/")[0] for path in paths if not f"{path}/".startswith(served)}
        existing = set()
        for name in candidates:
            with contextlib.suppress(Forbidden, NotFound):
                if client.get(kv.quoted(NAMESPACES + name), ok=(200, 204)).body:
                    existing.add(name)
        return existing, declared


def _declared_namespaces(wanted: Configuration) -> dict[str, bool]:
    """Return whether each namespace that has an entry is present."""
    declared = {}
    for entry in wanted.entries:
        if entry.path.startswith(NAMESPACES):
            declared[entry.path.removeprefix(NAMESPACES)] = entry.present
    return declared


def _split(wanted: Configuration, names: t.Collection[str]) -> tuple[Configuration, dict[str, Configuration]]:
    """Return the part of a configuration outside these namespaces, and the part in each one that has any."""

    def within(name: str, path: str) -> str:
        """Return a path relative to the namespace `name`, which is "" for none. Return "" if the path is elsewhere."""
        first, _slash, rest = path.partition("/")
        if first in names and rest:
            return rest if first == name else ""
        return "" if name else path

    def all_within(name: str, paths: t.Iterable[str]) -> list[str]:
        relative_paths = [within(name, path) for path in paths]
        return [path for path in relative_paths if path]

    def part_in(name: str) -> Configuration:
        own_entries = []
        for entry in wanted.entries:
            path = within(name, entry.path)
            if path:
                own_entries.append(dataclasses.replace(entry, path=path))
        prune = all_within(name, wanted.prune)
        if name:  # Only now are the mounts and policies among them recognised.
            with _naming(name):
                own_entries = entries.parse([{**entry.as_dict(), "path": _whole(entry.path)} for entry in own_entries])
                prune = pruning.parse([_whole(path) for path in prune])
        resend = [entries.api_path(_whole(path) if name else path) for path in all_within(name, wanted.resend)]
        return dataclasses.replace(wanted, entries=own_entries, prune=prune, resend=resend)

    parts = {}
    for name in sorted(names):
        part = part_in(name)
        if part.entries or part.prune:
            parts[name] = part
    return part_in(""), parts


def _whole(path: str) -> str:
    """Return a path as in a URL, so that parsing it again keeps the name of a mount called v1."""
    return f"v1/{path}"


def _all_new(wanted: Configuration) -> list[Change]:
    """Return the changes in a namespace that does not exist yet. Without its mounts, any object may be a secret."""
    present = [entry for entry in wanted.entries if entry.present]
    write_only.check_place(present, mounts.after({}, present))
    changes = [mounts.compare(entry, {}) for entry in present if entry.is_mount]
    for entry in present:
        if not entry.is_mount:
            may_be_secret = not entry.path.startswith(("sys/", "auth/"))
            changes.append(Change(entry, None, secret=may_be_secret))
    return changes


def _below(name: str, change: Change) -> Change:
    entry: Entry = dataclasses.replace(change.entry, path=f"{name}/{change.entry.path}")
    return dataclasses.replace(change, entry=entry)


@contextlib.contextmanager
def _naming(name: str) -> t.Iterator[None]:
    try:
        yield
    except RaftError as exc:
        exc.args = (f"in the namespace {name}: {exc}",)
        raise
