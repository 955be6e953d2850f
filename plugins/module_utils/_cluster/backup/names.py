# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The names of snapshot files, and of the records beside them.

A name holds the cluster's name and ID and the time: `production-1a2b3c4d-20260101T020000Z.snap`. After a quorum
recovery or a rebuild, the ID of the history follows that of the cluster.
"""

from __future__ import annotations

import dataclasses
import datetime
import functools
import re
import time
import typing as t

CHECKSUM = ".sha256"  # The ending of the file that is stored last. It marks a snapshot as complete.
TIME_FORMAT = "%Y%m%dT%H%M%SZ"
ID_LENGTH = 8
CLOCK_TOLERANCE_S = 300  # The clock of the host that named a snapshot may be this far ahead.
HISTORY = re.compile(r"h[0-9a-f]{12}")
ORIGINAL = "original"  # The history that has no ID, because it began with the cluster.
STEM = rf"(?P<cluster>.+)-(?P<id>[0-9a-f]{{8}})(?:-(?P<history>{HISTORY.pattern}))?"
NAME = re.compile(STEM + r"-(?P<time>\d{8}T\d{6}Z)(?:-before-(?P<occasion>[a-z]+))?\.(?P<ending>snap|dump)")
ANCESTOR_RECORD = re.compile(STEM + rf"\.from-(?P<ancestor>{HISTORY.pattern}|{ORIGINAL})")
SERVERS_LINE = re.compile(r"^Servers: (.+)\n", re.MULTILINE)
BEFORE_RESTORE = "before-restore"  # The beginning of the name of the backup that a restore saves.
# rclone 1.63 and later upload to such a name, and then rename it.
PARTIAL = re.compile(r"(.+\.snap)(?:\.sha256)?\.\w+\.partial")


@dataclasses.dataclass(frozen=True, order=True)
class SnapshotName:
    """The parts of a snapshot's name.

    `time` is the Unix time at which saving began, and `cluster_id` is the beginning of the ID. `history` is empty for
    the original one. A snapshot with an `occasion`, such as `upgrade`, is for a rollback, and no `keep` deletes it.
    """

    time: int
    cluster: str
    cluster_id: str
    history: str = ""
    occasion: str = ""
    ending: str = "snap"

    @classmethod
    def new(cls, cluster: str, cluster_id: str, now: float, history: str = "") -> SnapshotName:
        """Return the name for a scheduled snapshot that begins at `now`."""
        return cls(int(now), file_safe(cluster), cluster_id[:ID_LENGTH], history)

    @staticmethod
    def parse(file: str, ending: str = "snap") -> SnapshotName | None:
        """Return the parts of a file's name, or None if it is not named like a snapshot."""
        name = _parse(file)
        return name if name and name.ending == ending else None

    def is_replaced(self, files: t.Collection[str]) -> bool:
        """Return whether the snapshot is of an empty cluster that a migration has replaced.

        `files` are those beside it.
        """
        return replaced_mark(self.cluster, self.cluster_id) in files

    def is_from_future(self, now: float) -> bool:
        """Return whether a wrong clock has given the name. If it counted, it would displace all later snapshots."""
        return self.time > now + CLOCK_TOLERANCE_S

    @property
    def stem(self) -> str:
        """Return the beginning of the name, which all snapshots of one history share."""
        return "-".join(filter(None, (self.cluster, self.cluster_id, self.history)))

    @property
    def file(self) -> str:
        timestamp = time.strftime(TIME_FORMAT, time.gmtime(self.time))
        occasion = f"-before-{self.occasion}" if self.occasion else ""
        return f"{self.stem}-{timestamp}{occasion}.{self.ending}"


@functools.cache  # One choice reads each of many thousand names several times.
def _parse(file: str) -> SnapshotName | None:
    match = NAME.fullmatch(file)
    if not match:
        return None
    date, clock = match["time"][:8], match["time"][9:]
    try:
        moment = datetime.datetime.fromisoformat(
            f"{date[:4]}-{date[4:6]}-{date[6:]}T{clock[:2]}:{clock[2:4]}:{clock[4:6]}+00:00"
        )
    except ValueError:
        return None
    history, occasion = match["history"] or "", match["occasion"] or ""
    return SnapshotName(int(moment.timestamp()), match["cluster"], match["id"], history, occasion, match["ending"])


@functools.cache
def file_safe(cluster: str) -> str:
    """Return a cluster's name as it appears in the names of files and systemd units."""
    return re.sub(r"[^A-Za-z0-9_.-]|^[.-]", "_", cluster)


def replaced_mark(cluster: str, cluster_id: str) -> str:
    """Return the name of the file which says that a migration has replaced the empty cluster with this ID."""
    return f"{file_safe(cluster)}-{cluster_id[:ID_LENGTH]}.replaced"


def ancestor_records(
    cluster: str, cluster_id: str, lineage: t.Sequence[str], servers: t.Collection[str] = ()
) -> dict[str, str]:
    """Return the text of the files that say from which histories the last one in `lineage` descends, by name.

    The choice of a snapshot needs only their names. There is one for each ancestor, so that any other history can be
    removed with all its files. `servers` are the API addresses of the history's servers, if they are known.
    """
    if not lineage:
        return {}
    *ancestors, history = lineage
    stem = SnapshotName.new(cluster, cluster_id, 0, history).stem
    servers_line = f"Servers: {' '.join(sorted(servers))}\n" if servers else ""
    records = {}
    for ancestor in (ORIGINAL, *ancestors):
        origin_line = f"A quorum recovery or a rebuild began {stem}. It descends from: {ancestor}\n"
        records[f"{stem}.from-{ancestor}"] = origin_line + servers_line
    return records


def recorded_servers(text: str) -> set[str]:
    """Return the servers in the text of an ancestor's record. Version 0.6.0 and the snapshot job write none."""
    match = SERVERS_LINE.search(text)
    return set(match[1].split()) if match else set()


def recorded_ancestors(files: t.Iterable[str], cluster: str, cluster_id: str) -> dict[str, set[str]]:
    """Return the ancestors of each history that has a record among `files`, apart from the original history."""
    ancestors: dict[str, set[str]] = {}
    for file in files:
        match = ANCESTOR_RECORD.fullmatch(file)
        if not match or not match["history"]:
            continue
        if match["cluster"] == file_safe(cluster) and match["id"] == cluster_id[:ID_LENGTH]:
            ancestors.setdefault(match["history"], set()).update({match["ancestor"]} - {ORIGINAL})
    return ancestors


def complete(files: t.Collection[str], cluster: str, now: float) -> list[SnapshotName]:
    """Return the complete snapshots of all clusters with the name `cluster`, oldest first."""
    snapshots = []
    for file in files:
        if file + CHECKSUM not in files:
            continue
        name = SnapshotName.parse(file)
        if name is None or file_safe(name.cluster) != file_safe(cluster):
            continue
        if not name.is_from_future(now):
            snapshots.append(name)
    return sorted(snapshots)


def of_cluster(files: t.Iterable[str], cluster: str, cluster_id: str) -> list[SnapshotName]:
    """Return the snapshots of one cluster, whether or not they are complete."""
    owner = (file_safe(cluster), cluster_id[:ID_LENGTH])
    snapshots = filter(None, map(SnapshotName.parse, files))
    return [name for name in snapshots if (file_safe(name.cluster), name.cluster_id) == owner]


def with_checksums(sizes: t.Mapping[str, int]) -> dict[str, int]:
    """Return the controller's files as a target would list them. There, a file gets its name only when complete."""
    return {**{file + CHECKSUM: 0 for file in sizes}, **sizes}


def leftovers(files: t.Collection[str], cluster: str, own_upload: str, before: float) -> list[str]:
    """Return the files that interrupted uploads have left.

    They belong to the snapshot `own_upload`, or to any that began before the Unix time `before`. Of the latter, only
    rclone's temporary files count. A snapshot without a checksum may have been put there by hand.
    """
    unfinished = []
    if own_upload in files and own_upload + CHECKSUM not in files:
        unfinished.append(own_upload)
    for file in files:
        partial = PARTIAL.fullmatch(file)
        if not partial:
            continue
        name = SnapshotName.parse(partial[1])
        if name is None or name.cluster != file_safe(cluster):
            continue
        if name.file == own_upload or name.time < before:
            unfinished.append(file)
    return unfinished
