# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The changes that a run of restore has made. No I/O."""

from __future__ import annotations

import os
import typing as t

from ....module_utils._base.text import shortened
from ....module_utils._cluster.plugin_mounts import MAX_PATHS
from ..._plan.changes import result_of
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..snapshot.changes import of_missing_snapshot
from .aftermath import of_jobs, of_outcome
from .plan import RestorePlan


def lost_in_restore(inputs: RunInputs) -> list[str]:
    """Return the API addresses of the servers that have failed during this run's restore."""
    return [*result_of(inputs, "_hf_restored").get("lost", ()), *result_of(inputs, "_hf_standbys").get("lost", ())]


def of_restore(inputs: RunInputs, plan: RestorePlan) -> t.Iterator[Change]:
    """Yield the restore, which reaches every running server, even with --limit."""
    before = plan["before"]
    unsealed = [] if before["leaders"] else before["sealed"]  # It finishes an interrupted restore.
    path = result_of(inputs, "_hf_fetched").get("file") or plan.get("restored_file")
    snapshot = os.path.basename(path) if path else "the snapshot"
    # The run has warned of these, as of the servers that were down before it.
    lost_urls = lost_in_restore(inputs)
    updated = [host for host in inputs.wanted if inputs.members[host].url not in lost_urls]
    yield Change(f"replaced the data with that of {snapshot}", started=unsealed, updated=updated)
    moved = list(result_of(inputs, "_hf_restored").get("moved_mounts", ()))
    moved += result_of(inputs, "_hf_mounts").get("moved", ())
    if moved:
        yield Change(f"moved {shortened(moved, MAX_PATHS)} to the servers' plugins")
    yield from of_outcome(inputs)
    yield from of_jobs(inputs, plan)
    yield from of_missing_snapshot(inputs, plan)
