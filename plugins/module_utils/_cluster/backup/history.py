# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The histories of a cluster. A quorum recovery or a rebuild starts a new one, and the old one may go on. No I/O.

A lineage lists the IDs of a history's ancestors and then its own. That of the original history is empty. See decision
66.
"""

from __future__ import annotations

import hashlib
import os
import typing as t

from . import names

Lineage = tuple[str, ...]
UNCONFIRMED = "?"


def new_id(now: float) -> str:
    """Return the ID for a history that starts at the Unix time `now`."""
    return _id(int(now), os.urandom(2))


def _id(start: int, distinction: bytes) -> str:
    return f"h{start:08x}{distinction[:2].hex()}"


def start_time(history: str) -> int:
    """Return the Unix time at which a history started, by the controller's clock."""
    return int(history[1:9], 16)


def parse(text: str) -> Lineage:
    """Return the lineage in a record or a file. Words that are not IDs are ignored."""
    return tuple(filter(names.HISTORY.fullmatch, text.split()))


def to_option(lineage: Lineage | None, unconfirmed: Lineage = ()) -> str:
    """Return a lineage as the value of a module's option, which is empty if the lineage is unknown.

    `unconfirmed` is another lineage that the cluster may have instead. `parse` ignores its words.
    """
    if lineage is None:
        return ""
    return " ".join((names.ORIGINAL, *lineage, *(UNCONFIRMED + history for history in unconfirmed)))


def from_option(text: str) -> Lineage | None:
    """Return the lineage in a result of `to_option`."""
    return parse(text) if text else None


def unconfirmed_in(text: str) -> Lineage:
    """Return the unconfirmed lineage in a result of `to_option`, which is empty if there is none."""
    return tuple(word[len(UNCONFIRMED) :] for word in text.split() if word.startswith(UNCONFIRMED))


def id_of(lineage: t.Sequence[str]) -> str:
    """Return the ID of a lineage's own history, which is empty for the original one."""
    return lineage[-1] if lineage else ""


def resolve(recorded: Lineage, remembered: Lineage = (), started: str = "") -> Lineage:
    """Return the lineage of a running cluster.

    `recorded` is the one in its data, which a restore replaces. `remembered` is the one that it had earlier, and
    `started` the ID of a history that a playbook has started since.
    """
    known = tuple(dict.fromkeys(recorded + remembered))
    if started and started not in known:
        return (*known, started)
    if not remembered or id_of(remembered) in recorded:
        return recorded
    if not recorded or id_of(recorded) in remembered:
        return remembered
    # The data is from a sibling, which may still run. Every host computes the same ID for the child of both.
    digest = hashlib.sha256(" ".join(known).encode()).digest()
    return (*known, _id(max(map(start_time, known)), digest))


def descendants(lineage: Lineage, ancestors: t.Mapping[str, t.Collection[str]]) -> list[str]:
    """Return the histories that descend from a lineage's own, oldest first."""
    return sorted(history for history in ancestors if not lineage or id_of(lineage) in ancestors[history])


def derived_ancestors(files: t.Collection[str], cluster: str, cluster_id: str) -> dict[str, set[str]]:
    """Return the ancestors of each history among `files`. Without a record, all earlier histories count."""
    ancestors = names.recorded_ancestors(files, cluster, cluster_id)
    histories = {*ancestors, *(name.history for name in names.of_cluster(files, cluster, cluster_id))} - {""}
    for history in histories:
        ancestors.setdefault(history, {other for other in histories if other < history})
    return ancestors


def without_descendants(histories: t.Collection[str], ancestors: t.Mapping[str, t.Collection[str]]) -> list[str]:
    """Return those of a cluster's histories from which none of the others descends. They are siblings."""
    superseded = {ancestor for history in histories for ancestor in ancestors.get(history, ())}
    if any(histories):
        superseded.add("")
    return [history for history in histories if history not in superseded]


def newest_descendant(lineage: Lineage, ancestors: t.Mapping[str, t.Collection[str]]) -> Lineage:
    """Return the lineage of the newest descendant among the recorded histories, or else `lineage` itself."""
    newest = max(without_descendants(descendants(lineage, ancestors), ancestors), default="")
    if not newest:
        return lineage
    return (*sorted(ancestors[newest]), newest)


def fork_times(name: names.SnapshotName, files: t.Collection[str]) -> dict[str, int]:
    """Return each ancestor of a snapshot's history, with the Unix time at which the next history left it."""
    ancestors = names.recorded_ancestors(files, name.cluster, name.cluster_id).get(name.history, set())
    lineage = ["", *sorted(ancestors), name.history] if name.history else [""]
    return {parent: start_time(child) for parent, child in zip(lineage, lineage[1:])}


def past(
    stored: t.Sequence[names.SnapshotName], name: names.SnapshotName, files: t.Collection[str]
) -> list[names.SnapshotName]:
    """Return the snapshots that lead up to the history of `name`, and those of that history itself.

    An ancestor's snapshots count only until the next history branched off. `stored` and the result have the oldest
    first.
    """
    left_at = fork_times(name, files)
    snapshots = []
    for snapshot in stored:
        if snapshot.cluster_id != name.cluster_id:
            continue
        if snapshot.history == name.history or snapshot.time < left_at.get(snapshot.history, 0):
            snapshots.append(snapshot)
    return snapshots
