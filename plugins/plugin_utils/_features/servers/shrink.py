# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for removing members from a cluster and wiping their hosts."""

from __future__ import annotations

import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.text import assignment
from ....module_utils._cluster.models import ClusterView
from ....module_utils._cluster.raft import removal
from ....module_utils._features.status.state import ClusterState
from ..._ansible.result_channel import warning_line
from ..._plan import command_line
from ..._plan.modules import RunModule, membership_symptoms, raft_info
from ..._plan.plan import Plan
from ..._plan.run_inputs import RETIRED, RunInputs
from ..status import leaders
from . import departures, firewall, replacement
from .plan import Departures, ShrinkPlan

Members = t.Iterable[t.Mapping[str, t.Any]]


def all_hosts(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> ShrinkPlan:
    """List the hosts of the group, and the removed and retired hosts."""
    return {"all_hosts": list(dict.fromkeys([*inputs.groups[inputs.group], *inputs.leavers]))}


def shrink(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ShrinkPlan:
    """Plan the removal. Raise RaftError if it might remove a different member than intended."""
    leavers = inputs.servers(host for host in inputs.leavers if host not in inputs.wanted)
    urls = [member.url for member in inputs.servers(inputs.groups[inputs.group]).values()]
    rivals = leaders.rivals(inputs, run_module, [*inputs.wanted, *leavers])
    if rivals:
        urls = [inputs.members[host].url for host in rivals if host in inputs.wanted]
        if len(urls) != 1:
            raise leaders.two_leaders_error(rivals)
    with replacement.explained(inputs, run_module):
        info = raft_info(run_module, probe=False, url=urls)
        if not info.members:
            raise RaftError(f"The membership cannot be read: {info.membership_error}", *membership_symptoms(info))
    removals = leaving(info, map(vars, inputs.members.values()), map(vars, leavers.values()), only=bool(inputs.removed))
    if rivals and removals.leave:  # The old side still lists the recovered servers, but not the other way round.
        raise leaders.two_leaders_error(rivals)
    if removals.problem:
        raise RaftError(f"{removals.problem}. Nothing was removed. {removals.remedy}")
    if not removals.stay:
        raise replacement.error(inputs, removals.leave)
    leaving_servers = departures.find(inputs, run_module, info, removals)
    responding = [server["name"] for server in leaving_servers["servers"] if server["is_alive"]]
    check_unnamed(inputs, info, removals, responding)
    if len(removals.stay) < 2 and len(info.members) > 2 and inputs.variables.text("holdfast_confirm") != inputs.name:
        raise RaftError(
            f"Of the {len(info.members)} members of the cluster {inputs.name} only {''.join(removals.stay)} would "
            "be left, so that one lost disk would cost all data. Nothing was changed; to confirm, set "
            f"{assignment('confirm', inputs.name)}"
        )
    wipes = inputs.variables.flag("holdfast_wipe", True)
    wiped = list(leavers) if wipes else []
    replaced = [] if wipes else _replaced_hosts(inputs, leaving_servers)
    steps_by_warning = _not_wiped(inputs, info, removals, [*wiped, *replaced])
    staying = [member.node_id for member in info.members if member.node_id not in removals.leave]
    # A wanted server may be in the middle of its join.
    staying += [member.node_id for member in inputs.members.values()]
    rules = firewall.removal(inputs, [*inputs.wanted, *leavers], staying)
    return {
        "urls_to_call": urls,
        "firewall": rules,
        "pruning": [host for host in inputs.wanted if host in rules["node_ids"]],
        "removed": inputs.removed,
        "leaving": list(removals.leave),
        "removes_leader": _removes_leader(info, removals),
        "leaving_hosts": [host for host, node_id in removals.called.items() if node_id in removals.leave],
        "wiped": wiped,
        "departures": leaving_servers,
        "removal_warnings": [warning_line(warning) for warning in steps_by_warning],
        "removal_steps": [step._asdict() for step in (*steps_by_warning.values(), *_rejoin_steps(inputs, replaced))],
        "still_listed": " ".join(filter(None, [_still_listed(inputs, replaced), _retired_in_vain(inputs)])),
    }


def check_unnamed(
    inputs: RunInputs, info: ClusterState, removals: removal.RemovalPlan, responding: t.Iterable[str] = ()
) -> None:
    """Raise RaftError unless each member that would leave only because the inventory lacks it is known to be dead."""
    alive = set(responding)
    alive.update(member.node_id for member in info.members if member.healthy is not False)
    names = ", ".join(node_id for node_id in removals.unnamed if node_id in removals.leave and node_id in alive)
    if names:
        raise RaftError(
            f"{names}: not in the inventory group {inputs.group}, and not known to be dead. Nothing was removed. "
            "Check that Ansible has read every source of the inventory. To remove a running member, put its host "
            f"into the group {RETIRED}, or list it in the group {inputs.group} and name it in holdfast_remove"
        )


def _removes_leader(info: ClusterState, removals: removal.RemovalPlan) -> bool:
    return any(member.leader for member in info.members if member.node_id in removals.leave)


def _replaced_hosts(inputs: RunInputs, leaving_servers: Departures) -> list[str]:
    """Return the hosts that stay in the group, and whose leaving member no longer runs. build lets them join again."""
    if inputs.service:
        return []
    lost = [server["name"] for server in leaving_servers["servers"] if server["is_member"] and not server["is_alive"]]
    return [host for host in inputs.removed if host in lost and host in inputs.groups[inputs.group]]


def _rejoin_steps(inputs: RunInputs, replaced: list[str]) -> list[NextStep]:
    if not replaced:
        return []
    note = (
        f"lets {', '.join(replaced)} join again, with an empty data directory. A host that leaves for good keeps any "
        f"data and seal key: repeat shrink with holdfast_wipe=true instead, and take it out of the group {inputs.group}"
    )
    return [NextStep(command_line.for_this_inventory("build", inputs.variables), note)]


def _retired_in_vain(inputs: RunInputs) -> str:
    """Return a warning if retired hosts stay because they are also in the group, or an empty string."""
    hosts = ", ".join(host for host in inputs.leavers if host in inputs.wanted)
    if not hosts:
        return ""
    return (
        f"{hosts}: in {RETIRED}, but not removed, because it is also in the inventory group {inputs.group}. Take it "
        f"out of the group {inputs.group}, and run shrink again."
    )


def _still_listed(inputs: RunInputs, replaced: list[str]) -> str:
    """Return a warning if removed hosts are still in the group, or an empty string."""
    hosts = ", ".join(host for host in inputs.removed if host in inputs.groups[inputs.group] and host not in replaced)
    if not hosts:
        return ""
    otherwise = "the playbook status reports it as a problem" if inputs.service else "the next build lets it join again"
    return f"{hosts}: still in the inventory group {inputs.group}. Take it out of the group, or {otherwise}."


def _not_wiped(
    inputs: RunInputs, info: ClusterState, removals: removal.RemovalPlan, done: list[str]
) -> dict[str, NextStep]:
    """Map a warning for each removed member that this run does not stop or wipe to the command that does.

    The hosts in `done` need none.
    """
    hosts = {node_id: host for host, node_id in removals.called.items()}
    addresses = {member.node_id: member.address for member in info.members}
    if inputs.service:
        consequence = "its service was not stopped"
    else:
        consequence = "it was not stopped or wiped, and still has its data and any seal key"
    steps = {}
    for node_id in removals.leave:
        if node_id not in hosts:
            place = f"in the group {inputs.group}" if node_id in inputs.groups["all"] else "in the inventory"
            warning = (
                f"{node_id} ({addresses[node_id]}) leaves the cluster but is not {place}, so {consequence}. "
                f"To finish, {departures.wipe_advice(inputs)}"
            )
            condition = f"once its host is in the group {inputs.group} under that name"
            steps[warning] = departures.finish_step(inputs, node_id, condition)
        elif hosts[node_id] not in done:
            warning = (
                f"{hosts[node_id]} leaves the cluster, but holdfast_wipe is false, so {consequence}. To finish, run "
                f"this playbook again with holdfast_remove={hosts[node_id]} and holdfast_wipe=true"
            )
            steps[warning] = departures.finish_step(inputs, hosts[node_id])
    return steps


def leaving(info: ClusterState, wanted: Members, going: Members, only: bool = False) -> removal.RemovalPlan:
    """Work out which members leave if the `wanted` servers stay and the `going` servers are removed.

    If `only` is true, members that the inventory does not name stay.
    """
    nodes = {node.url: node for node in info.nodes}
    return removal.leaving(ClusterView(tuple(info.members)), nodes, _removal_hosts(wanted), _removal_hosts(going), only)


def _removal_hosts(members: Members) -> list[removal.Host]:
    hosts = []
    for member in members:
        fields = {name: member[name] for name in removal.Host._fields}
        hosts.append(removal.Host(**fields))
    return hosts
