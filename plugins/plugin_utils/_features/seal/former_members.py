# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The servers that unseal leaves sealed, because they have the data from before a quorum recovery.

The playbook has no access to the hosts, so it relies on the controller's record.
"""

from __future__ import annotations

from ....module_utils._base import overrides, symptoms
from ....module_utils._base.errors import RaftError
from ....module_utils._base.text import playbook_arguments
from ..._plan import command_line, members
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import Plan
from ..._plan.run_inputs import RunInputs
from ..status import leaders


def leave_out(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> Plan:
    """Plan to unseal only the other servers. Raise RaftError if there are none.

    With an active zone, the hosts in holdfast_remove belong to the lost site, whatever the record says.
    """
    former = _find(inputs, run_module)
    if not former and not inputs.active_zone:
        return {}
    candidates = inputs.wanted if inputs.active_zone else inputs.groups[inputs.group]
    hosts = [host for host in candidates if host in inputs.play_hosts and host not in former]
    if former and not hosts:
        raise _error(inputs, former)
    return {"play_urls": [member.url for member in inputs.servers(hosts).values()]}


def check_none_was_left(inputs: RunInputs, plan: Plan) -> None:
    """Raise RaftError if the run has left out a server that is not in holdfast_remove."""
    if "play_urls" not in plan:
        return
    lost = members.lost_hosts(inputs.paths.mark)
    former = []
    for host, member in inputs.members.items():
        if host in lost and host in inputs.play_hosts and member.url not in plan["play_urls"]:
            former.append(host)
    if former:
        raise _error(inputs, former)


def _find(inputs: RunInputs, run_module: RunModule) -> list[str]:
    """Return the play's hosts that a recovery has left out, and that may still have their old data."""
    lost = members.lost_hosts(inputs.paths.mark)
    hosts = [host for host in inputs.play_hosts if host in lost and host in inputs.groups[inputs.group]]
    if not hosts:
        return []
    nodes = leaders.read_nodes(inputs, run_module, hosts)
    wiped = [host for host, node in nodes.items() if node.reachable and not node.initialized]
    rejoined = _rejoined(inputs, run_module, lost)
    former = [host for host in hosts if host not in wiped and host not in rejoined]
    return [] if former and inputs.use_override(overrides.FORMER_MEMBERS) else former


def _rejoined(inputs: RunInputs, run_module: RunModule, lost: list[str]) -> list[str]:
    """Return the lost hosts that the recovered cluster lists as members. Without a leader and a token, there are none.

    Another controller may have taken them back.
    """
    urls = [member.url for host, member in inputs.members.items() if host not in lost]
    if not urls:
        return []
    info = raft_info(run_module, url=urls, probe=False, tolerate=True, timeout=leaders.STATUS_TIMEOUT_S)
    if info.get("leader") not in urls:
        return []
    node_ids = {member["node_id"] for member in info["members"]}
    api_addresses = {member["api_address"] for member in info["members"]}
    return [
        host for host, member in inputs.members.items() if member.node_id in node_ids or member.url in api_addresses
    ]


def _error(inputs: RunInputs, former: list[str]) -> RaftError:
    words = playbook_arguments("recover_quorum", confirm=inputs.name)
    return RaftError(
        f"{', '.join(former)}: not unsealed, because a quorum recovery has left these servers out. With their old "
        f"data, they could elect a second leader. To go on without them, set holdfast_remove={','.join(former)}. If "
        f"they have joined again since then, set {overrides.FORMER_MEMBERS.setting}. To let them join when their "
        "hosts are back: "
        f"{command_line.for_this_inventory(words, inputs.variables)}",
        symptoms.ADVISED,
    )
