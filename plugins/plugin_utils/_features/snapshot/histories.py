# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's part in a cluster's histories: starting one, and finding the current one. See decision 66.

A cluster without a schedule has no record of its history. The records in holdfast_snapshot_dir then stand in for it.
"""

from __future__ import annotations

import contextlib
import os

from ....module_utils._base import durable, ephemeral
from ....module_utils._cluster.backup import history, names, record
from ..._plan import members
from ..._plan.modules import RunModule, cluster_id_of, raft_info
from ..._plan.plan import Plan
from ..._plan.result import ModuleResult


def location(plan: Plan) -> tuple[str, str]:
    """Return the directory of the controller's snapshots, and the cluster's name in theirs. It may contain a slash."""
    return os.path.split(f"{plan.paths.snapshots}/{plan.name}")


def running_cluster_id(run_module: RunModule) -> str:
    """Return the cluster's ID, or an empty string. A database can be dumped while its servers are down."""
    return cluster_id_of(raft_info(run_module, probe=False, tolerate=True, timeout=5).get("nodes", ()))


def recorded(run_module: RunModule) -> history.Lineage:
    """Return the lineage in the cluster's record. It is empty if there is none, or the token may not read it."""
    return tuple(run_module("snapshot_history", tolerate=True).get("lineage", ()))


def current(plan: Plan, run_module: RunModule, cluster_id: str) -> history.Lineage:
    """Return the lineage for a snapshot that the controller saves."""
    if plan.in_database or not cluster_id:
        return ()
    own_lineage = recorded(run_module)
    descendant = history.newest_descendant(own_lineage, _ancestors(plan, cluster_id))
    if descendant != own_lineage and _is_old_side(plan, run_module):
        return own_lineage
    return descendant


def _is_old_side(plan: Plan, run_module: RunModule) -> bool:
    """Return whether the leader is none of the servers that this controller has last recorded as the members."""
    try:
        known = members.read(plan.paths.mark)
    except (OSError, ValueError):
        known = None
    if known is None:
        return False
    nodes = raft_info(run_module, probe=False, tolerate=True, timeout=5).get("nodes", ())
    leader_urls = {node["url"] for node in nodes if node.get("is_leader")}
    return bool(leader_urls) and leader_urls.isdisjoint(url.rstrip("/") for url in known.servers)


def note_origin(plan: Plan, snapshot_path: str) -> None:
    """Record the history of a snapshot that was copied here, so that the next history descends from it."""
    name = names.SnapshotName.parse(os.path.basename(snapshot_path))
    if name and name.history:
        with contextlib.suppress(OSError):  # Recording the next history then fails too, with a warning.
            record_ancestors(plan, name.cluster_id, (name.history,))


def start(plan: Plan, run_module: RunModule, history_id: str) -> ModuleResult:
    """Record a new history in the cluster and on the controller, unless an earlier run has. Return a step's result."""
    if not history_id or plan.check_mode:
        return {}
    cluster_id = running_cluster_id(run_module)
    result = run_module("snapshot_history", tolerate=True, started=history_id)
    lineage = tuple(result.get("lineage", ()))
    if not result.get("has_record"):
        lineage = history.resolve(history.newest_descendant((), _ancestors(plan, cluster_id)), started=history_id)
    warnings = []
    if result.get("failed"):
        warnings.append(
            f"the new history of the snapshots was not written to {record.PATH}: {result['msg']}. A snapshot job that "
            "is installed later may not learn of it"
        )
    try:
        record_ancestors(plan, cluster_id, lineage)
    except OSError as exc:
        warnings.append(
            f"the new history of the snapshots was not recorded in {plan.paths.snapshots}: {exc.strerror}. The "
            "snapshots that this controller saves may continue the old history"
        )
    return {"changed": bool(result.get("changed")), "warnings": warnings}


def record_ancestors(plan: Plan, cluster_id: str, lineage: history.Lineage) -> None:
    """Write the missing records of a history's ancestors beside the controller's snapshots. Raises OSError."""
    directory, cluster = location(plan)
    if not cluster_id or plan.check_mode or ephemeral.loss_error(directory):
        return
    for file, text in names.ancestor_records(cluster, cluster_id, lineage).items():
        if not os.path.exists(f"{directory}/{file}"):
            durable.make_directories(directory)
            durable.write(f"{directory}/{file}", text.encode())


def _ancestors(plan: Plan, cluster_id: str) -> dict[str, set[str]]:
    directory, cluster = location(plan)
    files = os.listdir(directory) if os.path.isdir(directory) and os.access(directory, os.R_OK) else []
    return names.recorded_ancestors(files, cluster, cluster_id)
