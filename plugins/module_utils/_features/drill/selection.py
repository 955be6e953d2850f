# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for which stored snapshot a drill takes, and for when that is not the backup that the operator needs.

No I/O.
"""

from __future__ import annotations

import typing as t

from ..._base import times
from ..._base.errors import RaftError, Refused
from ..._cluster.backup import choice, history, names
from ..._cluster.backup.elsewhere import Elsewhere
from ..._cluster.backup.names import SnapshotName
from ..._cluster.backup.record import OVERDUE_INTERVALS
from .report import duration

VARIABLE = "holdfast_drill_from"


class Selection(t.NamedTuple):
    """A snapshot and its size.

    `others` has the size of the newest snapshot of each other cluster with this name, by file name.
    """

    name: SnapshotName
    size: int
    others: t.Mapping[str, int]
    may_be_old: bool = False  # The operator asked for this very file, or for a time.
    older: t.Sequence[str] = ()  # Unless it was named, the snapshots that led to it, newest first.
    history_warnings: t.Sequence[str] = ()

    @classmethod
    def of(
        cls,
        files: t.Mapping[str, int],
        place: str,
        cluster: str,
        wanted: str,
        running: str,
        now: float,
        before: int = 0,
        lineage: history.Lineage | None = None,
        elsewhere: Elsewhere | None = None,
    ) -> Selection:
        """Choose among `files`, which maps names to sizes, and those `elsewhere`.

        Unless `wanted` says otherwise, take the running cluster's newest.

        With `before`, take the newest from before that Unix time. Raise RaftError if there is no such snapshot, or
        several clusters come into question.
        """
        elsewhere = elsewhere or Elsewhere()
        own_files, files = files, elsewhere.with_files(files)
        is_latest = not wanted or choice.asks_for_newest(wanted)
        stored = names.complete(files, cluster, now)
        try:
            request = (running or choice.LATEST) if is_latest else wanted
            elsewhere.check_any_was_found(files)
            name = choice.choose(files, cluster, request, now, running, lineage=lineage, up_to=wanted)
            elsewhere.check_newest(name, files, now, request, up_to=wanted)
        except Refused as exc:
            advice = f"Name a time, a cluster ID or a file in {VARIABLE}" if stored else "Store a snapshot first"
            raise RaftError(f"in {place}, {exc}. {advice}") from None
        is_named = wanted == name.file
        files_by_then = choice.until(files, wanted)
        stored = [snapshot for snapshot in stored if snapshot.file in files_by_then]
        passed_over = {}
        if not choice.names_history(wanted):
            passed_over = choice.passed_over(files_by_then, name, now, running, lineage)
        warnings = [f"{note}. To use the other, add -e {VARIABLE}={file}" for file, note in passed_over.items()]
        records = [*files, *names.ancestor_records(cluster, running, lineage or ())]
        newest_first = [] if is_named else history.past(stored, name, records)[::-1]
        if before and newest_first:
            oldest = newest_first[-1]
            if oldest.time >= before:
                raise RaftError(f"{place} has no snapshot from before that time. The oldest is {oldest.file}")
            name = next(snapshot for snapshot in newest_first if snapshot.time < before)
        try:
            elsewhere.check_is_here(name, own_files)
        except Refused as exc:
            raise RaftError(f"in {place}, {exc}. Name it in {VARIABLE}, and leave out holdfast_drill_host") from None
        older = [snapshot.file for snapshot in newest_first if snapshot.time < name.time]
        newest_of_others = {}
        if is_latest:
            for snapshot in stored:
                if snapshot.cluster_id != name.cluster_id and not snapshot.is_replaced(files):
                    newest_of_others[snapshot.cluster_id] = snapshot.file
        other_sizes = {file: files[file] for file in newest_of_others.values()}
        return cls(name, files[name.file], other_sizes, is_named or times.is_meant(wanted), older, warnings)

    @property
    def warnings(self) -> list[str]:
        lines = [f"{file} is from another cluster with the same name, and was not tried" for file in self.others]
        return [*lines, *self.history_warnings]

    def check_not_empty(self, secrets: int | None) -> None:
        """Raise RaftError if the snapshot seems to be of a new cluster that still lacks the lost one's data.

        `secrets` is the number of its KV secrets, if that is known.
        """
        size_limit = self.size if secrets == 0 else 2 * self.size
        for file, size in self.others.items():
            if size > size_limit:
                raise RaftError(
                    f"{self.name.file} seems to be from a new, empty cluster, because {file} of another cluster "
                    "with this name has more data. Restore that one. If the running cluster is the right one, set "
                    f"{VARIABLE} to {self.name.cluster_id}"
                )

    def check_schedule(self, every: int, begun: int | None, now: float) -> None:
        """Raise RaftError if a scheduled snapshot is overdue, or has older data than its name says.

        `every` is the schedule's interval. `begun` is the time in the job's record inside the snapshot, if that could
        be read.
        """
        if not self.may_be_old and now - self.name.time > OVERDUE_INTERVALS * every:
            raise RaftError(
                f"the newest snapshot is overdue: it is {duration(int(now) - self.name.time)} old, and one is due "
                f"every {duration(every)}. Run the playbook status for the cause"
            )
        if begun not in (None, self.name.time):
            raise RaftError(
                f"{self.name.file} lacks the record that the job writes just before a snapshot, so its data may be "
                "older than its name says. Either the file was renamed, or the cluster refused writes at that time. "
                "Run the playbook status"
            )
