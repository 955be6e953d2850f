# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for saving a snapshot and deleting older ones."""

from __future__ import annotations

import os
import re
import time

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan, RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import snapshot_given


def snapshot(plan: Plan, ask: RunModule, _earlier: PlanResult) -> PlanResult:
    """Choose the snapshot's file name. It includes the cluster ID, because a new cluster may reuse an old one's name and directory."""
    given, keep = snapshot_given(plan), plan.given.number("holdfast_snapshot_keep", 0)
    identity = ""
    if keep or not given:
        # A database can be dumped while its servers are down. For Raft storage, the snapshot task reports the error.
        nodes = ask("raft_info", tolerate=True, timeout=5).get("nodes", ())
        identity = next((node["cluster_id"] for node in nodes if node["cluster_id"]), "")
    stem = "-".join(filter(None, (f"{plan.places.snapshots}/{plan.name}", identity[:8])))
    ending = "dump" if plan.in_database else "snap"
    path = given or f"{stem}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}.{ending}"
    missing = [] if os.path.isdir(os.path.dirname(path)) else [os.path.dirname(path)]
    return {
        "snapshot_file": path,
        "new_directories": missing,
        "can_save": not (plan.check_mode and missing),
        "older": {"stem": stem, "ending": ending, "keep": keep if identity else 0},
    }


def surplus_snapshots(_plan: Plan, _ask: RunModule, earlier: PlanResult) -> ModuleResult:
    """List the snapshots beyond holdfast_snapshot_keep.

    Only names that this playbook generates for this cluster count, and these sort by time. All other files stay.
    """
    stem, ending, keep = earlier["older"]["stem"], earlier["older"]["ending"], earlier["older"]["keep"]
    directory, begin = os.path.split(stem)  # The cluster's name may contain a slash.
    ours = re.compile(rf"{re.escape(begin)}-\d{{8}}T\d{{6}}Z\.{ending}")
    found = sorted(name for name in os.listdir(directory) if ours.fullmatch(name)) if os.path.isdir(directory) else []
    return {"surplus": [f"{directory}/{name}" for name in found[:-keep]]}
