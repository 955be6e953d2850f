# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A build that starts only some servers of a cluster without a leader. It may have to end without one."""

from __future__ import annotations

from ....module_utils._base.results import Preflight
from ....module_utils._base.waiter import Waiter
from ....module_utils._features.servers.preflight import ELECTION_WAIT_S
from ..._plan import command_line
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..status import leaders
from ..status.show import POLL_INTERVAL_S
from .plan import BuildPlan

WITHOUT_LEADER: BuildPlan = {
    "joining": [],
    "voters": [],
    "non_voters": [],
    "checks_switchover": False,
    "enables_audit": False,
    "ends_unsealed": False,
    "configures": False,
}


def plan_election(inputs: RunInputs, preflight: Preflight) -> BuildPlan:
    """Return the plan entries that say whether the run can count on a leader."""
    is_repair = preflight["initialized"] and not preflight["has_leader"] and not preflight["joining"]
    if not is_repair or is_quorum(inputs, set(inputs.play_hosts)):
        return {"may_lack_quorum": False, "activates_first": not inputs.leave_sealed}
    if inputs.check_mode:  # The run unseals no server, so there is no election.
        return {**WITHOUT_LEADER, "may_lack_quorum": False, "activates_first": False}
    return {"may_lack_quorum": True, "activates_first": False}


def check_election(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Return the plan `entries` that leave out the work for a leader, unless the cluster gets one.

    The cluster may have other voters than the inventory, so even a minority gets the time for one election.
    """
    for _round in Waiter(min(ELECTION_WAIT_S, inputs.wait_timeout)).rounds(POLL_INTERVAL_S):
        nodes = leaders.read_nodes(inputs, run_module, inputs.wanted)
        unsealed_hosts = {host for host, node in nodes.items() if not node.sealed}
        if is_quorum(inputs, unsealed_hosts) or any(node.is_leader for node in nodes.values()):
            return {"entries": {}}
    warning = (
        "Too few servers are unsealed to elect a leader, so this run applies no roles, configuration or snapshot "
        f"schedule. To start the others and finish: {command_line.for_this_inventory('build', inputs.variables)}"
    )
    return {"entries": WITHOUT_LEADER, "warnings": [warning]}


def is_quorum(inputs: RunInputs, hosts: set[str]) -> bool:
    """Return whether these hosts have a majority of the inventory's votes."""
    voters = {host for host, member in inputs.members.items() if not member.non_voter}
    return len(voters & hosts) > len(voters) / 2
