# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules that compare the servers with the cluster's membership. No I/O."""

from __future__ import annotations

import typing as t

from ..._base import server_texts
from ..._base.address import endpoint
from ..._base.errors import LoginFailed
from ..._base.products import HOLDFAST, OPENBAO
from ..._cluster import admission
from ..._cluster.models import ClusterView, Server
from ..._cluster.raft.mixed_versions import follows_without_heartbeats
from ..._host.log import names_address
from . import connections, remedies
from .evidence import Evidence, ServerFacts
from .finding import Command, Diagnosis, module, only_if, playbook

SAFE_VOTERS = 3  # the fewest voters that survive a failure
BELONGS = "it belongs in this cluster"
REJOIN = "Move its data aside, and let it join again"


def _rejoin(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands for joining again, or none while there is no leader to join."""
    return remedies.rejoin(evidence, server) if evidence.observed.leader else []


def _stop_and_rejoin(evidence: Evidence, server: ServerFacts) -> list[Command]:
    """Return the commands for joining again, for a server that must stop before its removal."""
    stop = remedies.systemctl(server, "stop")
    return [stop, *(command for command in _rejoin(evidence, server) if command != stop)]


def other_cluster(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that was initialised on its own, or that belongs to another cluster."""
    if not evidence.is_foreign(server):
        return None
    return Diagnosis(
        server.name,
        f"{server.label} belongs to another cluster: its cluster ID is {server.node.cluster_id}, not "
        f"{evidence.observed.cluster_id}",
        "If it is in the inventory by mistake, take it out. Otherwise move its data aside, and let it join this "
        "cluster",
        only_if(BELONGS, _rejoin(evidence, server)),
    )


def removed(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that still runs after its removal.

    OpenBao does not notice the removal, and keeps serving old data.
    """
    is_unlisted = server.unsealed and not server.node.outside and evidence.is_no_member(server)
    if not (server.node.removed or is_unlisted):
        return None
    return Diagnosis(
        server.name,
        f"{server.label} has been removed from its cluster, and is still running",
        "If it should be gone, stop it and take it out of the inventory. Otherwise move its data aside, and let it "
        "join again",
        only_if(BELONGS, _rejoin(evidence, server)),
    )


def unfinished_join(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that was admitted and never received the data. No unseal key can help it."""
    node = server.node
    member = server.member
    if member is None or member.last_index is None or not admission.lacks_data(node, member):
        return None
    cause = admission.describe_missing_data(server.label, member)
    commands = remedies.join_afresh(evidence, server)
    if not node.initialized:
        if server.report.has_data is False:
            return None
        remedy = "It was restarted since, and cannot finish this join. Check that address, and let it join without data"
        return Diagnosis(server.name, cause, remedy, commands)
    # A new leader has not heard from any sealed member either. Only a learner must have joined recently.
    if member.permanent_non_voter is not False and node.threshold:
        return None
    remedy = (
        "If that port is blocked, open it, and the server gets the data by itself. Otherwise correct its cluster_addr "
        "or its listener, and let it join without data"
    )
    return Diagnosis(server.name, cause, remedy, only_if("it needs a restart, or has had one", commands))


def empty_member(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a member that has lost its data."""
    if not server.empty or server.member is None:
        return None
    remedy = "Remove the old member, and let the server join again"
    return Diagnosis(
        server.name,
        f"{server.label} is a member, but it has no data: it is not initialised",
        remedy,
        _rejoin(evidence, server),
    )


def not_joined(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server of the inventory that has yet to join, or that has left."""
    node = server.node
    has_leader = bool(evidence.observed.leader)
    if (node.reachable and node.outside) or (server.empty and not has_leader):
        if node.initialized:
            state = "has not joined the cluster"
        elif node.reachable:
            state = "is not initialised"
        else:
            state = "is stopped and has no data"
        cause = f"{server.label} {state}"
        if node.has_unshareable_storage:
            cause += f", and has {node.storage_type} storage, not Raft"
            return Diagnosis(server.name, cause, 'Give it storage "raft", restart it, and let it join', [])
        if has_leader and not node.initialized and server.report.has_data:
            cause += ", but has the Raft state of an earlier join"
            return Diagnosis(server.name, cause, REJOIN, remedies.join_afresh(evidence, server))
        if has_leader:
            return Diagnosis(server.name, cause, "Let it join", remedies.join(evidence, server))
        remedy = "Let it join once the cluster has a leader. Run status again when the others are unsealed"
        return Diagnosis(server.name, cause, remedy, [])
    if node.reachable or not evidence.is_no_member(server):
        return None
    commands = []
    if server.stopped and server.report.has_data:
        commands = remedies.rejoin(evidence, server)
    elif server.stopped:
        commands = remedies.join(evidence, server)
    return Diagnosis(
        server.name,
        f"{server.label} is not a member, and does not respond ({node.error})",
        "If it has left the cluster, take it out of the inventory. Otherwise start its host, and let it join",
        commands,
    )


def login_failed(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a token command that fails. That leaves only the checks which need no token."""
    if evidence.observed.login_error:
        yield Diagnosis("", evidence.observed.login_error, LoginFailed.ADVICE)


def membership_unreadable(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a token that cannot read the membership. That could hide any fault of a member."""
    observed = evidence.observed
    if observed.leader and observed.view is None:
        if observed.membership_status == 403:
            remedy = "Use a token with the policy holdfast-status"
        else:
            remedy = "Check the leader's address, and read its log"
        yield Diagnosis("", f"the membership cannot be read: {observed.membership_error}", remedy)


def _is_failing(server: ServerFacts) -> bool:
    """Return whether a member runs, but does not keep up with the leader."""
    return server.unsealed and server.member is not None and server.member.healthy is False


def _lacks_cluster_key(evidence: Evidence, server: ServerFacts, member: Server) -> bool:
    """Return whether the logs show that a member and the leader have different keys for the cluster port.

    Only the side that connects logs the error, and a member may never try. An entry about a third member, or one that a
    later entry has superseded, proves nothing.
    """
    for leader in evidence.servers:
        if leader.member and leader.member.leader and (entry := leader.report.logged_about(member.address)):
            return server_texts.UNKNOWN_CLUSTER_KEY in entry
    view = evidence.observed.view or ClusterView(())
    followers = [other.address for other in view.servers if not other.leader and other.node_id != member.node_id]
    errors = [line for line in server.report.log if server_texts.UNKNOWN_CLUSTER_KEY in line]
    return any(not names_address(error, followers) for error in errors)


def locked_out(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a member of OpenBao or Vault that missed a restore, and so lacks the current keys of the cluster port."""
    if server.member is None or not _is_failing(server) or not _lacks_cluster_key(evidence, server, server.member):
        return None
    cause = (
        f"{server.label} is locked out: it and the leader have different keys for the cluster port, as happens if it "
        "misses a restore"
    )
    remedy = "Stop it now: it cannot catch up"
    if evidence.product == OPENBAO.name:
        remedy += ", and may still serve old secrets to old tokens"
    remedy += ". Then remove it from the cluster, move its data aside, and let it join again"
    return Diagnosis(server.name, cause, remedy, _stop_and_rejoin(evidence, server))


def _lacks_only_heartbeats(evidence: Evidence, server: ServerFacts) -> bool:
    """Return whether a member gets the log, and is unhealthy only because the leader has another version."""
    if server.member is None or server.member.behind:
        return False
    return any(follows_without_heartbeats(server.node, node) for node in evidence.nodes if node.is_leader)


def old_address(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a member that the others look for in vain at an address that it no longer has."""
    member = server.member
    expected = server.expected
    if member is None or not expected.cluster_addr:
        return None
    # A leader opens its own connections, so it stays healthy until it steps down.
    is_cut_off = any(connection.server == server.name for connection in connections.broken_connections(evidence))
    if not _is_failing(server) and not (member.leader and is_cut_off):
        return None
    is_same = endpoint(member.address) == endpoint(expected.cluster_addr)
    # The inventory need not give an unmanaged server's cluster address. A member that advertises another one has no API
    # address here.
    if is_same or (server.service and member.api_address) or _lacks_only_heartbeats(evidence, server):
        return None
    cause = f"{server.label} has moved: the cluster still knows it at {member.address}"
    if evidence.product == HOLDFAST.name and not server.service:
        return Diagnosis(server.name, cause, "Restart it with the inventory's address", [playbook("build")])
    if not member.leader:
        return Diagnosis(server.name, cause, REJOIN, _rejoin(evidence, server))
    cause += ". It can lead, but will get no log once another server leads"
    view = evidence.observed.view or ClusterView(())
    if view.healthy_voters - 1 < view.majority:
        remedy = "The others have no quorum without it. Stop the cluster, and recover it at the new addresses"
        recovery = remedies.recover_quorum(evidence, "the addresses have changed", recover_despite_quorum="true")
        return Diagnosis(server.name, cause, remedy, [playbook("seal"), *recovery] if recovery else [])
    remedy = "Stop it, so that another server leads. Then remove it, move its data aside, and let it join again"
    return Diagnosis(server.name, cause, remedy, _stop_and_rejoin(evidence, server))


def no_log(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a member that responds, but that the leader's log does not reach."""
    is_behind = server.member.behind if server.member else server.probe.behind
    if not is_behind:
        return None
    address = f", {server.member.address}" if server.member else ""
    remedy = f"The leader's log has the cause. Check whether the leader can reach its cluster address{address}"
    if failure := connections.failure_from_leader(evidence, server):
        remedy = (
            f"{failure}. Let the leader reach that address{address}: open that port in the firewall, or correct "
            "the server's listener"
        )
    elif evidence.product != HOLDFAST.name:
        remedy += (
            f". If that log says '{server_texts.UNKNOWN_CLUSTER_KEY}', the server has missed a restore: "
            "stop it, and let it join again without its data (docs/operate/troubleshooting.md)"
        )
    return Diagnosis(server.name, f"{server.label} responds, but does not receive the Raft log", remedy)


def unhealthy(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a member that autopilot calls unhealthy for no reason that is visible here."""
    if server.member is None or not _is_failing(server) or _lacks_only_heartbeats(evidence, server):
        return None
    return Diagnosis(
        server.name,
        f"the server {server.member.node_id} is not healthy",
        "After a restart, that ends within a few seconds. Otherwise check that it and the leader reach each other's "
        f"cluster port ({server.member.address}). {remedies.show_log(server)}",
    )


def _may_be_unmatched(evidence: Evidence) -> list[str]:
    """Return the servers that match no member, but may be one under another node ID and address."""
    names = []
    for server in evidence.servers:
        is_outside = server.node.reachable and server.node.outside
        if server.member is None and not is_outside and not server.node.removed:
            names.append(server.name)
    return names


def dead_member(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find unhealthy members that match no server. They count against the quorum."""
    candidates = _may_be_unmatched(evidence)
    for member in evidence.unmatched:
        if member.healthy is not False:
            continue
        # A server that is down, and that matches no member, is the cause.
        is_explained = any(server.name in candidates and not server.unsealed for server in evidence.servers)
        if evidence.controller.changes_cluster and member.node_id in evidence.controller.leaving_ids:
            yield Diagnosis(member.node_id, f"the retired member {member.node_id} is dead", "Remove it with shrink")
        elif evidence.controller.changes_cluster and not is_explained:
            cause = f"the member {member.node_id} ({member.address}) is not healthy, and matches no host"
            yield Diagnosis(member.node_id, cause, "After a change, that can pass. Run the playbook status")
        elif evidence.has_inventory and not candidates:
            cause = f"the member {member.node_id} ({member.address}) is dead, and is not in the inventory"
            yield Diagnosis(member.node_id, cause, "Remove it", [remedies.remove_dead(evidence, member.node_id)])
        elif not is_explained:
            remedy = (
                "If it is one of the inventory's hosts, set that host's holdfast_node_id. If it is gone, remove it "
                "with shrink"
            )
            yield Diagnosis(member.node_id, f"the server {member.node_id} is not healthy", remedy)


def unknown_member(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find members that the inventory does not name, and that are not known to be dead."""
    names = [member.node_id for member in evidence.unmatched if member.healthy is not False]
    candidates = _may_be_unmatched(evidence)
    host_urls = [server.node.url for server in evidence.servers]
    if names and evidence.has_inventory:
        if candidates:
            remedy = f"Set holdfast_node_id for {', '.join(candidates)}"
        elif any(member.api_address in host_urls for member in evidence.unmatched):
            remedy = "They share a host's API address, as behind a load balancer. Add each one with its own address"
        else:
            remedy = "Add them. To remove them, add their hosts to the group holdfast_retired, and run shrink"
        yield Diagnosis("", f"members that the inventory does not name: {', '.join(names)}", remedy)


def health_unknown(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find members whose health neither autopilot nor their own API reveals. One of them could be dead."""
    view = evidence.observed.view
    names = [member.node_id for member in evidence.unmatched if member.healthy is None]
    if view and names:
        remedy = "Give the API address of every member, or let autopilot report their health"
        yield Diagnosis("", f"it is not known whether {', '.join(names)} are healthy: {view.silence}", remedy)


def _lacks_vote(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    member = server.member
    if member is None or server.expected.non_voter or not server.unsealed:
        return None
    if member.voter and not member.permanent_non_voter:
        return None
    if not member.permanent_non_voter:
        return Diagnosis(
            server.name, f"{server.label} has no vote yet", "Autopilot promotes it once it has caught up and is stable"
        )
    command = module("raft_peer", node_ids=[member.node_id], role="voter") if server.service else playbook("build")
    state = "is marked as a non-voter, and will lose its vote" if member.voter else "has no vote"
    remedy = "Promote it" if evidence.controller.active_zone else "Promote it, or set holdfast_node_non_voter for it"
    return Diagnosis(server.name, f"{server.label} {state}", remedy, [command])


def _surplus_voters(evidence: Evidence) -> list[ServerFacts]:
    """Return the servers that vote, although the inventory makes them non-voters."""
    return [
        server for server in evidence.servers if server.expected.non_voter and server.member and server.member.voter
    ]


def unwanted_vote(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find voters that should be non-voters. Either a change of roles is due, or the inventory is outdated."""
    surplus = _surplus_voters(evidence)
    if not surplus:
        return
    controller = evidence.controller
    cause = f"the inventory gives no vote to {', '.join(server.name for server in surplus)}, and the cluster does"
    if controller.active_zone:
        correction = f"set holdfast_active_zone to {surplus[0].expected.zone}"
    else:
        correction = "set holdfast_node_non_voter to false for the hosts that should vote"
    voter_ids = [server.member.node_id for server in evidence.voters if server.member]
    if not voter_ids:
        yield Diagnosis("", cause, f"None of the inventory's voters is a member, so {correction}, and run status again")
        return
    if not evidence.managed:
        command = module("raft_peer", node_ids=voter_ids, non_voters=[server.node_id for server in surplus])
    elif controller.active_zone:
        command = playbook("build", confirm=controller.cluster_name)
    else:
        command = playbook("build")
    remedy = f"If the inventory is outdated, {correction}. Otherwise apply its roles"
    yield Diagnosis("", cause, remedy, only_if("the inventory is right", [command]))


def needed_vote(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a member without a vote in a cluster that would survive a failure only with it."""
    view = evidence.observed.view
    needed = view is not None and len(view.voters) < SAFE_VOTERS <= len(evidence.voters) and evidence.has_inventory
    return _lacks_vote(evidence, server) if needed else None


def no_vote(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a member that should vote according to the inventory, and does not."""
    return _lacks_vote(evidence, server) if evidence.has_inventory else None


def two_voters(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a cluster of two voters, which is less available than a single server."""
    if evidence.observed.view and len(evidence.observed.view.voters) == 2:
        yield Diagnosis("", "the cluster has two voters, so it stops if either of them fails", "Add a third voter")
