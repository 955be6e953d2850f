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

from ansible_collections.holdfast.raft.plugins.module_utils._backup.names import (
    CHECKSUM,
    ID_LENGTH,
    SnapshotName,
    complete,
)
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Refused

LATEST = "latest"
CLUSTER_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f-]+)?")


def is_valid(wanted: str) -> bool:
    """Return whether `wanted` is `latest`, a cluster ID or the name of a snapshot."""
    return (
        wanted == LATEST
        or bool(CLUSTER_ID.fullmatch(wanted))
        or ("/" not in wanted and SnapshotName.parse(wanted) is not None)
    )


def choose(
    files: t.Collection[str], cluster: str, wanted: str, now: float, running: str = "", rebuilt: bool = False
) -> SnapshotName:
    """Return the complete snapshot that `wanted` means.

    Raise Refused, with a list of what is stored, unless there is exactly one.

    `wanted` is a file's name, a cluster ID for that cluster's newest snapshot, or `latest` if only one cluster comes
    into question. `running` is the ID of the running cluster, if it is known. With `rebuilt`, that cluster's snapshots
    are never the latest.
    """
    stored, running = complete(files, cluster, now), running[:ID_LENGTH]
    newest = {name.cluster_id: name for name in stored}
    if named := SnapshotName.parse(wanted):
        if wanted in files and wanted + CHECKSUM in files:
            return named
        cause = (
            f"{wanted} has no checksum file, so its upload was never finished"
            if wanted in files
            else f"there is no {wanted}"
        )
    elif wanted != LATEST:
        if wanted[:ID_LENGTH] in newest:
            return newest[wanted[:ID_LENGTH]]
        cause = f"there is no complete snapshot of a cluster {cluster} with the ID {wanted}"
    else:
        candidates = [
            name
            for name in newest.values()
            if not (rebuilt and name.cluster_id == running) and not name.is_replaced(files)
        ]
        if len(candidates) == 1:
            return candidates[0]
        if candidates:
            cause = (
                f"`latest` is ambiguous, because several clusters named {cluster} have stored snapshots, and a rebuilt "
                "one is empty"
            )
        else:
            cause = f"there is no complete snapshot of {'an earlier' if newest else 'a'} cluster named {cluster}"
    raise Refused(f"{cause}. Stored: {_listing(stored, running)}" if stored else cause)


def _listing(stored: t.Sequence[SnapshotName], running: str) -> str:
    """Describe the snapshots of each cluster ID. `stored` has the oldest first."""
    parts = []
    for identity in dict.fromkeys(name.cluster_id for name in stored):
        own = [name.file for name in stored if name.cluster_id == identity]
        span = own[0] if len(own) == 1 else f"{len(own)} snapshots from {own[0]} to {own[-1]}"
        parts.append(f"ID {identity}{' (the running cluster)' if identity == running else ''} has {span}")
    return "; ".join(parts)
