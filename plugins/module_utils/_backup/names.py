# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The names of snapshot files, which hold the cluster's name and ID and the time:
`production-1a2b3c4d-20260101T020000Z.snap`.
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
        found = NAME.fullmatch(file)
        try:
            return (
                cls(calendar.timegm(time.strptime(found["time"], TIME_FORMAT)), found["cluster"], found["id"])
                if found
                else None
            )
        except ValueError:
            return None

    def is_replaced(self, files: t.Collection[str]) -> bool:
        """Return whether the snapshot is of an empty cluster that a migration has replaced.

        `files` are those beside it.
        """
        return replaced_mark(self.cluster, self.cluster_id) in files

    @property
    def file(self) -> str:
        return f"{self.cluster}-{self.cluster_id}-{time.strftime(TIME_FORMAT, time.gmtime(self.time))}.snap"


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
    names = filter(None, (SnapshotName.parse(file) for file in files if file + CHECKSUM in files))
    return sorted(name for name in names if name.cluster == file_safe(cluster) and name.time <= now + CLOCK_TOLERANCE_S)


def leftovers(files: t.Collection[str], cluster: str, own: str, before: float) -> list[str]:
    """Return the files that cut uploads have left: that of the snapshot `own`, and any that began before the Unix time
    `before`.

    Of the latter, only rclone's temporary files count. A snapshot without a checksum may have been put there by hand.
    """
    found = [own] if own in files and own + CHECKSUM not in files else []
    for partial in filter(None, map(PARTIAL.fullmatch, files)):
        name = SnapshotName.parse(partial[1])
        if name and name.cluster == file_safe(cluster) and (name.file == own or name.time < before):
            found.append(partial[0])
    return found
