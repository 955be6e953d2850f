# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for a configuration that fails only on the leader: which server tests it, and when it is rolled back.

See decision 42.
"""

from __future__ import annotations

import http
import typing as t

from ....module_utils._base import symptoms
from ....module_utils._base.errors import RaftError
from ....module_utils._base.products import HOLDFAST
from ....module_utils._base.results import Preflight
from ....module_utils._features.status.state import ClusterState
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import ModuleResult, kept
from ..._plan.run_inputs import RunInputs
from ..status import seal_migration
from .failure import rescued_symptoms
from .plan import BuildPlan


def hand_over(inputs: RunInputs, restarting: t.Sequence[str]) -> BuildPlan:
    """Plan a test of the new configuration: a restarted server must lead before the last one restarts.

    If none can lead, the `rollback_candidates` are rolled back. A new version or seal cannot be rolled back, and
    gets no test.
    """
    undoable = _undoable(inputs, restarting)
    can_lead = any(not inputs.members[host].non_voter for host in undoable)
    return {"handing_over": [restarting[-1]] if can_lead else [], "rollback_candidates": undoable}


def _undoable(inputs: RunInputs, restarting: t.Sequence[str]) -> list[str]:
    """Return the servers that get the change of the last server before it."""
    inspections = {host: inputs.registered(host).inspection for host in inputs.wanted if host in inputs.play_hosts}
    changing = [host for host in restarting if inspections[host].get("restart")]
    if inputs.check_mode or not changing or changing[-1] != restarting[-1]:
        return []
    if not all(inspections[host].get("change") for host in changing):
        return []
    last_change = inspections[changing[-1]]["change"]
    changed_by_interrupted_run = []
    for host, inspection in inspections.items():
        if host not in restarting and not inspection.get("restart") and inspection.get("change") == last_change:
            changed_by_interrupted_run.append(host)
    return [*changed_by_interrupted_run, *changing[:-1]]


def after_migration(inputs: RunInputs, preflight: Preflight, restarting: t.Sequence[str]) -> BuildPlan:
    """Plan one more restart of all servers after a migration to unseal keys.

    On OpenBao and Vault, only the one that migrates keeps the new seal's key. Another leader could save no snapshot.
    """
    is_affected = preflight["product"] != HOLDFAST.name and seal_migration.returns_to_unseal_keys(inputs)
    hosts = [host for host in inputs.wanted if host in inputs.play_hosts and host not in preflight["joining"]]
    if not is_affected or len(hosts) < 2 or inputs.check_mode:
        return {}
    if restarting:
        return {"restarting_again": hosts}
    all_stopped = not any(inputs.registered(host).inspection.get("running") for host in hosts)
    starts_cluster = inputs.playbook.builds and all_stopped and not preflight["has_leader"]
    may_restart = inputs.variables.flag("holdfast_restart", True) and not inputs.leave_sealed
    return {"restarting_again": hosts} if starts_cluster and may_restart else {}


def dead_mounts(info: ClusterState) -> list[str]:
    """Return the mounts that serve nothing. Only a leader runs their plugins."""
    return [mount.path for mount in info.observed.dead_mounts]


def check_mounts(_inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Raise RaftError if a mount served requests when the plan was made, and no longer does."""
    failed = [path for path in dead_mounts(raft_info(run_module)) if path not in plan["dead_mounts"]]
    if failed:
        raise RaftError(f"the new leader does not serve {', '.join(failed)}")
    return {}


def plan_rollback(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> BuildPlan:
    """Plan the rollback after the failed handover in `result`.

    Raise RaftError if the configuration is not the cause.
    """
    error = str(inputs.result["msg"])
    stepping_down = inputs.result["stepping_down"]
    info = raft_info(run_module, probe=False)
    serves = info.members or info.observed.membership_status == http.HTTPStatus.FORBIDDEN
    # A server that fails as the leader may give leadership back.
    has_timed_out = symptoms.TIMED_OUT in rescued_symptoms(inputs)
    came_back = stepping_down and has_timed_out and not (info.sealed or info.not_answering)
    if serves and not came_back and not inputs.result.get("checking_mounts"):
        raise RaftError(error)
    message = (
        f"With the new configuration, no server is active or serves requests as the leader. So it was rolled back on "
        f"{', '.join(plan['rollback_candidates'])}: correct the inventory, and run again. "
        f"The error was: {error.rstrip('.')}"
    )
    return {**kept(plan), "rolling_back": plan["rollback_candidates"], "rollback_reason": message}


def plan_rollback_unless_denied(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> BuildPlan:
    """Plan the rollback, but go on without the handover if the token may not ask the leader to step down."""
    if inputs.result["stepping_down"] and inputs.result["denied"]:
        warning = "the token may not use sys/step-down, so no other server has led before"
        return {**kept(plan), "rolling_back": [], "warnings": [warning]}
    return plan_rollback(inputs, run_module, plan)
