# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The recovery of items from snapshots: their places in the running cluster, the comparison, and the writes."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _kv
from ansible_collections.holdfast.raft.plugins.module_utils._api import capabilities
from ansible_collections.holdfast.raft.plugins.module_utils._config.mounts import read_table, sees_all
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._items.extract import SavedItem
from ansible_collections.holdfast.raft.plugins.module_utils._items.live import LiveCluster
from ansible_collections.holdfast.raft.plugins.module_utils._items.names import Wanted, mount_of
from ansible_collections.holdfast.raft.plugins.module_utils._items.objects import (
    Conflict,
    Mount,
    PlainSecret,
    Policy,
    Recoverable,
    VersionedSecret,
)


class Recovery:
    """One run. `objects` has the objects of each item. `progress` is called often, with the current activity."""

    def __init__(self, live: LiveCluster, wanted: Wanted, overwrite: bool, progress: t.Callable[[str], None]) -> None:
        self._live = live
        self._wanted = wanted
        self._overwrite = overwrite
        self._progress = progress
        self.objects: dict[str, list[Recoverable]] = {}

    @property
    def due(self) -> list[Recoverable]:
        due = []
        for objects in self.objects.values():
            due += [recoverable for recoverable in objects if recoverable.is_due(self._overwrite)]
        return due

    def compare(self, saved_items: t.Mapping[str, SavedItem], unfinished: t.Collection[str] = ()) -> None:
        """Compare the items with the cluster.

        Of two that overlap, the first counts. Raise RaftError if one has no place there.

        `unfinished` names the objects that an interrupted run was about to create.
        """
        table = read_table(self._live.leader)
        placed: dict[str, Recoverable] = {}
        for item, contents in saved_items.items():
            objects = []
            for recoverable in self._place(item, contents, table, unfinished):
                if recoverable.name not in placed:
                    placed[recoverable.name] = recoverable
                    objects.append(recoverable)
            self.objects[item] = objects

        absent_mounts = tuple(name for name in placed if isinstance(placed[name], Mount) and name not in table)
        if absent_mounts and not sees_all(self._live.leader):
            # The mount may only be hidden from this token. Reading its secrets then raises Forbidden.
            absent_mounts = ()

        def compare_object(recoverable: Recoverable) -> None:
            recoverable.compare(self._live, resumes=recoverable.name in unfinished)

        present = [placed[name] for name in placed if not name.startswith(absent_mounts)]
        self._each("Comparing", present, compare_object)

    def _place(
        self, item: str, contents: SavedItem, table: t.Mapping[str, t.Any], unfinished: t.Collection[str]
    ) -> t.Iterator[Recoverable]:
        for name, policy in contents.get("policies", {}).items():
            yield Policy(self._wanted.target(item, name), policy)
        if "mount" not in contents:
            return
        saved = contents["mount"]
        target = self._wanted.targets[item]
        is_whole_mount = item == saved["path"]
        mount = mount_of(table, target)
        if not mount:
            mount = target if is_whole_mount else mount_of([saved["path"]], target)
        if not mount:
            raise RaftError(
                f"holdfast_items_to is in no mount that this token can use. Enable a KV mount for {target}, or correct "
                "the path"
            )
        for path in table:
            if path.startswith(mount) and path != mount:
                raise RaftError(
                    f"{mount} cannot be mounted, because {path} is a mount now. Name another path in holdfast_items_to"
                )
        entry = table.get(mount, saved["entry"])
        if entry["type"] not in _kv.ENGINES:
            raise RaftError(
                f"{mount} is a {entry['type']} mount in the running cluster. Name a KV mount in holdfast_items_to"
            )
        if mount not in table or mount in unfinished or (is_whole_mount and target == mount):
            yield Mount(mount, saved, table.get(mount))
        for name, secret in sorted(contents["secrets"].items()):
            if _kv.version(entry) == 2:
                yield VersionedSecret(self._wanted.target(item, name), mount, secret)
            elif secret["versions"]:
                yield PlainSecret(self._wanted.target(item, name), secret)

    def check_permissions(self) -> None:
        """Raise Forbidden if the token may not make all of the writes."""
        self._progress("Checking the token's permissions")
        needs = {}
        for recoverable in self.due:
            needs.update(recoverable.needs(self._overwrite))
        capabilities.check(self._live.leader, needs)

    def write(self) -> None:
        """Write the objects that are due. Policies come last, because one of them may be the token's own."""
        for kinds in (Mount, (PlainSecret, VersionedSecret), Policy):
            objects = [recoverable for recoverable in self.due if isinstance(recoverable, kinds)]
            self._each("Writing", objects, self._write)

    def _write(self, recoverable: Recoverable) -> None:
        try:
            recoverable.write(self._live, self._overwrite)
            recoverable.is_written = True
        except Conflict:
            recoverable.has_conflict = True

    def _each(self, activity: str, objects: t.Sequence[Recoverable], work: t.Callable[[Recoverable], None]) -> None:
        self._live.each(objects, work, lambda number: self._progress(f"{activity}: {number} of {len(objects)}"))
