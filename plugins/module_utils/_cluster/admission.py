# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The faults of a join after the leader has admitted the server. No I/O.

An empty server does not tell its cluster address, so neither fault can be foreseen.
"""

from __future__ import annotations

from .._base.address import is_same_address
from .models import ClusterView, Node, Server

START_EMPTY = "stop it, move its data directory away, start it, and let it join again"
MISSING_DATA_REMEDY = (
    "If that port is blocked, open it, and the server gets the data by itself. If its cluster_addr or its listener is "
    f"wrong, correct that. After any restart, it cannot finish this join: {START_EMPTY}"
)


def lacks_data(node: Node, member: Server) -> bool:
    """Return whether a member runs without serving, and has confirmed no log entry to the leader."""
    is_waiting = node.reachable and not node.removed and (node.sealed or node.outside)
    return is_waiting and not member.voter and not member.healthy and not member.last_index


def describe_missing_data(name: str, member: Server | None = None) -> str:
    """Return the cause for a server that was admitted and got no data. Only its `member` has the address."""
    address = f"its cluster address {member.address}" if member else "its cluster address (cluster_addr)"
    return f"{name} was admitted to the cluster, but has not received the data: the leader tries it at {address}"


def describe_restart(name: str) -> str:
    """Return the error for an OpenBao or Vault server that has Raft state, but calls itself uninitialised."""
    return (
        f"{name} has the Raft state of an earlier join, and was restarted before it received the data, so every join "
        f"fails. Check its cluster_addr and its cluster port. Then {START_EMPTY}"
    )


def displaced(before: ClusterView | None, after: ClusterView | None, node_id: str) -> list[Server]:
    """Return the members that OpenBao or Vault has removed, because `node_id` has joined with their cluster address."""
    if before is None or after is None:
        return []
    gone = [server for server in before.servers if after.get(server.node_id) is None]
    newcomer = after.get(node_id)
    if newcomer is None:  # A leader removes itself for its own address, and can then no longer add the server.
        return [server for server in gone if server.leader]
    return [server for server in gone if is_same_address(server.address, newcomer.address)]


def describe_displacement(member: Server, node_id: str, after: ClusterView) -> str:
    """Return which member has left, why, and how to bring it back."""
    role = "voter" if member.voter else "member"
    return (
        f"the leader has removed the {role} {member.node_id}, because {node_id} has joined with its cluster address "
        f"{member.address}. The voters are now {', '.join(server.node_id for server in after.voters)}. To bring "
        f"{member.node_id} back, stop {node_id}, remove its member (raft_peer with state=absent), and give it its own "
        "cluster_addr. Then, on both servers: stop it, move its data directory away, start it, and join it (raft_join)"
    )
