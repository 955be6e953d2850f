# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The cluster that is to get a snapshot, as it was before the restore."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ..._base.errors import ApiError
from ..._base.products import VAULT, Product
from ..._http.client import Client
from ..models import Node, Server
from ..session import Cluster, read_nodes, try_node
from .metadata import SnapshotContents
from .present import present_state


@dataclasses.dataclass(frozen=True)
class Destination:
    """The status of the leader and of all servers. `present` is the start of the state, if the token may read it."""

    leader: Node
    product: Product | None
    present: SnapshotContents | None = None
    nodes: t.Sequence[Node] = ()
    members: t.Sequence[Server] = ()

    def left_out(self) -> list[str]:
        """Return the members that were sealed or unreachable before the restore, and so are not waited for.

        One without a known address is named by its node ID.
        """
        nodes = [node for node in self.nodes if not node.removed]
        names = [node.url for node in nodes if node.sealed or not node.reachable]
        if len(nodes) < len(self.members):
            failing = [member for member in self.members if member.healthy is False]
            names += [member.node_id for member in failing if member.api_address not in names]
        return names

    def is_vault(self, url: str) -> bool:
        return any(node.url == url and node.product == VAULT.name for node in self.nodes)


def observe(cluster: Cluster, leader: Client, product: Product | None) -> Destination:
    """Read the state of every known server, and let `cluster` forget the addresses that are no member's."""
    members: t.Sequence[Server] = ()
    with contextlib.suppress(ApiError):
        members = cluster.view_at(leader).servers  # also learns the addresses of all servers
    nodes = read_nodes(cluster.urls, cluster.settings)
    other_urls = _non_members(nodes, members, cluster.settings.user_urls) - {leader.url}
    cluster.urls = [url for url in cluster.urls if url not in other_urls]
    member_nodes = [node for node in nodes if node.url not in other_urls]
    return Destination(try_node(leader), product, present_state(leader), member_nodes, members)


def _non_members(nodes: t.Sequence[Node], members: t.Sequence[Server], user_urls: t.Sequence[str]) -> set[str]:
    """Return the addresses that the restore can ignore, because no member depends on them.

    A sealed or stopped member may have no known address, and any server with data may then be that member.
    """
    member_urls = {member.api_address for member in members}
    given_urls = {url.rstrip("/") for url in user_urls}
    located = [node for node in nodes if node.url in member_urls and (node.reachable or node.url in given_urls)]
    others = [node for node in nodes if node.url not in member_urls and not node.removed]
    if members and len(located) == len(members):
        return {node.url for node in others}
    return {node.url for node in others if node.reachable and not node.initialized}
