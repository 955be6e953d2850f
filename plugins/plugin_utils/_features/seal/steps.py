# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of the playbooks seal and unseal, except for the report of seal."""

from __future__ import annotations

import contextlib
import os

from ....module_utils._base.errors import RaftError
from ....module_utils._base.text import PLAYBOOK_COMMAND
from ....module_utils._cluster.seal.rekey import BEFORE
from ....module_utils._features.servers.data_key import KeyState, can_miss_key
from ..._plan import changes, command_line
from ..._plan.modules import NO_TOKEN, RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..servers import data_key
from ..status import closing, leaders, successors

CATCH_UP_TIMEOUT_S = 15
NO_RESTARTS = "unseal uses only the API"


def warn_of_new_leader(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> Plan:
    """Warn of the effects of a change of leader, if --limit seals the leader and leaves other servers in service."""
    if not inputs.left_out(inputs.wanted):
        return {}
    with contextlib.suppress(RaftError):  # Nothing may keep the servers from being sealed.
        if any(node.is_leader for node in leaders.read_nodes(inputs, run_module, inputs.play_hosts).values()):
            successors.prepare_move(inputs, run_module, inputs.described())
    return {}


def without_lost_site(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> Plan:
    """Keep the playbook unseal from the hosts in holdfast_remove, if there is an active zone."""
    if not inputs.active_zone:
        return {}
    return {"play_urls": [member.url for host, member in inputs.members.items() if host in inputs.play_hosts]}


def check_unseal(inputs: RunInputs, run_module: RunModule, plan: Plan) -> ModuleResult:
    """Run the closing check, and report the servers that needed no key, and those that need a restart."""
    hosts = [host for host in inputs.play_hosts if "before" in plan and host in plan["before"]["unsealed"]]
    notes = [f"already unsealed: {', '.join(hosts)}"] if hosts else []
    warnings = _data_key_warnings(inputs, run_module, plan)
    try:
        return closing.check_result(inputs, run_module, plan, [*notes, *(f"WARNING: {text}" for text in warnings)])
    except RaftError as exc:
        raise RaftError(". ".join([str(exc), *warnings])) from None


def _data_key_warnings(inputs: RunInputs, run_module: RunModule, plan: Plan) -> list[str]:
    """Return the warnings about the servers that this run has unsealed, and that may have missed a new data key."""
    if "before" not in plan or len(plan["members"]) == 1:
        return []
    returned = [host for host in changes.in_run(plan, inputs.wanted) if host not in plan["before"]["unsealed"]]
    hosts = []
    for host, node in leaders.read_nodes(inputs, run_module, returned).items():
        is_unsealed = not node.sealed or host in changes.unsealed_hosts(inputs, plan)
        if is_unsealed and can_miss_key(node):
            hosts.append(host)
    if not hosts:
        return []
    timeout = 0 if inputs.check_mode else min(CATCH_UP_TIMEOUT_S, inputs.wait_timeout)
    # A stored token may show that the key was never replaced. A command for it could prompt.
    sources = {"token": inputs.variables.text("holdfast_token"), "token_file": plan["api"]["token_file"]}
    try:
        states = data_key.read_states(run_module, plan, hosts, wait_timeout=timeout, **sources)
    except RaftError:  # This playbook must work without a usable token.
        states = data_key.read_states(run_module, plan, hosts, wait_timeout=timeout, **NO_TOKEN)
    suspects = {}
    for host, state in states.items():
        if not state["has_key"]:
            suspects[host] = KeyState(has_key=state["has_key"], obstacle=NO_RESTARTS)
    return data_key.describe_left_out(suspects, lambda words: _command(inputs, words))


def _command(inputs: RunInputs, words: str) -> str:
    """Return the command for a playbook. It must not repeat the file with one key holder's key, or with old keys."""
    has_old_keys = os.path.basename(inputs.paths.keys.shares_file).startswith(BEFORE)
    if has_old_keys or inputs.variables.flag("holdfast_partial"):
        return f"{PLAYBOOK_COMMAND}{words}"
    return command_line.for_this_inventory(words, inputs.variables)
