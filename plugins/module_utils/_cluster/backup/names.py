# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The names of snapshot files.

They hold the cluster's name and ID and the time: `production-1a2b3c4d-20260101T020000Z.snap`.
"""

from __future__ import annotations

import calendar
import dataclasses
import re
import time
import typing as t

CHECKSUM = ".sha256"  # The ending of the file that is stored last. It marks a snapshot as complete.
TIME_FORMAT = "%Y%m%dT%H%M%SZ"
ID_LENGTH = 8
CLOCK_TOLERANCE_S = 300  # The clock of the host that named a snapshot may be this far ahead.
NAME = re.compile(r"(?P<cluster>.+)-(?P<id>[0-9a-f]{8})-(?P<time>\d{8}T\d{6}Z)\.snap")
# rclone 1.63 and later upload to such a name, and then rename it.
PARTIAL = re.compile(r"(.+\.snap)(?:\.sha256)?\.\w+\.partial")


@dataclasses.dataclass(frozen=True, order=True)
class SnapshotName:
    """The parts of a snapshot's name.

    `time` is the Unix time at which saving began, and `cluster_id` is the beginning of the ID.
    """

    time: int
    cluster: str
    cluster_id: str

    @classmethod
    def new(cls, cluster: str, cluster_id: str, now: float) -> SnapshotName:
        """Return the name for a snapshot that begins at `now`."""
        return cls(int(now), file_safe(cluster), cluster_id[:ID_LENGTH])

    @classmethod
    def parse(cls, file: str) -> SnapshotName | None:
        """Return the parts of a file's name, or None if it is not named like a snapshot."""
        match = NAME.fullmatch(file)
        if not match:
            return None
        try:
            begun = calendar.timegm(time.strptime(match["time"], TIME_FORMAT))
        except ValueError:
            return None
        return cls(begun, match["cluster"], match["id"])

    def is_replaced(self, files: t.Collection[str]) -> bool:
        """Return whether the snapshot is of an empty cluster that a migration has replaced.

        `files` are those beside it.
        """
        return replaced_mark(self.cluster, self.cluster_id) in files

    @property
    def file(self) -> str:
        timestamp = time.strftime(TIME_FORMAT, time.gmtime(self.time))
        return f"{self.cluster}-{self.cluster_id}-{timestamp}.snap"


def file_safe(cluster: str) -> str:
    """Return a cluster's name as it appears in the names of files and systemd units."""
    return re.sub(r"[^A-Za-z0-9_.-]|^[.-]", "_", cluster)


def replaced_mark(cluster: str, cluster_id: str) -> str:
    """Return the name of the file which says that a migration has replaced the empty cluster with this ID."""
    return f"{file_safe(cluster)}-{cluster_id[:ID_LENGTH]}.replaced"


def complete(files: t.Collection[str], cluster: str, now: float) -> list[SnapshotName]:
    """Return the complete snapshots of all clusters with the name `cluster`, oldest first.

    A name from the future does not count. Otherwise a host with a wrong clock could stop all later snapshots.
    """
    snapshots = []
    for file in files:
        if file + CHECKSUM not in files:
            continue
        name = SnapshotName.parse(file)
        if name is None or name.cluster != file_safe(cluster):
            continue
        if name.time <= now + CLOCK_TOLERANCE_S:
            snapshots.append(name)
    return sorted(snapshots)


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
