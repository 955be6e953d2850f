# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks before the votes move to the active zone. raft_peer moves them, as it does for any change of roles."""

from __future__ import annotations

import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._base.results import Preflight
from ....module_utils._base.symptoms import UNREACHED
from ....module_utils._base.text import assignment
from ....module_utils._base.waiter import Waiter
from ....module_utils._cluster.models import VOTER
from ....module_utils._cluster.raft.membership import AUTOPILOT_LAG_S
from ....module_utils._features.status.evidence import Evidence
from ..._plan import zones
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import ModuleResult
from ..._plan.run_inputs import RunInputs
from ..status.evidence import gather
from .plan import BuildPlan

POLL_INTERVAL_S = 1.0


def plan_switchover(inputs: RunInputs, run_module: RunModule, preflight: Preflight) -> BuildPlan:
    """Describe the switchover that the inventory asks for, if any. Raise RaftError if it must not begin."""
    if error := zones.product_error(inputs, preflight["product"], preflight["versions"]):
        raise RaftError(error)
    is_unknown = preflight["initialized"] and preflight["token"] and not preflight["roles"]
    return {
        "switchover": _checked(inputs, run_module, preflight["roles"], "Nothing was changed"),
        "checks_switchover": bool(inputs.active_zone) and is_unknown and not inputs.check_mode,
    }


def check_after_unseal(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Make the same checks for a cluster that had no leader when the run began."""
    if plan["voters"] or plan["non_voters"]:
        roles = run_module("raft_peer", node_ids=[])["members"]
        _checked(inputs, run_module, roles, "The servers are unsealed, and their roles are unchanged")
    return {}


def _checked(inputs: RunInputs, run_module: RunModule, roles: t.Mapping[str, str], outcome: str) -> str:
    members = inputs.members.items()
    losing = [host for host, member in members if member.non_voter and roles.get(member.node_id) == VOTER]
    if not inputs.active_zone or not losing:
        return ""
    change = f"the votes of {', '.join(losing)} move to the zone {inputs.active_zone}"
    refusal = f"With this inventory, {change}. {outcome}"
    current_zone = f"holdfast_active_zone={inputs.zones[losing[0]]}"

    if not inputs.confirms(inputs.name) or not inputs.playbook.creates_cluster:
        raise RaftError(
            f"{refusal}. If the inventory is outdated, set {current_zone} there. To switch over, run the playbook "
            f"build with {assignment('confirm', inputs.name)}"
        )
    if left_out := [host for host in inputs.wanted if host not in inputs.play_hosts]:
        raise RaftError(f"{refusal}, because the play leaves out {', '.join(left_out)}. Run it without --limit")
    if reasons := _lasting_obstacles(inputs, run_module):
        raise RaftError(
            f"{refusal}, because a switchover needs every member: {'; '.join(reasons)}. Repair that with "
            f"{current_zone} first; the playbook status has the remedies",
            UNREACHED,
        )
    return f"switchover: {change}"


def _lasting_obstacles(inputs: RunInputs, run_module: RunModule) -> list[str]:
    """Return the obstacles that remain once autopilot has had time to catch up with an election."""
    for _round in Waiter(AUTOPILOT_LAG_S).rounds(POLL_INTERVAL_S):
        evidence = gather(inputs, raft_info(run_module, read_metrics=False), inputs.described())
        reasons = obstacles(evidence)
        may_pass = all(server.unsealed and server.member for server in evidence.servers)
        if not reasons or not may_pass:
            break
    return reasons


def obstacles(evidence: Evidence) -> list[str]:
    """Describe each server that is not known to be an unsealed member with the whole log."""
    if evidence.observed.view is None:
        return [f"the membership cannot be read ({evidence.observed.membership_error})"]
    reasons = [f"the member {member.node_id} is not in this run" for member in evidence.unmatched]
    if not evidence.voters:
        reasons.append("no host of the active zone is in this run")
    for server in evidence.servers:
        if server.member is None:
            reasons.append(f"{server.name} is not a member")
        elif not server.unsealed:
            reasons.append(f"{server.name} is sealed or stopped")
        elif not server.member.healthy:
            reasons.append(f"{server.name} is behind, or not known to be healthy")
    return reasons
