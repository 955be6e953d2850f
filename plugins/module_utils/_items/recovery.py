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
from ansible_collections.holdfast.raft.plugins.module_utils._items.extract import Found
from ansible_collections.holdfast.raft.plugins.module_utils._items.live import Live
from ansible_collections.holdfast.raft.plugins.module_utils._items.names import Wanted, mount_of
from ansible_collections.holdfast.raft.plugins.module_utils._items.objects import (
    Conflict,
    Mount,
    Object,
    PlainSecret,
    Policy,
    VersionedSecret,
)


class Recovery:
    """One run. `objects` has the objects of each item. `progress` is called often, with the current activity."""

    def __init__(self, live: Live, wanted: Wanted, overwrite: bool, progress: t.Callable[[str], None]) -> None:
        self._live, self._wanted, self._overwrite, self._progress = live, wanted, overwrite, progress
        self.objects: dict[str, list[Object]] = {}

    @property
    def due(self) -> list[Object]:
        return [one for objects in self.objects.values() for one in objects if one.is_due(self._overwrite)]

    def compare(self, found: t.Mapping[str, Found], unfinished: t.Collection[str] = ()) -> None:
        """Compare the items with the cluster.

        Of two that overlap, the first counts. Raise RaftError if one has no place there.

        `unfinished` names the objects that an interrupted run was about to create.
        """
        table = read_table(self._live.leader)
        placed: dict[str, Object] = {}
        for item, contents in found.items():
            self.objects[item] = [
                one for one in self._place(item, contents, table, unfinished) if placed.setdefault(one.name, one) is one
            ]
        absent = tuple(one.name for one in placed.values() if isinstance(one, Mount) and one.name not in table)
        if absent and not sees_all(self._live.leader):
            absent = ()  # The mount may only be hidden from this token. Reading its secrets then raises Forbidden.
        present = [one for one in placed.values() if not one.name.startswith(absent)]
        self._each("Comparing", present, lambda one: one.compare(self._live, one.name in unfinished))

    def _place(
        self, item: str, found: Found, table: t.Mapping[str, t.Any], unfinished: t.Collection[str]
    ) -> t.Iterator[Object]:
        for name, policy in found.get("policies", {}).items():
            yield Policy(self._wanted.target(item, name), policy)
        if "mount" not in found:
            return
        saved, target = found["mount"], self._wanted.targets[item]
        mount = mount_of(table, target) or (target if item == saved["path"] else mount_of([saved["path"]], target))
        if not mount:
            raise RaftError(
                f"holdfast_items_to is in no mount that this token can use. Enable a KV mount for {target}, or correct "
                "the path"
            )
        if inner := next((path for path in table if path.startswith(mount) and path != mount), ""):
            raise RaftError(
                f"{mount} cannot be mounted, because {inner} is a mount now. Name another path in holdfast_items_to"
            )
        entry = table.get(mount, saved["entry"])
        if entry["type"] not in _kv.ENGINES:
            raise RaftError(
                f"{mount} is a {entry['type']} mount in the running cluster. Name a KV mount in holdfast_items_to"
            )
        if mount not in table or mount in unfinished or (item, target) == (saved["path"], mount):
            yield Mount(mount, saved, table.get(mount))
        for name, secret in sorted(found["secrets"].items()):
            if _kv.version(entry) == 2:
                yield VersionedSecret(self._wanted.target(item, name), mount, secret)
            elif secret["versions"]:
                yield PlainSecret(self._wanted.target(item, name), secret)

    def check_permissions(self) -> None:
        """Raise Forbidden if the token may not make all of the writes."""
        self._progress("Checking the token's permissions")
        capabilities.check(
            self._live.leader, {path: needed for one in self.due for path, needed in one.needs(self._overwrite).items()}
        )

    def write(self) -> None:
        """Write the objects that are due. Policies come last, because one of them may be the token's own."""
        for kinds in (Mount, (PlainSecret, VersionedSecret), Policy):
            self._each("Writing", [one for one in self.due if isinstance(one, kinds)], self._write)

    def _write(self, one: Object) -> None:
        try:
            one.write(self._live, self._overwrite)
            one.is_written = True
        except Conflict:
            one.has_conflict = True

    def _each(self, activity: str, objects: t.Sequence[Object], work: t.Callable[[Object], None]) -> None:
        self._live.each(objects, work, lambda number: self._progress(f"{activity}: {number} of {len(objects)}"))
