# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for the old members that return after a quorum recovery, or still run after their removal. No I/O."""

from __future__ import annotations

import typing as t

from ..._cluster.raft import removed
from ..._cluster.split_brain import describe_rivals, rival_leaders
from . import remedies
from .evidence import Evidence, ServerFacts
from .finding import Command, Diagnosis, only_if, playbook

TAKE_BACK = "The playbook recover_quorum stops the old members, keeps their data aside, and joins those of the group"


def _leaders(evidence: Evidence) -> dict[str, str]:
    """Return the node ID of each server that leads the cluster or a copy of it, by the server's name."""
    servers = [server for server in evidence.servers if server.node.is_leader and not evidence.is_foreign(server)]
    if not rival_leaders(server.node for server in servers):
        servers = servers[:1]
    leaders = {server.name: server.node_id for server in servers}
    for host in evidence.controller.retired_leaders:
        leaders[host] = evidence.controller.retired[host]
    return leaders


def _take_back(evidence: Evidence) -> Command:
    """Return the command that stops the old members which can be reached."""
    former = [server for server in evidence.servers if evidence.is_former_member(server)]
    left_out = [server.name for server in former if server.probe.port == "silent"]
    left_out += [host for host, node_id in evidence.controller.retired.items() if node_id in evidence.lost_members]
    variables = {"remove": ",".join(left_out)} if left_out else {}
    return playbook("recover_quorum", confirm=evidence.controller.cluster_name, **variables)


def two_leaders(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find two servers that lead with the same cluster ID. Only the record of a recovery says which one is right."""
    leaders = _leaders(evidence)
    if len(leaders) < 2:
        return
    recovered = [name for name, node_id in leaders.items() if node_id not in evidence.lost_members]
    if len(recovered) != 1:
        yield Diagnosis(
            "",
            describe_rivals(leaders),
            "No record of a recovery shows which side is the old one. Stop all servers of the side that you give up, "
            "and run the playbook status again (docs/operate/quorum-loss.md)",
        )
        return
    old = ", ".join(name for name in leaders if name not in recovered)
    yield Diagnosis(
        "",
        f"the cluster has two leaders: {recovered[0]} leads the recovered side, and {old} leads the old one",
        f"Send clients only to the side of {recovered[0]}. {TAKE_BACK}",
        [_take_back(evidence)],
    )


def old_leader(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find an old member that leads while the recovered servers have no leader."""
    old = [name for name, node_id in _leaders(evidence).items() if node_id in evidence.lost_members]
    if not old:
        return
    survivors = ", ".join(server.name for server in evidence.servers if server.report.lost_members)
    former = [server for server in evidence.servers if evidence.is_former_member(server)]
    yield Diagnosis(
        "",
        f"{old[0]} leads the cluster from before the recovery, and the recovered side of {survivors} has no leader",
        "Stop all old members, and run the playbook status again",
        [remedies.systemctl(server, "stop") for server in former if server.node.reachable],
    )


def former_member(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server of the inventory that a recovery has left out. Starting or unsealing it would do harm."""
    if not evidence.is_former_member(server):
        return None
    cause = f"{server.label} has not been a member since the quorum was recovered"
    if not evidence.observed.leader:
        return Diagnosis(server.name, cause, "Do not start or unseal it. Bring the recovered servers back first")
    if server.probe.port != "silent":
        return Diagnosis(server.name, f"{cause}, and still has its old data", TAKE_BACK, [_take_back(evidence)])
    commands = []
    if all(other.probe.port == "silent" for other in evidence.servers if evidence.is_former_member(other)):
        take_back = playbook("recover_quorum", confirm=evidence.controller.cluster_name)
        commands = only_if("the lost hosts are back", [take_back])
    remedy = "Run recover_quorum when it is back. If it is lost for good, take it out of the inventory"
    return Diagnosis(server.name, f"{cause}, and cannot be reached", remedy, commands)


def retired_serving(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a removed server that answers reads."""
    return _retired(evidence, removed.READING, "still serves its old data, even to revoked tokens")


def retired_unsealed(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a removed server that has the cluster's keys in memory, but answers no reads."""
    return _retired(evidence, removed.UNSEALED, "is still unsealed, and may forward requests")


def _retired(evidence: Evidence, state: str, fault: str) -> t.Iterator[Diagnosis]:
    for host, host_state in evidence.controller.retired_states.items():
        if host_state == state:
            cause = f"the retired host {host} is no member, but its server {fault}"
            yield Diagnosis(host, cause, "Stop its service, or let shrink do that", [playbook("shrink", remove=host)])
