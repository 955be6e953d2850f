# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for a configuration that fails only on the leader: which server tests it, and when it is rolled back.

See decision 42.
"""

from __future__ import annotations

import http
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.modules import RunModule, raft_info
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult, kept


def hand_over(plan: Plan, restarting: t.Sequence[str]) -> PlanResult:
    """Return the last server to restart, if one with the same change must lead first, and the servers to roll back if
    none can.

    A change of the version or the seal cannot be undone that way, and holdfast_node reports no `change` for it.
    """
    seen = {host: plan.registered(host).inspection for host in plan.wanted if host in plan.play_hosts}
    changing = [host for host in restarting if seen[host].get("restart")]
    undoable = []
    if (
        changing
        and changing[-1] == restarting[-1]
        and all(seen[host].get("change") for host in changing)
        and not plan.check_mode
    ):
        last = seen[changing[-1]]["change"]
        earlier = [
            host
            for host in seen
            if host not in restarting and not seen[host].get("restart") and seen[host].get("change") == last
        ]
        undoable = [*earlier, *changing[:-1]]  # An interrupted run has restarted the earlier ones.
    can_lead = any(not plan.members[host].non_voter for host in undoable)
    return {"handing_over": changing[-1:] if can_lead else [], "undoable": undoable}


def plan_rollback(plan: Plan, run_module: RunModule, earlier: PlanResult) -> PlanResult:
    """Plan the rollback after the failed handover in `result`.

    Raise RaftError if the configuration is not the cause.
    """
    error, stepping_down = str(plan.result["msg"]), plan.result["stepping_down"]
    info = raft_info(run_module, probe=False)
    serves = info["members"] or info["observed"]["membership_status"] == http.HTTPStatus.FORBIDDEN
    # A server that fails as the leader may give leadership back.
    came_back = stepping_down and "timed out" in error and not (info["sealed"] or info["not_answering"])
    if serves and not came_back:
        raise RaftError(error)
    fault = (
        f"With the new configuration, no server is active or serves requests as the leader. So it was rolled back on "
        f"{', '.join(earlier['undoable'])}: correct the inventory, and run again. The error was: {error.rstrip('.')}"
    )
    return {**kept(earlier), "undoing": earlier["undoable"], "fault": fault}


def plan_rollback_unless_denied(plan: Plan, run_module: RunModule, earlier: PlanResult) -> PlanResult:
    """Plan the rollback, but go on without the handover if the token may not ask the leader to step down."""
    if plan.result["stepping_down"] and plan.result["denied"]:
        return {
            **kept(earlier),
            "undoing": [],
            "warnings": ["the token may not use sys/step-down, so no other server has led before"],
        }
    return plan_rollback(plan, run_module, earlier)
