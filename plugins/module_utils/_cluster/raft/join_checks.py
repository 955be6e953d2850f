# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The refusals of a server that must not join."""

from __future__ import annotations

from ..._base.address import is_same_address, is_same_url
from ..._base.errors import RaftError, Refused, Unreachable
from ..._base.products import HOLDFAST
from ..._base.symptoms import next_playbook
from ..._base.text import PLAYBOOK_COMMAND, playbook_arguments
from ..models import ClusterView, Node, Server
from ..session import Cluster, read_node, read_nodes, try_node
from .mixed_versions import is_too_old

MOVE = "stop it, move its data directory away, start it, and run again"


def check_server(node: Node, node_id: str) -> None:
    """Raise Refused for a server that reports its removal, or whose storage cannot be part of a cluster."""
    if node.outside and node.has_unshareable_storage:
        raise Refused(
            f"{node.url} has {node.storage_type} storage, not Raft, so it cannot join; nothing was changed. Give it "
            'storage "raft" in its configuration, restart it, and run again'
        )
    if node.removed:
        raise Refused(
            f"{node.url} was removed from its cluster and still holds its old data. If a playbook removed it, "
            f"finish the removal with the playbook shrink and -e holdfast_remove={node_id}; otherwise {MOVE}"
        )


def check_version(node: Node, cluster: Cluster) -> None:
    """Raise Refused for a new server that is older than the leader. holdfast's versions can follow each other."""
    if node.product == HOLDFAST.name:
        return
    try:
        leader = try_node(cluster.leader(confirm=False), only_seal=True)
    except Unreachable:  # The joining server may reach members that this machine does not.
        return
    if is_too_old(node.product, node.version, leader):
        raise Refused(
            f"{node.url} runs {node.product} {node.version}, but the leader runs {leader.version}, which no older "
            f"version can follow; nothing was changed. Install {leader.version} or later there, and run again"
        )


def check_members(node: Node, node_id: str, cluster: Cluster, view: ClusterView, replace: bool) -> None:
    """Raise Refused if the membership shows that the server must not join as `node_id`."""
    member = view.get(node_id)
    if member is None and node.initialized and not node.sealed:
        leader = _read_leader(cluster)
        shares_storage = node.shared and node.outside and node.cluster_id == leader.cluster_id
        if not shares_storage:
            raise Refused(_unlisted_server_message(node, node_id, leader, view))
    if not node.outside:
        return
    if member and member.voter and not replace:
        raise taken(node_id, node.url)
    if member and member.api_address and not is_same_url(member.api_address, node.url):
        _check_gone(member, node.url, cluster, view, replace)
    if node.product != HOLDFAST.name:  # Only holdfast stores a new address.
        _check_leader_address(view)


def taken(node_id: str, url: str, host: str = "") -> Refused:
    """Return the error for a joining server that has no data, but has the node ID of an existing voter.

    Only a playbook knows the name of its `host`.
    """
    removal = playbook_arguments("shrink", remove=host or node_id, wipe="false")
    cause = f"{node_id} is a voter of this cluster already, but {url} is empty"
    if host:
        return Refused(
            f"{cause}; nothing was changed. If it is another server, give it its own holdfast_node_id. If it lost its "
            "disk, remove the old member with this command, and then repeat this run",
            next_playbook(removal),
        )
    return Refused(
        f"{cause}: give it another node_id, or, if it lost its disk, remove the old member first. With modules, use "
        "raft_peer with state=absent, or replace. With playbooks, run this with the name of its host: "
        f"{PLAYBOOK_COMMAND}{removal}"
    )


def _check_leader_address(view: ClusterView) -> None:
    """Raise Refused if a new member would look for the leader at an address that it no longer has."""
    leader = view.leader
    if leader and view.leader_cluster_addr and not is_same_address(view.leader_cluster_addr, leader.address):
        raise Refused(
            f"the cluster knows its leader {leader.node_id} at {leader.address}, but its cluster_addr is "
            f"{view.leader_cluster_addr}, and a new member would be given the old address; nothing was changed. Set "
            "cluster_addr back, or store the new address as docs/operate/change-address.md describes"
        )


def other_cluster_message(node: Node) -> str:
    return (
        f"{node.url} is a server of another cluster (cluster_id {node.cluster_id or 'unknown'}), and would lose "
        f"that data by joining: check the address in the inventory. If that cluster is no longer needed, {MOVE}"
    )


def _check_gone(member: Server, url: str, cluster: Cluster, view: ClusterView, replace: bool) -> None:
    """Raise Refused if the member that has the node ID of the server at `url` may still run at another address."""
    address = member.api_address
    advice = f"give {url} another node_id"
    in_use = Refused(f"{member.node_id} is in use by the server at {address}; {advice}")
    if member.healthy:
        raise in_use
    if member.healthy is False:
        return
    (old_node,) = read_nodes([address], cluster.settings)
    # Members that share an address are behind a load balancer, so the response may be another one's.
    is_shared = any(other.api_address == address for other in view.without(member.node_id).servers)
    if old_node.reachable and not is_shared:
        if not old_node.outside and not old_node.removed:
            raise in_use
    elif not replace and not old_node.is_port_closed:
        raise Refused(
            f"{member.node_id} may be in use by the server at {address}, because neither it nor the leader reports "
            f"its health; {advice}. If that server is gone, set replace, or remove its member first"
        )


def _unlisted_server_message(node: Node, node_id: str, leader: Node, view: ClusterView) -> str:
    """Return the error message for an unsealed server that the leader does not list as `node_id`.

    The server may hold the only copy of its data, so the message never advises wiping it unconditionally.
    """
    member_ids = [server.node_id for server in view.servers if is_same_url(server.api_address, node.url)]
    same_cluster_id = node.cluster_id and node.cluster_id == leader.cluster_id
    # A cluster that was restored from this one's snapshot has the same cluster_id, but a different leader.
    both_have_leader = node.leader_address and leader.leader_address
    has_other_leader = both_have_leader and not is_same_url(node.leader_address, leader.leader_address)
    if member_ids or (same_cluster_id and not has_other_leader):
        owner = member_ids[0] if member_ids else "a server"
        return (
            f"{node.url} belongs to {owner} of this cluster, which has no member {node_id}: give each host its own "
            f"address and its own, unchanged node_id. If that server was removed from the cluster, {MOVE}"
        )
    return other_cluster_message(node)


def _read_leader(cluster: Cluster) -> Node:
    """Return the leader's state, or an empty Node if it does not respond."""
    try:
        return read_node(cluster.leader())
    except RaftError:
        return Node(url="")
