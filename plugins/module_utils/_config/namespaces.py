# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Application of a configuration whose paths may begin with a namespace, such as team/sys/mounts/kv."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._config import entries, mounts, pruning
from ansible_collections.holdfast.raft.plugins.module_utils._config.change import Change
from ansible_collections.holdfast.raft.plugins.module_utils._config.client import ConfigClient
from ansible_collections.holdfast.raft.plugins.module_utils._config.entries import Configuration, Entry
from ansible_collections.holdfast.raft.plugins.module_utils._config.run import Run
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Forbidden, NotFound, RaftError

NAMESPACES = "sys/namespaces/"


class Namespace:
    """The part of a configuration that lies in one namespace, or in the root, with all namespaces below it.

    Call `plan`, and then `write` and `delete` unless in check mode. Changes and warnings have the paths of the whole
    configuration.
    """

    def __init__(self, client: Client, waiter: Waiter, wanted: Configuration) -> None:
        self._leader, self._waiter, self._wanted = client, waiter, wanted
        self._warnings: list[str] = []
        self._run: Run | None = None
        self._changes: list[Change] = []
        self._children: dict[str, Namespace] = {}

    @property
    def warnings(self) -> list[str]:
        """Return the warnings so far."""
        below = [
            f"in the namespace {name}: {text}" for name, child in self._children.items() for text in child.warnings
        ]
        return list(dict.fromkeys([*self._warnings, *below]))

    @property
    def done(self) -> list[Change]:
        """Return the changes that were made, also after an error."""
        own = self._run.done if self._run else []
        return [*own, *(_below(name, change) for name, child in self._children.items() for change in child.done)]

    def plan(self) -> list[Change]:
        """Return the changes that are due. Raise RaftError if one of them cannot be made."""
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
            full = f"{(client.settings.namespace or '').strip('/')}/{name}".lstrip("/")
            child = self._children[name] = Namespace(
                Client(client.url, dataclasses.replace(client.settings, namespace=full)), self._waiter, part
            )
            with _naming(name):
                changes += [_below(name, change) for change in (child.plan() if name in existing else _all_new(part))]
        return changes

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
        return t.cast(Run, self._run)

    def _namespaces(self, client: Client, table: mounts.Table) -> tuple[set[str], dict[str, bool]]:
        """Return the existing namespaces, if a path may be in one, and whether each declared one is present."""
        wanted = self._wanted
        declared = {
            entry.path.removeprefix(NAMESPACES): entry.present
            for entry in wanted.entries
            if entry.path.startswith(NAMESPACES)
        }
        served = ("sys/", "auth/", *table, *(mounts.prefix_of(entry) for entry in wanted.entries if entry.is_mount))
        existing = set()
        for name in {
            path.partition("/")[0]
            for path in (*(entry.path for entry in wanted.entries), *wanted.prune)
            if not f"{path}/".startswith(served)
        }:
            with contextlib.suppress(Forbidden, NotFound):
                if client.get(_kv.quoted(NAMESPACES + name), ok=(200, 204)).body:
                    existing.add(name)
        return existing, declared


def _split(wanted: Configuration, names: t.Collection[str]) -> tuple[Configuration, dict[str, Configuration]]:
    """Return the part of a configuration outside these namespaces, and the part in each one that has any."""

    def within(name: str, path: str) -> str:
        """Return a path relative to the namespace `name`, which is "" for none. Return "" if the path is elsewhere."""
        first, _slash, rest = path.partition("/")
        return (rest if first == name else "") if first in names and rest else ("" if name else path)

    def part(name: str) -> Configuration:
        found = [
            dataclasses.replace(entry, path=path) for entry in wanted.entries if (path := within(name, entry.path))
        ]
        prune, resend = (
            [path for given in paths if (path := within(name, given))] for paths in (wanted.prune, wanted.resend)
        )
        if name:  # Only now are the mounts and policies among them recognised.
            with _naming(name):
                found, prune = entries.parse([entry.as_given() for entry in found]), pruning.parse(prune)
        return dataclasses.replace(
            wanted, entries=found, prune=prune, resend=[entries.api_path(path) for path in resend]
        )

    parts = {name: part(name) for name in sorted(names)}
    return part(""), {name: found for name, found in parts.items() if found.entries or found.prune}


def _all_new(wanted: Configuration) -> list[Change]:
    """Return the changes in a namespace that does not exist yet. Without its mounts, any object may be a secret."""
    present = sorted((entry for entry in wanted.entries if entry.present), key=lambda entry: not entry.is_mount)
    return [
        mounts.compare(entry, {})
        if entry.is_mount
        else Change(entry, None, secret=not entry.path.startswith(("sys/", "auth/")))
        for entry in present
    ]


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
