# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The snapshot job's directory on a host, in which it remembers its cluster's history."""

from __future__ import annotations

import glob
import pathlib
import typing as t

from ..._cluster.backup import history, names
from .target import ACCOUNT

STATE_ROOT = f"/var/lib/{ACCOUNT}"
METRICS = "metrics.prom"
STARTED_HISTORY = "started-history"  # A playbook leaves the ID of a new history here.


class Memory(t.NamedTuple):
    """The lineage that a job has last found, and the ID of a history that a playbook has `started` since."""

    lineage: history.Lineage
    started: str
    is_damaged: bool

    @classmethod
    def read(cls, state: pathlib.Path, cluster_id: str) -> Memory:
        file = lineage_file(state, cluster_id)
        text = read_optional(file)
        lineage = history.parse(text)
        is_damaged = file.exists() and (not lineage or list(lineage) != text.split())
        started = history.id_of(history.parse(read_optional(state / STARTED_HISTORY)))
        return cls(lineage, started, is_damaged)


def lineage_file(state: pathlib.Path, cluster_id: str) -> pathlib.Path:
    """Return the file with a cluster's lineage. The original history has none."""
    return state / f"lineage-{cluster_id[: names.ID_LENGTH]}"


def running_lineage(cluster: str, cluster_id: str, option: str) -> history.Lineage | None:
    """Return the running cluster's lineage, from the controller's `option` and this host's job, or None."""
    lineage = history.from_option(option)
    memory = job_memory(cluster, cluster_id)
    if memory is None:
        return lineage
    return history.resolve(lineage or (), memory.lineage, memory.started)


def job_memory(cluster: str, cluster_id: str) -> Memory | None:
    """Return what this host's job remembers of the cluster's history, or None if there is nothing to rely on."""
    default_state = f"{STATE_ROOT}/{names.file_safe(cluster)}"
    states = glob.glob(default_state) or glob.glob(f"{default_state}.*")
    if len(states) != 1:  # Several instances on one host may belong to different sides.
        return None
    state = pathlib.Path(states[0])
    try:
        memory = Memory.read(state, cluster_id)
    except OSError:
        return None
    # The job writes its metrics only after it has read the history.
    if memory.is_damaged or not (memory.lineage or memory.started or (state / METRICS).exists()):
        return None
    return memory


def read_optional(path: pathlib.Path) -> str:
    """Return a file's text, or an empty string if it does not exist."""
    try:
        return path.read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError:
        return ""
