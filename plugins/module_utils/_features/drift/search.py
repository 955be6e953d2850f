# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The search for what a cluster has beyond its configuration. It changes nothing, and reads no secret."""

from __future__ import annotations

import contextlib
import dataclasses
import http
import typing as t

from ..._base.errors import RaftError
from ..._base.mount_types import type_of
from ..._base.products import OPENBAO
from ..._cluster import namespaces
from ..._cluster.contents.reader import Reader
from ..._cluster.contents.source import POLICIES, Unreadable, policy_names
from ..._cluster.lists import IncompleteList
from ..._http.client import Client
from ..configure import identity, mounts, objects, permissions, pruning, undeclared
from ..configure.entries import Entry, Fields
from ..configure.ignored import Ignored
from ..configure.namespaces import Namespace
from ..configure.path_help import PathHelp
from ..configure.run import Run
from ..export_config.contents import Contents, Declarations
from ..migrate.tables import Listing
from ..snapshot import token_role
from . import fields, originals, watched
from .item import ALTERED, NO_ENTRY, UNREADABLE, Drift, shown

PrintedPolicies = t.Callable[[], t.Mapping[str, str]]
# The headers that Vault always audits.
VAULTS_HEADERS = tuple(objects.HEADERS + name for name in ("correlation-id", "user-agent", "x-correlation-id"))
ADVICE = "holdfast_config_show_policies prints the rules, and holdfast_config_drift_ignore leaves a path out"


def find(job: Namespace, ignored: Ignored, printed_policies: PrintedPolicies) -> list[Drift]:
    """Return the drift of all namespaces. `printed_policies` returns their texts by name."""
    runs = job.runs()
    declared = {prefix + entry.path: entry for prefix, run in runs.items() for entry in run.entries}
    root = Client(runs[""].client.url, runs[""].client.settings)

    def is_left_out(namespace: str) -> bool:
        entry = declared.get(namespaces.endpoint(namespace))
        is_delegated = namespace not in runs and ignored.has(namespaces.endpoint(namespace))
        return is_delegated or ignored.has(namespace) or bool(entry and not entry.present)

    declarations = Declarations()
    with Reader(root) as reader:
        tree, items = _find_namespaces(reader, is_left_out)
        items += _in_namespace(reader, "", runs[""], ignored, declarations, printed_policies)
    unnamed = [path for path in tree.paths if namespaces.endpoint(path) not in declared]
    items += [Drift(namespaces.endpoint(path), NO_ENTRY) for path in unnamed]
    for namespace in sorted({*tree.serving, *runs} - {""}):
        if not is_left_out(namespace):
            with Reader(root.below(namespace)) as reader:
                items += _in_namespace(reader, namespace, runs.get(namespace), ignored, declarations, printed_policies)
    # The report already names the whole of a namespace that has no entry, and no printed policy reaches into it.
    unknown = tuple(path for path in unnamed if path not in runs)
    items = [item for item in items if item.kind != UNREADABLE or not f"{item.path}/".startswith(unknown)]
    return [item for item in items if not ignored.has(item.path)]


def _find_namespaces(reader: Reader, skips: t.Callable[[str], bool]) -> tuple[namespaces.Tree, list[Drift]]:
    """Return the namespaces, and an item for each place that may hide others."""
    items = []

    def keys(folder: str) -> list[str]:
        try:
            return reader.keys(folder)
        except IncompleteList as exc:
            items.append(Drift(folder.rstrip("/"), UNREADABLE, note=str(exc)))
            return []

    tree = namespaces.walk(keys, skips) if reader.product == OPENBAO.name.lower() else namespaces.Tree()
    for namespace in tree.denied:
        folder = namespace + namespaces.FOLDER
        items.append(Drift(folder.rstrip("/"), UNREADABLE, note=f"this token may not list {folder}; {ADVICE}"))
    items += [Drift(path.rstrip("/"), UNREADABLE, note="the namespace is sealed or locked") for path in tree.sealed]
    return tree, items


def _in_namespace(
    reader: Reader,
    namespace: str,
    run: Run | None,
    ignored: Ignored,
    declarations: Declarations,
    printed_policies: PrintedPolicies,
) -> list[Drift]:
    """Return the drift of one namespace, with whole paths. `run` is None if the namespace has no entries."""
    if not mounts.sees_all(reader.leader):
        needed = f"read on {namespace}sys/mounts and {namespace}sys/auth"
        if run:
            raise RaftError(f"this token cannot see all mounts, to find drift; give it {needed}")
        return [Drift(namespace.rstrip("/"), UNREADABLE, note=f"this token lacks {needed}; {ADVICE}")]
    entries = run.entries if run else []
    if run:
        table, comparisons = run.current_state()
        items = fields.of_mounts(run.client, entries, table) + fields.of_objects(run.client, comparisons, table)
    else:
        table = mounts.read_table(reader.leader)
        items = fields.of_mounts(reader.leader, entries, table)
    items += Search(reader, entries, table, ignored.within(namespace), declarations).take(printed_policies)
    return [dataclasses.replace(item, path=namespace + item.path) for item in items]


class Search:
    """One search for the objects without an entry, in the namespace that has the mounts of `table`."""

    def __init__(
        self,
        reader: Reader,
        entries: t.Sequence[Entry],
        table: mounts.Table,
        ignored: Ignored,
        declarations: Declarations,
    ) -> None:
        self._reader = reader
        self._contents = Contents(reader, declarations)
        self._entries = {entry.path: entry for entry in entries}
        self._table = table
        self._ignored = ignored
        self._is_root = not reader.leader.settings.namespace
        self._items: list[Drift] = []

    def take(self, printed_policies: PrintedPolicies) -> list[Drift]:
        """Return the objects, and the places that the token may not read."""
        with self._checking("sys/policies"):  # This counts even if the policies themselves are ignored.
            self._reader.lists.require_policies(POLICIES)
        if not self._ignored.has(POLICIES):
            with self._checking(POLICIES):
                self._policies(printed_policies)
        for prefix, mount in sorted(watched.with_root_types(self._table).items()):
            self._mount(prefix, mount)
        for kind in watched.principal_kinds(self._ignored):
            with self._checking(f"identity/{kind}"):
                self._principals(kind)
        for path in watched.system_paths(self._ignored, self._is_root):
            with self._checking(path):
                self._system_setting(path)
        return self._items

    @contextlib.contextmanager
    def _checking(self, path: str) -> t.Iterator[None]:
        """Report it if the block cannot read all of `path`, and go on."""
        try:
            yield
        except IncompleteList as exc:
            self._add_unreadable(path, str(exc))
        except Unreadable as exc:
            is_denied = exc.status == http.HTTPStatus.FORBIDDEN
            verb = "list" if exc.path.endswith("/") else "read"
            self._add_unreadable(path, f"this token may not {verb} {exc.path}; {ADVICE}" if is_denied else str(exc))

    def _add_unreadable(self, path: str, reason: str) -> None:
        mount_path = mounts.path_of(mounts.containing(self._table, path))
        is_own_mount = path.startswith(tuple(watched.OWN_MOUNTS))
        # Otherwise the report already names the whole mount.
        if is_own_mount or mount_path in self._entries or self._ignored.has(mount_path):
            self._items.append(Drift(path.rstrip("/"), UNREADABLE, note=reason))

    def _undeclared(self, paths: t.Sequence[str]) -> list[str]:
        """Return those of a folder's paths that no entry names.

        An entry that is not listed in its own spelling names another one, because many servers ignore the case.
        """
        other_spellings = {path.lower() for path in self._entries.keys() - set(paths)}
        unnamed = [path for path in paths if path not in self._entries and path.lower() not in other_spellings]
        return [path for path in unnamed if not self._ignored.has(path)]

    def _policies(self, printed_policies: PrintedPolicies) -> None:
        known = {**originals.built_in(), **(originals.shipped() if self._is_root else {})}
        for path in self._undeclared([POLICIES + name for name in policy_names(self._reader)]):
            name = path[len(POLICIES) :]
            original = known.get(name)
            if self._is_root and name in permissions.PRINTED:
                with contextlib.suppress(RaftError):  # For some entries, no policy can be printed.
                    original = originals.printed(printed_policies()[name])
            if original is None:
                self._items.append(Drift(path, NO_ENTRY))
                continue
            with self._checking(path):
                if rules := original.differences(self._reader.get(path)["policy"], self._table):
                    self._items.append(Drift(path, ALTERED, {"rules": rules}, original.remedy))

    def _mount(self, prefix: str, mount: Fields) -> None:
        entry = self._entries.get(mounts.path_of(prefix))
        routes = watched.routes(prefix, mount, self._ignored, self._is_root)
        if not routes or (entry and not entry.present):
            return
        with self._checking(prefix):
            for listing in self._contents.listings(prefix, mount):
                if listing.entry not in routes:
                    continue
                with self._checking(prefix + listing.entry.format("")):
                    for path in self._undeclared(self._contents.paths(prefix, listing)):
                        self._object(type_of(prefix, mount), listing, path)

    def _object(self, family: str, listing: Listing, path: str) -> None:
        if path == token_role.PATH and self._is_root:
            if names := token_role.differences(self._contents.read(listing, path)):
                self._items.append(Drift(path, ALTERED, {"fields": names}, originals.SHIPPED_REMEDY))
        elif not listing.folder:
            self._setting(family, listing, path)
        elif path not in pruning.BUILT_IN:
            self._items.append(Drift(path, NO_ENTRY))

    def _setting(self, family: str, listing: Listing, path: str) -> None:
        actual = self._contents.read(listing, path)
        if not actual:
            return
        route = f"{family}/{listing.entry}"
        preset = fields.PRESET.get(route, {})
        own_values = undeclared.of(actual, {}, PathHelp())
        changed = {}
        for name, value in self._contents.written_fields(family, listing, path, actual).items():
            if name in own_values and value not in preset.get(name, ()):
                changed[name] = value
        if changed:
            self._items.append(Drift(path, NO_ENTRY, shown(changed, route)))

    def _principals(self, kind: str) -> None:
        by_path = {}
        for key, principal in self._contents.principals(kind).items():
            if f"identity/{kind}/id/{key}" not in self._entries:
                by_path[f"identity/{kind}/name/{principal['name']}"] = principal
        for path in self._undeclared(list(by_path)):
            principal = by_path[path]
            if kind == "entity" and not principal.get("policies"):
                continue
            # The name of an alias may be the role ID of an AppRole.
            aliases = sorted(map(identity.mount_of, identity.stored_aliases(principal)))
            access = {"policies": principal.get("policies"), identity.ALIASES: aliases}
            self._items.append(Drift(path, NO_ENTRY, {name: value for name, value in access.items() if value}))

    def _system_setting(self, path: str) -> None:
        if path == watched.HEADERS:
            headers = self._contents.audited_headers()
            for header_path in self._undeclared(list(headers)):
                if header_path not in VAULTS_HEADERS or headers[header_path].get("hmac"):
                    self._items.append(Drift(header_path, NO_ENTRY, headers[header_path]))
        elif path not in self._entries and (changed := self._contents.system_setting(path)):
            self._items.append(Drift(path, NO_ENTRY, changed))
