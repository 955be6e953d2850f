# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks that keep a playbook from changing a cluster that has two leaders, or from giving it a second one."""

from __future__ import annotations

import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._base.results import Preflight
from ....module_utils._cluster.models import Node
from ....module_utils._cluster.split_brain import describe_rivals, rival_leaders, still_lost
from ....module_utils._features.status import reading
from ..._plan import members
from ..._plan.inventory.hosts import api_address
from ..._plan.modules import ANONYMOUS, RunModule
from ..._plan.run_inputs import RunInputs

STATUS_TIMEOUT_S = 3


def statuses(run_module: RunModule, urls: t.Iterable[str], timeout: int = STATUS_TIMEOUT_S) -> list[Node]:
    """Return the status of the server at each address."""
    return run_module(reading.read_statuses, url=list(urls), timeout=timeout, **ANONYMOUS)


def read_nodes(inputs: RunInputs, run_module: RunModule, hosts: t.Iterable[str]) -> dict[str, Node]:
    """Return the status of each host's server. Of several hosts with one address, only the first is listed."""
    host_of: dict[str, str] = {}
    for host in hosts:
        host_of.setdefault(api_address(host, inputs.hostvars[host]), host)
    if not host_of:
        return {}
    return {host_of[node.url]: node for node in statuses(run_module, host_of)}


def rivals(inputs: RunInputs, run_module: RunModule, hosts: t.Iterable[str]) -> list[str]:
    """Return those of the hosts that lead copies of one cluster. There are none, or at least two."""
    hosts = list(hosts)
    if len(hosts) < 2:
        return []
    return _rivals_among(read_nodes(inputs, run_module, hosts))


def _rivals_among(nodes: t.Mapping[str, Node]) -> list[str]:
    leading = rival_leaders(nodes.values())
    return [host for host, node in nodes.items() if node in leading]


def two_leaders_error(leaders: t.Sequence[str]) -> RaftError:
    return RaftError(
        f"The cluster has two leaders: {' and '.join(leaders)} each lead a copy of it. Nothing was changed. The "
        "playbook status names the old side, and how to stop it"
    )


def check_one_leader(nodes: t.Mapping[str, Node]) -> None:
    """Raise RaftError if two of the hosts lead. The run would reach only one of them, and maybe the wrong one."""
    if leaders := _rivals_among(nodes):
        raise two_leaders_error(leaders)


def rival_warnings(inputs: RunInputs, run_module: RunModule, hosts: t.Iterable[str]) -> list[str]:
    """Return a warning if two of the hosts lead, or if the check fails. This is for a run that must not stop now."""
    try:
        leaders = rivals(inputs, run_module, hosts)
    except RaftError as exc:
        return [f"The check for a second leader failed ({exc}). Run the playbook status afterwards"]
    if not leaders:
        return []
    remedy = "Stop all servers of the side that you give up. Until then, most playbooks refuse to run"
    return [f"{describe_rivals(leaders)}. {remedy}"]


def lost_members(inputs: RunInputs, preflight: Preflight) -> set[str]:
    """Return the node IDs that a quorum recovery has left out, as far as the inspected hosts know.

    If the run leaves out hosts, the survivor may be one of them, so the controller's record counts too.
    """
    recorded: list[str] = []
    if inputs.left_out(inputs.wanted):
        lost_hosts = members.lost_hosts(inputs.paths.mark)
        recorded += [member.node_id for host, member in inputs.members.items() if host in lost_hosts]
    for host in inputs.play_hosts:
        recorded += inputs.registered(host).inspection.get("lost_members", ())
    return still_lost(recorded, preflight["leader"], preflight["roles"])


def check_former_members(inputs: RunInputs, preflight: Preflight) -> None:
    """Raise RaftError if the run would start servers that have the data from before a recovery, or let them connect."""
    lost = lost_members(inputs, preflight)
    if preflight["roles"]:
        lost |= {inputs.members[host].node_id for host in _maybe_lost(inputs)} - set(preflight["roles"])
    former = []
    for host, member in inputs.members.items():
        has_data = host in inputs.play_hosts and inputs.registered(host).inspection.get("has_data")
        if member.node_id in lost and (has_data or member.node_id == preflight["leader"]):
            former.append(host)
    if former:
        raise RaftError(
            f"{', '.join(former)}: no longer in the cluster, and still with the old data. Such servers can elect a "
            "second leader, so nothing was changed. After a recovery, the playbook recover_quorum lets them join "
            f"again. To go on without them, set holdfast_remove={','.join(former)}"
        )


def _maybe_lost(inputs: RunInputs) -> list[str]:
    """Return the hosts that count as lost unless they are members, because the record may be outside the run."""
    if inputs.active_zone:
        return list(inputs.members)
    if not inputs.left_out(inputs.wanted):
        return []
    return [host for host in inputs.members if inputs.registered(host).inspection.get("raft_address")]
