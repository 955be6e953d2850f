# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of the playbooks seal and unseal."""

from __future__ import annotations

from ..._plan import changes
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from ..status import closing, leaders, show


def without_lost_site(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> Plan:
    """Keep the playbook unseal from the hosts in holdfast_remove, if there is an active zone."""
    if not inputs.active_zone:
        return {}
    return {"play_urls": [member.url for host, member in inputs.members.items() if host in inputs.play_hosts]}


def check_unseal(inputs: RunInputs, run_module: RunModule, plan: Plan) -> ModuleResult:
    """Run the closing check, and add the servers that needed no key to its report."""
    hosts = [host for host in inputs.play_hosts if "before" in plan and host in plan["before"]["unsealed"]]
    notes = [f"already unsealed: {', '.join(hosts)}"] if hosts else []
    return closing.check_result(inputs, run_module, plan, notes)


def report_seal(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Return which servers raft_seal has sealed according to `result`, and the state of all the others."""
    sealed = []
    hosts_by_state: dict[str, list[str]] = {"already sealed": [], "still unsealed": [], "no response": []}
    for host, node in leaders.read_nodes(inputs, run_module, inputs.groups[inputs.group]).items():
        if node.url in inputs.result["sealed"]:
            sealed.append(host)
        elif not node.reachable:
            hosts_by_state["no response"].append(host)
        else:
            hosts_by_state["already sealed" if node.sealed else "still unsealed"].append(host)

    lines = changes.describe(inputs, [Change(f"sealed {', '.join(sealed)}")] if sealed else [])
    lines += [f"{state}: {', '.join(hosts)}" for state, hosts in hosts_by_state.items() if hosts]
    if not (inputs.check_mode or hosts_by_state["still unsealed"] or hosts_by_state["no response"]):
        lines.append(f"cluster {inputs.name} is sealed")
    return {"summary": show.as_message(lines)}
