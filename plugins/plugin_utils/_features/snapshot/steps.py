# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for saving a snapshot and deleting older ones."""

from __future__ import annotations

import glob
import os
import re
import time

from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.backup.names import CLOCK_TOLERANCE_S, ID_LENGTH, TIME_FORMAT
from ....module_utils._cluster.snapshot.overwriting import is_among
from ..._plan.modules import RunModule, cluster_id_of, raft_info
from ..._plan.plan import Plan
from ..._plan.result import ModuleResult, PlanResult, Retention
from ..._plan.validation import snapshot_given


def snapshot(plan: Plan, run_module: RunModule, _earlier: PlanResult) -> PlanResult:
    """Choose the snapshot's file, and the older snapshots that count towards holdfast_snapshot_keep."""
    named_path = snapshot_given(plan)
    if is_among(named_path, _credential_files(plan)):
        raise RaftError(
            f"{named_path} is a key, token or certificate file of this cluster, so nothing was saved. Name another "
            "file with holdfast_snapshot_file"
        )
    keep = plan.variables.number("holdfast_snapshot_keep", 0)
    cluster_id = ""
    if keep or not named_path:
        cluster_id = _cluster_id(run_module)
    path = named_path or _new_path(plan, cluster_id)
    return {
        "snapshot_file": path,
        "directories": [os.path.dirname(path)],
        "can_save": not plan.check_mode or os.path.isdir(os.path.dirname(path)),
        "older": {"stem": _stem(plan, cluster_id), "ending": _ending(plan), "keep": keep if cluster_id else 0},
    }


def _credential_files(plan: Plan) -> list[str]:
    """Return the cluster's key, token and certificate files on the controller. The module knows only some of them."""
    paths = plan.paths
    files = [paths.keys.shares_file, paths.keys.token_file, paths.certificates.ca]
    files += [plan.seal_key, plan.previous_seal_key]
    for ending in ("pem", "key"):
        files += glob.glob(f"{glob.escape(paths.certificates.directory)}/*.{ending}")
    return files


def rollback_path(plan: Plan, run_module: RunModule, occasion: str = "upgrade") -> str:
    """Return a new path in holdfast_snapshot_dir, with a name that holdfast_snapshot_keep never deletes."""
    stem, ending = os.path.splitext(_new_path(plan, _cluster_id(run_module)))
    return f"{stem}-before-{occasion}{ending}"


def _cluster_id(run_module: RunModule) -> str:
    """Return the cluster's ID, or an empty string. A database can be dumped while its servers are down."""
    return cluster_id_of(raft_info(run_module, probe=False, tolerate=True, timeout=5).get("nodes", ()))


def _new_path(plan: Plan, cluster_id: str) -> str:
    timestamp = time.strftime(TIME_FORMAT, time.gmtime())
    return f"{_stem(plan, cluster_id)}-{timestamp}.{_ending(plan)}"


def _stem(plan: Plan, cluster_id: str) -> str:
    """Return the start of a snapshot's path. It has the ID, because a new cluster may reuse an old one's name."""
    stem = f"{plan.paths.snapshots}/{plan.name}"
    return f"{stem}-{cluster_id[:ID_LENGTH]}" if cluster_id else stem


def _ending(plan: Plan) -> str:
    return "dump" if plan.in_database else "snap"


def report_snapshot(plan: Plan, _run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Describe the saved snapshot (`summary`, empty in check mode), and list the older ones to delete (`surplus`)."""
    saved = plan.result
    summary = ""
    if "index" in saved:
        summary = f"{earlier['snapshot_file']}: index {saved['index']}, {saved['size']} bytes of state"
    elif "entries" in saved:
        summary = f"{earlier['snapshot_file']}: {saved['entries']} entries"
    return {"summary": summary, "surplus": _surplus(earlier["older"])}


def _surplus(retention: Retention) -> list[str]:
    """List the snapshots beyond holdfast_snapshot_keep.

    Only names that this playbook generates for this cluster count, and these sort by time. All other files stay.
    """
    directory, prefix = os.path.split(retention["stem"])  # The cluster's name may contain a slash.
    keep = retention["keep"]
    if keep <= 0 or not os.path.isdir(directory):
        return []
    generated_name = re.compile(rf"{re.escape(prefix)}-\d{{8}}T\d{{6}}Z\.{retention['ending']}")
    latest_time = time.strftime(TIME_FORMAT, time.gmtime(time.time() + CLOCK_TOLERANCE_S))
    snapshots = []
    for name in sorted(os.listdir(directory)):
        # A name from the future would displace the snapshot that was just saved.
        if generated_name.fullmatch(name) and name < f"{prefix}-{latest_time}":
            snapshots.append(f"{directory}/{name}")
    return snapshots[:-keep]
