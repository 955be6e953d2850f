# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The choice of one snapshot among the files at a target. No I/O.

A new cluster that replaces a lost one stores snapshots under the same name. Until the restore, they are newer but
empty. Only the cluster ID tells them apart, so the newest snapshot is never chosen across IDs. The snapshots of an
empty cluster that a migration has replaced do not count.

Among the histories of one cluster, time decides nothing either, because the old side of a recovery may go on storing
snapshots. The descendant is chosen.
"""

from __future__ import annotations

import re
import typing as t

from ..._base.errors import Refused
from . import history
from .names import CHECKSUM, HISTORY, ID_LENGTH, SnapshotName, complete, recorded_ancestors

LATEST = "latest"
CLUSTER_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f-]+)?")


def is_valid(wanted: str) -> bool:
    """Return whether `wanted` is `latest`, the ID of a cluster or a history, or the name of a snapshot."""
    if wanted == LATEST or CLUSTER_ID.fullmatch(wanted) or HISTORY.fullmatch(wanted):
        return True
    return "/" not in wanted and SnapshotName.parse(wanted) is not None


def choose(
    files: t.Collection[str], cluster: str, wanted: str, now: float, running: str = "", rebuilt: bool = False
) -> SnapshotName:
    """Return the complete snapshot that `wanted` means.

    Raise Refused, with a list of what is stored, unless there is exactly one.

    `wanted` is a file's name, the ID of a cluster or a history for its newest snapshot, or `latest` if only one cluster
    comes into question. `running` is the ID of the running cluster, if it is known. With `rebuilt`, that cluster's
    snapshots are never the latest.
    """
    stored = complete(files, cluster, now)
    running = running[:ID_LENGTH]
    try:
        if named := SnapshotName.parse(wanted):
            _check_complete(wanted, files)
            return named
        if wanted == LATEST:
            candidates = _of_only_cluster(stored, files, cluster, running if rebuilt else "")
        else:
            candidates = [name for name in stored if name.history == wanted or name.cluster_id == wanted[:ID_LENGTH]]
        if not candidates:
            raise Refused(f"there is no complete snapshot of a cluster {cluster} with the ID {wanted}")
        return _newest_of_descendant(candidates, files)
    except Refused as exc:
        if not stored:
            raise
        raise Refused(f"{exc}. Stored: {_listing(stored, running)}") from None


def passed_over(files: t.Collection[str], chosen: SnapshotName, now: float) -> list[str]:
    """Return a note on each other history of the same cluster that may have newer data than the chosen snapshot."""
    newest = {}
    for name in complete(files, chosen.cluster, now):
        if name.cluster_id == chosen.cluster_id and name.history != chosen.history and name.time > chosen.time:
            newest[name.history] = name
    notes = [
        f"{name.file} is newer, but from another side of a quorum recovery or a rebuild" for name in newest.values()
    ]
    return notes + old_side_notes(files, chosen)


def old_side_notes(files: t.Collection[str], chosen: SnapshotName) -> list[str]:
    """Return a note for each recorded history that had left that of the chosen snapshot before it was saved."""
    notes = []
    for history_id, ancestors in sorted(recorded_ancestors(files, chosen.cluster, chosen.cluster_id).items()):
        is_descendant = not chosen.history or chosen.history in ancestors
        if is_descendant and history.start_time(history_id) < chosen.time:
            notes.append(
                f"{chosen.file} is from the old side of the quorum recovery or rebuild that began the history "
                f"{history_id}, and lacks what was written there"
            )
    return notes


def _check_complete(file: str, files: t.Collection[str]) -> None:
    if file not in files:
        raise Refused(f"there is no {file}")
    if file + CHECKSUM not in files:
        raise Refused(f"{file} has no checksum file, so its upload was never finished")


def _of_only_cluster(
    stored: t.Sequence[SnapshotName], files: t.Collection[str], cluster: str, excluded_id: str
) -> list[SnapshotName]:
    """Return the snapshots of the one cluster that `latest` can mean. Raise Refused if there is none, or several."""
    candidates = [name for name in stored if not name.is_replaced(files) and name.cluster_id != excluded_id]
    if not candidates:
        article = "an earlier" if stored else "a"
        raise Refused(f"there is no complete snapshot of {article} cluster named {cluster}")
    # No `keep` deletes the snapshots for a rollback, so an earlier cluster may have left some.
    current_ids = {name.cluster_id for name in candidates if not name.occasion}
    current_ids.add(candidates[-1].cluster_id)
    candidates = [name for name in candidates if name.cluster_id in current_ids]
    if len(current_ids) > 1:
        raise Refused(
            f"`latest` is ambiguous, because several clusters named {cluster} have stored snapshots, and a new one "
            "may be empty"
        )
    return candidates


def _newest_of_descendant(snapshots: t.Sequence[SnapshotName], files: t.Collection[str]) -> SnapshotName:
    """Return the newest of one cluster's snapshots in the history that descends from the others.

    Raise Refused if there are siblings.
    """
    newest = {name.history: name for name in snapshots}
    ancestors = recorded_ancestors(files, snapshots[0].cluster, snapshots[0].cluster_id)
    siblings = history.without_descendants(newest, ancestors)
    if len(siblings) != 1:
        raise Refused(
            f"the newest snapshot is ambiguous, because the histories {' and '.join(siblings or newest)} began with "
            "separate recoveries or rebuilds. Choose the ID of the one that clients have used, and remove the other "
            "(docs/operate/scheduled-snapshots.md)"
        )
    return newest[siblings[0]]


def _listing(stored: t.Sequence[SnapshotName], running: str) -> str:
    """Describe the snapshots of each history. `stored` has the oldest first."""
    files_by_history: dict[tuple[str, str], list[str]] = {}
    for name in stored:
        files_by_history.setdefault((name.cluster_id, name.history), []).append(name.file)
    parts = []
    for (cluster_id, history_id), files in files_by_history.items():
        if len(files) == 1:
            span = files[0]
        else:
            span = f"{len(files)} snapshots from {files[0]} to {files[-1]}"
        owner = f"history {history_id} of ID {cluster_id}" if history_id else f"ID {cluster_id}"
        note = " (the running cluster)" if cluster_id == running else ""
        parts.append(f"{owner}{note} has {span}")
    return "; ".join(parts)
