# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of the playbooks seal and unseal, except for the report of seal."""

from __future__ import annotations

import contextlib
import os

from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.seal.rekey import BEFORE
from ....module_utils._features.servers.data_key import can_miss_key
from ....module_utils._features.servers.returned import Returned
from ..._ansible.result_channel import warning_line
from ..._plan import changes, command_line, login_options, members
from ..._plan.modules import NO_TOKEN, RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..servers import data_key
from ..status import closing, leaders, successors
from .plan import UnsealPlan

CATCH_UP_TIMEOUT_S = 15
NO_RESTARTS = "unseal uses only the API"


def warn_of_new_leader(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> Plan:
    """Predict the effects of a change of leader, if --limit seals the leader. A real run seals first."""
    if not inputs.check_mode or not inputs.left_out(inputs.wanted):
        return {}
    with contextlib.suppress(RaftError):  # Nothing may keep the servers from being sealed.
        if any(node.is_leader for node in leaders.read_nodes(inputs, run_module, inputs.play_hosts).values()):
            successors.prepare_move(inputs, run_module, inputs.described())
    return {}


def plan_unseal(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> UnsealPlan:
    """Plan to unseal the lost hosts of a quorum recovery last, so that the recovered servers lead by then.

    A lost host in holdfast_remove stays sealed. With an active zone, all hosts there belong to the lost site.
    """
    lost = members.lost_hosts(inputs.paths.mark)
    left_out = [host for host in inputs.removed if host in lost or inputs.active_zone]
    hosts = [host for host in inputs.groups[inputs.group] if host in inputs.play_hosts and host not in left_out]
    servers = inputs.servers(hosts)
    return {
        "play_urls": [server.url for server in servers.values()],
        "lost_urls": [server.url for host, server in servers.items() if host in lost],
    }


def check_unseal(inputs: RunInputs, run_module: RunModule, plan: Plan) -> ModuleResult:
    """Run the closing check, and report the servers that needed no key, and those that need a restart."""
    hosts = [host for host in inputs.play_hosts if "before" in plan and host in plan["before"]["unsealed"]]
    notes = [f"already unsealed: {', '.join(hosts)}"] if hosts else []
    returned = _read_returned(inputs, run_module, plan)
    in_doubt = [host for host, state in returned.states.items() if state["has_key"] is None]
    if in_doubt and returned.rotated_at:
        notes.append(data_key.describe_rotation(in_doubt, returned.rotated_at))
    lacking = {host: NO_RESTARTS for host, state in returned.states.items() if state["has_key"] is False}
    warnings = data_key.describe_left_out(lacking, lambda words: _command(inputs, words))
    try:
        return closing.check_result(inputs, run_module, plan, [*notes, *map(warning_line, warnings)])
    except RaftError as exc:
        raise RaftError("\n".join([str(exc), *warnings])) from exc


def _read_returned(inputs: RunInputs, run_module: RunModule, plan: Plan) -> Returned:
    """Return the states of the servers that this run has unsealed, and that can miss a new data key."""
    nothing = Returned({}, rotated_at="", is_denied=False)
    if "before" not in plan or len(plan["members"]) == 1:
        return nothing
    returned = [host for host in changes.in_run(plan, inputs.wanted) if host not in plan["before"]["unsealed"]]
    hosts = []
    for host, node in leaders.read_nodes(inputs, run_module, returned).items():
        is_unsealed = not node.sealed or host in changes.unsealed_hosts(inputs, plan)
        if is_unsealed and can_miss_key(node):
            hosts.append(host)
    if not hosts:
        return nothing
    timeout = 0 if inputs.check_mode else min(CATCH_UP_TIMEOUT_S, inputs.wait_timeout)
    try:
        return data_key.read_states(run_module, plan, hosts, wait_timeout=timeout)
    except RaftError:  # This playbook must work without a usable token.
        return data_key.read_states(run_module, plan, hosts, wait_timeout=timeout, **NO_TOKEN)


def _command(inputs: RunInputs, words: str) -> str:
    """Return the command for a playbook, with this run's options unless they name one key holder's key or old keys."""
    has_old_keys = os.path.basename(inputs.paths.keys.shares_file).startswith(BEFORE)
    if has_old_keys or inputs.variables.flag("holdfast_partial"):
        login = "" if command_line.is_awx_job(inputs.variables) else login_options.of_this_run()
        return command_line.for_another_controller(words, inputs.variables) + login
    return command_line.for_this_inventory(words, inputs.variables)
