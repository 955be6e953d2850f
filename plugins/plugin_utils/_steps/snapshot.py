# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for saving a snapshot and deleting older ones."""

from __future__ import annotations

import os
import re
import time

from ansible_collections.holdfast.raft.plugins.module_utils._backup.names import (
    CLOCK_TOLERANCE_S,
    ID_LENGTH,
    TIME_FORMAT,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan, RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult, PlanResult, Retention
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import snapshot_given


def snapshot(plan: Plan, run_module: RunModule, _earlier: PlanResult) -> PlanResult:
    """Choose the snapshot's file name.

    It includes the cluster ID, because a new cluster may reuse an old one's name and directory.
    """
    given, keep = snapshot_given(plan), plan.variables.number("holdfast_snapshot_keep", 0)
    identity = ""
    if keep or not given:
        # A database can be dumped while its servers are down. For Raft storage, the snapshot task reports the error.
        nodes = run_module("raft_info", probe=False, tolerate=True, timeout=5).get("nodes", ())
        identity = next((node["cluster_id"] for node in nodes if node["cluster_id"]), "")
    stem = "-".join(filter(None, (f"{plan.paths.snapshots}/{plan.name}", identity[:ID_LENGTH])))
    ending = "dump" if plan.in_database else "snap"
    path = given or f"{stem}-{time.strftime(TIME_FORMAT, time.gmtime())}.{ending}"
    return {
        "snapshot_file": path,
        "directories": [os.path.dirname(path)],
        "can_save": not plan.check_mode or os.path.isdir(os.path.dirname(path)),
        "older": {"stem": stem, "ending": ending, "keep": keep if identity else 0},
    }


def outcome(plan: Plan, _run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Return a line that describes the saved snapshot (`said`, empty in check mode), and the older snapshots to delete
    (`surplus`).
    """
    saved, said = plan.result, ""
    if "index" in saved:
        said = f"{earlier['snapshot_file']}: index {saved['index']}, {saved['size']} bytes of state"
    elif "entries" in saved:
        said = f"{earlier['snapshot_file']}: {saved['entries']} entries"
    return {"said": said, "surplus": _surplus(earlier["older"])}


def _surplus(retention: Retention) -> list[str]:
    """List the snapshots beyond holdfast_snapshot_keep.

    Only names that this playbook generates for this cluster count, and these sort by time. All other files stay.
    """
    stem, ending, keep = retention["stem"], retention["ending"], retention["keep"]
    directory, begin = os.path.split(stem)  # The cluster's name may contain a slash.
    ours = re.compile(rf"{re.escape(begin)}-\d{{8}}T\d{{6}}Z\.{ending}")
    found = sorted(name for name in os.listdir(directory) if ours.fullmatch(name)) if os.path.isdir(directory) else []
    latest = f"{begin}-{time.strftime(TIME_FORMAT, time.gmtime(time.time() + CLOCK_TOLERANCE_S))}"
    # A name from the future would displace the snapshot that was just saved.
    found = [name for name in found if name < latest]
    return [f"{directory}/{name}" for name in found[:-keep]] if keep > 0 else []
