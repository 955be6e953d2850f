# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for a drill: the host that runs it, and where its snapshot and keys come from."""

from __future__ import annotations

import time
import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.backup import history
from ....module_utils._cluster.models import Node
from ....module_utils._features.drill.selection import Selection
from ..._actions.release.download import is_download
from ..._plan.inventory.values import RunVariables, absolute
from ..._plan.modules import NO_TOKEN, RunModule, raft_info
from ..._plan.plan import Options, Plan
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given
from ..snapshot import histories, holders
from .plan import DrillPlan


def read_drill(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> DrillPlan:
    """List the hosts that could run the drill. Raise RaftError if this kind of cluster allows none.

    In a workflow, only say so, because that must not prevent its upgrades.
    """
    reason = _obstacle(inputs, verdict="No drill is possible", verb="Test")
    if not reason:
        return {"no_drill": "", **_search(inputs)}
    if inputs.variables.text("holdfast_result_snapshot"):
        return {"no_drill": reason}
    raise RaftError(reason)


def read_recovery(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> DrillPlan:
    """List the hosts that could open a snapshot. Raise RaftError if this kind of cluster does not allow that."""
    if reason := _obstacle(inputs, verdict="No snapshot can be opened", verb="Use"):
        raise RaftError(reason)
    return _search(inputs)


def plan_drill(inputs: RunInputs, run_module: RunModule, plan: DrillPlan) -> DrillPlan:
    """Plan the drill. In an AWX workflow, it tries the snapshot that an earlier job has saved."""
    return plan_sandbox(inputs, run_module, plan, inputs.variables.path("holdfast_result_snapshot"))


def _search(inputs: RunInputs) -> DrillPlan:
    """Return the plan entries for the search for a host."""
    return {"inspecting": _candidates(inputs), "listing": holders.listing(inputs, not snapshot_given(inputs))}


def _candidates(inputs: RunInputs) -> list[str]:
    if chosen_host := inputs.variables.text("holdfast_drill_host"):
        return [chosen_host]
    return [host for host in inputs.play_hosts if host in inputs.wanted]


def _obstacle(inputs: RunInputs, verdict: str, verb: str) -> str:
    """Return the reason why the inventory allows no drill, or an empty string."""
    if inputs.in_database:
        return f"{verdict}, because the data is in PostgreSQL. {verb} the database's own backups instead"
    if inputs.leave_sealed and not inputs.variables.text("holdfast_restore_shares_file"):
        return (
            f"{verdict}, because the key holders have the unseal keys. Give enough of them in "
            "holdfast_restore_shares_file"
        )
    return ""


def plan_sandbox(
    inputs: RunInputs, run_module: RunModule, plan: DrillPlan, workflow_snapshot: str, before: int = 0
) -> DrillPlan:
    """Choose the host, and the options of raft_drill that hold no secret.

    The cluster need not respond, and no token is needed.
    """
    errors = {host: inputs.registered(host).host_info.get("error") for host in plan["inspecting"]}
    info = raft_info(run_module, probe=False, tolerate=True, timeout=5, **NO_TOKEN)
    nodes = dict(zip(inputs.wanted, info.nodes))
    usable = [host for host, error in errors.items() if not error]
    if not usable:
        reasons = "; ".join(f"{host}: {error}" for host, error in errors.items())
        raise RaftError(f"no host can run the drill: {reasons}")
    usable.sort(key=lambda name: _rank(nodes.get(name)))
    cluster_ids = {node.cluster_id for node in nodes.values() if node.cluster_id}
    cluster_id = cluster_ids.pop() if len(cluster_ids) == 1 else ""
    # The cluster's record needs a token. The host's snapshot job remembers the same history.
    lineage = histories.find(inputs, list(nodes.values()), in_cluster=None).known if cluster_id else None

    def choose(files: t.Mapping[str, int]) -> str:
        wanted = inputs.variables.text("holdfast_drill_from")
        return Selection.of(files, "", inputs.name, wanted, cluster_id, time.time(), before, lineage).name.file

    uses_target = inputs.schedule is not None and not snapshot_given(inputs)
    has_leader = any(node.is_leader for node in nodes.values())
    host, elsewhere = holders.find(inputs, run_module, usable, choose, reads_record=uses_target and has_leader)
    running = {"cluster_id": cluster_id, "lineage": history.to_option(lineage), "elsewhere": elsewhere}
    return {"drilling": host, "drill": {**running, **_options(inputs, host, workflow_snapshot)}}


def _rank(node: Node | None) -> int:
    """Return how unsuitable a server's host is. A standby is best, and the leader is worst."""
    if node and node.is_leader:
        return 2
    if node and node.reachable:
        return 0
    return 1


def _options(inputs: RunInputs, host: str, workflow_snapshot: str) -> Options:
    variables = inputs.variables
    host_variables = RunVariables(inputs.hostvars[host])
    other_shares = variables.path("holdfast_restore_shares_file")
    stored_snapshot = variables.text("holdfast_drill_from")
    path = snapshot_given(inputs)
    if not path and not inputs.schedule:
        path = inputs.paths.snapshots
        if workflow_snapshot and not stored_snapshot:
            path = workflow_snapshot
    extras_variable = "holdfast_node_extras" if host_variables.has("holdfast_node_extras") else "holdfast_extras"
    extras = list(host_variables.names(extras_variable))
    if inputs.pgp_keys:
        extras.append("pgp")
    return {
        "path": path,
        "snapshot": stored_snapshot,
        "shares_file": other_shares or inputs.paths.keys.shares_file,
        "shares_command": [] if other_shares else inputs.paths.keys.shares_command,
        "seal_key_files": [inputs.paths.seal_key, inputs.paths.previous_seal_key],
        "package": _package(inputs, host_variables),
        "extras": extras,
        "archive_cache": host_variables.text("holdfast_node_archive_cache"),
        "python": host_variables.text("holdfast_node_python"),
    }


def _package(inputs: RunInputs, host_variables: RunVariables) -> str:
    """Return the archive or release that the inventory names, so that the drill can rehearse the upgrade to it."""
    for name in ("holdfast_node_archive", "holdfast_release"):
        package = host_variables.text(name)
        if package not in ("", "auto"):
            return package if is_download(package) else absolute(package)
    return "" if inputs.service else "auto"
