# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The choice of one snapshot among the files at a target. No I/O.

A rebuilt cluster stores snapshots under the same name as the lost one, and they are newer but empty. Only the cluster
ID tells them apart, so the newest snapshot is never chosen across IDs. The snapshots of an empty cluster that a
migration has replaced do not count.
"""

from __future__ import annotations

import re
import typing as t

from ..._base.errors import Refused
from .names import CHECKSUM, ID_LENGTH, SnapshotName, complete

LATEST = "latest"
CLUSTER_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f-]+)?")


def is_valid(wanted: str) -> bool:
    """Return whether `wanted` is `latest`, a cluster ID or the name of a snapshot."""
    if wanted == LATEST or CLUSTER_ID.fullmatch(wanted):
        return True
    return "/" not in wanted and SnapshotName.parse(wanted) is not None


def choose(
    files: t.Collection[str], cluster: str, wanted: str, now: float, running: str = "", rebuilt: bool = False
) -> SnapshotName:
    """Return the complete snapshot that `wanted` means.

    Raise Refused, with a list of what is stored, unless there is exactly one.

    `wanted` is a file's name, a cluster ID for that cluster's newest snapshot, or `latest` if only one cluster comes
    into question. `running` is the ID of the running cluster, if it is known. With `rebuilt`, that cluster's snapshots
    are never the latest.
    """
    stored = complete(files, cluster, now)
    running = running[:ID_LENGTH]
    newest_by_id = {name.cluster_id: name for name in stored}
    if named := SnapshotName.parse(wanted):
        if wanted not in files:
            cause = f"there is no {wanted}"
        elif wanted + CHECKSUM not in files:
            cause = f"{wanted} has no checksum file, so its upload was never finished"
        else:
            return named
    elif wanted != LATEST:
        if wanted[:ID_LENGTH] in newest_by_id:
            return newest_by_id[wanted[:ID_LENGTH]]
        cause = f"there is no complete snapshot of a cluster {cluster} with the ID {wanted}"
    else:
        candidates = [name for name in newest_by_id.values() if not name.is_replaced(files)]
        if rebuilt:
            candidates = [name for name in candidates if name.cluster_id != running]
        if len(candidates) == 1:
            return candidates[0]
        if candidates:
            cause = (
                f"`latest` is ambiguous, because several clusters named {cluster} have stored snapshots, and a rebuilt "
                "one is empty"
            )
        else:
            article = "an earlier" if newest_by_id else "a"
            cause = f"there is no complete snapshot of {article} cluster named {cluster}"
    if stored:
        cause += f". Stored: {_listing(stored, running)}"
    raise Refused(cause)


def _listing(stored: t.Sequence[SnapshotName], running: str) -> str:
    """Describe the snapshots of each cluster ID. `stored` has the oldest first."""
    parts = []
    for cluster_id in dict.fromkeys(name.cluster_id for name in stored):
        files = [name.file for name in stored if name.cluster_id == cluster_id]
        if len(files) == 1:
            span = files[0]
        else:
            span = f"{len(files)} snapshots from {files[0]} to {files[-1]}"
        note = " (the running cluster)" if cluster_id == running else ""
        parts.append(f"ID {cluster_id}{note} has {span}")
    return "; ".join(parts)
