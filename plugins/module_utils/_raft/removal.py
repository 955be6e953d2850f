# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Selection of the members that an inventory wants to remove. This module does no I/O.

A host's name often differs from its node ID, so hosts are matched to members by address first and by node ID second. If
an unmatched host might be a member under another name and address, nothing is removed.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api.models import ClusterView, Node
from ansible_collections.holdfast.raft.plugins.module_utils._products import KINDS


class Host(t.NamedTuple):
    """A server as the inventory describes it."""

    host: str
    node_id: str
    url: str
    cluster_addr: str = ""


@dataclasses.dataclass(frozen=True)
class RemovalPlan:
    """The result of matching an inventory to a cluster's members.

    - `leave`, `stay`: the members to remove and to keep.
    - `unnamed`: the members that match no host.
    - `called`: the node ID of each matched host.
    - `problem`: the reason why no member may be removed, if any.
    - `answering`: the addresses of the removed members that would keep serving their old data.
    """

    leave: tuple[str, ...]
    stay: tuple[str, ...]
    unnamed: tuple[str, ...]
    called: dict[str, str]
    problem: str = ""
    answering: tuple[str, ...] = ()


def leaving(
    view: ClusterView, nodes: t.Mapping[str, Node], wanted: t.Sequence[Host], going: t.Sequence[Host], only: bool
) -> RemovalPlan:
    """Work out which cluster members to remove, if the inventory hosts in `going` leave and those in `wanted` stay.

    Unless `only` is set, members that match no host are removed too. `nodes` maps each URL to its state.
    """
    found = {host.host: view.meant(host.node_id, host.url, host.cluster_addr) for host in [*wanted, *going]}
    called = {host: server.node_id for host, server in found.items() if server}
    members = [server.node_id for server in view.servers]
    unnamed = [node_id for node_id in members if node_id not in called.values()]
    named = [called[host.host] for host in going if host.host in called]
    leave = [node_id for node_id in members if node_id in named or (node_id in unnamed and not only)]
    kept = {called[host.host]: host.host for host in wanted if host.host in called}
    both = [f"{host.host} and {kept[called[host.host]]}" for host in going if called.get(host.host) in kept]
    problem = f"{both[0]} of the inventory are the same member" if both else ""
    if not problem and unnamed:
        alive = all(server.healthy for server in view.servers if server.node_id in unnamed)
        ours = {
            nodes[host.url].cluster_id for host in [*wanted, *going] if host.host in called and host.url in nodes
        } - {""}
        doubtful = [
            host.host
            for host in (going if only else [*wanted, *going])
            if host.host not in called and not _outside(nodes.get(host.url), ours, alive)
        ]
        if doubtful:
            problem = (
                f"it is not known whether {', '.join(doubtful)} of the inventory is one of the members "
                f"{', '.join(unnamed)}"
            )
    stay = tuple(node_id for node_id in members if node_id not in leave)
    gone = [nodes.get(server.api_address) for server in view.servers if server.node_id in leave]
    answering = tuple(
        node.url for node in gone if node and node.product and not node.sealed and not KINDS[node.product].leaves_sealed
    )
    return RemovalPlan(tuple(leave), stay, tuple(unnamed), called, problem, answering)


def _outside(node: Node | None, clusters: t.Collection[str], alive: bool) -> bool:
    """Return whether the server `node` is known not to be a member of the cluster.

    `clusters` holds the cluster IDs that known members report. A server that refuses connections counts as no member
    only with `alive`, which means that every member it could be is healthy.
    """
    if node is None:
        return False
    if not node.reachable:
        return alive and "refused" in node.error
    return node.outside or node.removed or bool(node.cluster_id and clusters and node.cluster_id not in clusters)
