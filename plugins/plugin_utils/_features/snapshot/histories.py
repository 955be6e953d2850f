# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's part in a cluster's histories: starting one, and finding the current one. See decision 66."""

from __future__ import annotations

import contextlib
import os
import typing as t

from ....module_utils._base import durable, ephemeral
from ....module_utils._base.results import NodeStatus
from ....module_utils._cluster.backup import history, names, record
from ....module_utils._cluster.backup.history import Lineage
from ..._plan import members
from ..._plan.modules import RunModule, cluster_id_of, raft_info
from ..._plan.plan import Plan
from ..._plan.result import ModuleResult


class Current(t.NamedTuple):
    """The history of a running cluster.

    - `lineage`: the one under which its snapshots are saved.
    - `is_known`: that is more than a guess, so it may decide which snapshot is restored.
    - `doubt`: the reason why that history's files may be another side's, and must not be deleted.
    """

    lineage: Lineage
    is_known: bool = False
    doubt: str = ""

    @property
    def known(self) -> Lineage | None:
        return self.lineage if self.is_known else None


def location(plan: Plan) -> tuple[str, str]:
    """Return the directory of the controller's snapshots, and the cluster's name in theirs. It may contain a slash."""
    return os.path.split(f"{plan.paths.snapshots}/{plan.name}")


def read_nodes(run_module: RunModule) -> list[NodeStatus]:
    """Return the servers' statuses, or none. A database can be dumped while its servers are down."""
    return list(raft_info(run_module, probe=False, tolerate=True, timeout=5).get("nodes", ()))


def running_cluster_id(run_module: RunModule) -> str:
    """Return the cluster's ID, or an empty string."""
    return cluster_id_of(read_nodes(run_module))


def recorded(run_module: RunModule) -> Lineage | None:
    """Return the lineage in the cluster's record, or None if there is none or it cannot be read."""
    result = run_module("snapshot_history", tolerate=True)
    return tuple(result["lineage"]) if result.get("has_record") else None


def current(plan: Plan, run_module: RunModule, nodes: t.Sequence[NodeStatus]) -> Current:
    """Ask the cluster for its history, and remember the result, because a restore replaces the cluster's record."""
    cluster_id = cluster_id_of(nodes)
    if plan.in_database or not cluster_id:
        return Current(())
    result = find(plan, nodes, recorded(run_module))
    if result.is_known and not result.doubt:
        memory = members.read_if_intact(plan.paths.mark)
        # A snapshot of another cluster or side must not replace the record.
        if memory and memory.cluster_id in ("", cluster_id) and not _is_other_side(memory, nodes):
            with contextlib.suppress(OSError):
                _remember(plan, memory._replace(cluster_id=cluster_id, lineage=result.lineage))
    return result


def find(plan: Plan, nodes: t.Sequence[NodeStatus], recorded_lineage: Lineage | None) -> Current:
    """Return the history that follows from the cluster's record, cluster.json and the controller's snapshots."""
    cluster_id = cluster_id_of(nodes)
    doubt = ""
    try:
        memory = members.read(plan.paths.mark)
    except (OSError, ValueError):
        memory = None
        doubt = f"{plan.paths.mark} cannot be read. The playbook build writes it again"
    if memory and memory.cluster_id not in ("", cluster_id):
        memory = None
    is_other_side = memory is not None and _is_other_side(memory, nodes)
    if memory and memory.lineage is not None and not is_other_side:
        return Current(history.resolve(recorded_lineage or (), memory.lineage), is_known=True)

    directory, cluster = location(plan)
    files = _listed(directory)
    derived = history.newest_descendant(recorded_lineage or (), history.derived_ancestors(files, cluster, cluster_id))
    if recorded_lineage is not None:
        lineage = recorded_lineage if is_other_side else derived
        return Current(lineage, lineage == recorded_lineage, doubt)
    if memory and is_other_side:
        other_lineage = memory.lineage or derived
        if other_lineage:
            doubt = f"the leader is none of the servers in {plan.paths.mark}, so it may be an old side"
        return Current(other_lineage[:-1], doubt=doubt)
    if memory is None or plan.schedule_state == "present":  # The snapshot job knows better.
        return Current(derived, doubt=doubt)
    # Version 0.6.0 has noted the history only in these files.
    if derived:
        has_evidence = history.id_of(derived) in names.recorded_ancestors(files, cluster, cluster_id)
    else:
        has_evidence = bool(names.of_cluster(files, cluster, cluster_id))
    return Current(derived, has_evidence)


def _is_other_side(memory: members.Members, nodes: t.Sequence[NodeStatus]) -> bool:
    """Return whether the leader is none of the recorded servers, and none of them follows it."""
    leaders = [node for node in nodes if node.get("is_leader")]
    addresses = {node.get("leader_address") for node in leaders} - {"", None}
    urls = {node["url"] for node in nodes if node in leaders or node.get("leader_address") in addresses}
    return bool(urls) and urls.isdisjoint(url.rstrip("/") for url in memory.servers)


def note_origin(plan: Plan, snapshot_path: str) -> None:
    """Record the history of a snapshot that was copied here, so that the next history descends from it."""
    name = names.SnapshotName.parse(os.path.basename(snapshot_path))
    if name and name.history:
        with contextlib.suppress(OSError):  # Recording the next history then fails too, with a warning.
            record_ancestors(plan, name.cluster_id, (name.history,))


def start(plan: Plan, run_module: RunModule, history_id: str, is_copy: bool = True) -> ModuleResult:
    """Record a new history in the cluster and on the controller, unless an earlier run has. Return a step's result.

    A cluster that `is_copy` has its data from a snapshot, which may be of any history.
    """
    if not history_id or plan.check_mode:
        return {}
    cluster_id = running_cluster_id(run_module)
    result = run_module("snapshot_history", tolerate=True, started=history_id)
    lineage = tuple(result.get("lineage", ()))
    if not result.get("has_record"):
        lineage = (*sorted(_predecessors(plan, cluster_id, is_copy) - {history_id}), history_id)
    warnings = []
    if result.get("failed"):
        warnings.append(
            f"the new history of the snapshots was not written to {record.PATH}: {result['msg']}. A snapshot job that "
            "is installed later may not learn of it"
        )
    failures = []
    try:
        _remember(plan, members.Members(plan.name, cluster_id, plan.api()["url"], lineage))
    except OSError as exc:
        failures.append(f"{plan.paths.mark}: {exc.strerror}")
    try:
        record_ancestors(plan, cluster_id, lineage)
    except OSError as exc:
        failures.append(f"{plan.paths.snapshots}: {exc.strerror}")
    if failures:
        warnings.append(
            f"the new history of the snapshots was not recorded in {', or in '.join(failures)}. The snapshots that "
            "this controller saves may continue the old history"
        )
    return {"changed": bool(result.get("changed")), "warnings": warnings}


def _predecessors(plan: Plan, cluster_id: str, is_copy: bool) -> set[str]:
    """Return the ancestors of a new history, for a cluster that has no record."""
    memory = members.read_if_intact(plan.paths.mark)
    remembered = memory.lineage if memory and memory.cluster_id == cluster_id else None
    if remembered is not None and not is_copy:
        return set(remembered)
    directory, cluster = location(plan)
    derived = history.newest_descendant((), history.derived_ancestors(_listed(directory), cluster, cluster_id))
    return {*(remembered or ()), *derived}


def _remember(plan: Plan, memory: members.Members) -> None:
    """Write cluster.json, if the cluster has a lasting directory on this controller. Raises OSError."""
    has_home = os.path.isdir(plan.paths.home) and not ephemeral.loss_error(plan.paths.home)
    if has_home and memory.cluster_id and not plan.check_mode:
        members.write(plan.paths.mark, memory)


def record_ancestors(plan: Plan, cluster_id: str, lineage: Lineage) -> None:
    """Write the missing records of a history's ancestors beside the controller's snapshots. Raises OSError."""
    directory, cluster = location(plan)
    if not cluster_id or plan.check_mode or ephemeral.loss_error(directory):
        return
    for file, text in names.ancestor_records(cluster, cluster_id, lineage).items():
        if not os.path.exists(f"{directory}/{file}"):
            durable.make_directories(directory)
            durable.write_note(f"{directory}/{file}", text)


def stored_descendants(plan: Plan, nodes: t.Sequence[NodeStatus], job_record: record.Record | None) -> dict[str, str]:
    """Return the histories that descend from the running cluster's, each with the place that has its files.

    The snapshot job reports those at its target, which the controller may be unable to read.
    """
    has_record = job_record is not None and job_record.is_ours
    job_record = job_record or record.Record()
    running = find(plan, nodes, history.parse(job_record.lineage) if has_record else None)
    places = {}
    for history_id in history.parse(job_record.descendants):
        if history_id not in (running.known or ()):
            places[history_id] = job_record.target
    directory, cluster = (plan.schedule.directory, plan.name) if plan.schedule else location(plan)
    if running.is_known:
        ancestors = history.derived_ancestors(_listed(directory), cluster, cluster_id_of(nodes))
        places.update(dict.fromkeys(history.descendants(running.lineage, ancestors), directory))
    return places


def descendant_warnings(plan: Plan, name: names.SnapshotName) -> list[str]:
    """Warn if a new snapshot will rank below another history's. This controller may have missed the start of that."""
    directory, cluster = location(plan)
    ancestors = history.derived_ancestors(_listed(directory), cluster, name.cluster_id)
    descendants = history.descendants(history.parse(name.history), ancestors)
    if not descendants:
        return []
    return [
        f"{directory} has the later history {descendants[-1]}, whose snapshots a rebuild would prefer to this one. If "
        f"another controller has recovered or rebuilt these servers, copy its cluster.json to {plan.paths.mark}. If "
        "that history is abandoned, as after a rehearsal, remove it (docs/operate/scheduled-snapshots.md)"
    ]


def _listed(directory: str) -> list[str]:
    return os.listdir(directory) if os.path.isdir(directory) and os.access(directory, os.R_OK) else []
