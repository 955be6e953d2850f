# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Followers with another version than the leader's. This module does no I/O.

OpenBao 2.6 has renamed the service that carries their heartbeats. Raft still works between the versions, but autopilot
soon calls such a follower unhealthy. An upgrade could then never finish, so the follower's own status decides.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.address import endpoint
from ..._base.products import OPENBAO, version_numbers
from ..models import ClusterView, Node

RENAMED_IN = "2.6"
MAX_LAG = 1000  # In log entries, as in autopilot's default for max_trailing_logs.


def breaks_heartbeats(versions: t.Iterable[str]) -> bool:
    """Return whether some of these versions of OpenBao cannot exchange heartbeats. Unknown versions do not count."""
    known = [numbers for numbers in map(version_numbers, versions) if numbers]
    return bool(known) and min(known) < version_numbers(RENAMED_IN) <= max(known)


def is_too_old(product: str, version: str, leader: Node) -> bool:
    """Return whether a server cannot follow `leader`. OpenBao and Vault cannot read data that a newer version wrote."""
    if not version or product != leader.product:
        return False
    return version_numbers(version) < version_numbers(leader.version)


def with_addresses(view: ClusterView, nodes: t.Sequence[Node]) -> ClusterView:
    """Return `view` with the API addresses that the leader would have learned from heartbeats.

    This finds only members with the default cluster address, which is the port after that of the API.
    """
    urls = {}
    for node in _followers_without_heartbeats(nodes):
        host, port = endpoint(node.url)
        urls[host, port + 1] = node.url
    for server in view.servers:
        url = urls.get(endpoint(server.address))
        if url and not server.api_address:
            view = view.having(dataclasses.replace(server, api_address=url))
    return view


def correct_health(view: ClusterView, nodes: t.Mapping[str, Node]) -> ClusterView:
    """Return `view` with the members that lack only heartbeats marked healthy. `nodes` has their status by node ID."""
    leader = nodes.get(view.leader_id)
    if leader is None:
        return view
    node_ids = [node_id for node_id, node in nodes.items() if follows_without_heartbeats(node, leader)]
    return _with_healthy(view, node_ids)


def correct_health_by_count(view: ClusterView, nodes: t.Sequence[Node]) -> ClusterView:
    """Return `view` with all voters marked healthy, if enough followers lack nothing but heartbeats.

    There must be one such follower for each voter but the leader. They can only be counted, because the caller has no
    node IDs, and the leader learns API addresses from heartbeats.
    """
    view = with_addresses(view, nodes)
    non_voter_urls = [server.api_address for server in view.servers if not server.voter]
    followers = [node for node in _followers_without_heartbeats(nodes) if node.url not in non_voter_urls]
    other_voters = [server.node_id for server in view.voters if not server.leader]
    if len(followers) < len(other_voters):
        return view
    return _with_healthy(view, other_voters)


def follows_without_heartbeats(node: Node, leader: Node) -> bool:
    """Return whether a server keeps up with the leader's log, and its version cannot send heartbeats to that leader."""
    if {node.product, leader.product} != {OPENBAO.name}:
        return False
    if not breaks_heartbeats([node.version, leader.version]):
        return False
    if node.sealed or node.leader_address != leader.leader_address:
        return False
    if not node.applied_index or not leader.applied_index:
        return False
    return leader.applied_index - node.applied_index <= MAX_LAG


def _followers_without_heartbeats(nodes: t.Sequence[Node]) -> list[Node]:
    leader = next((node for node in nodes if node.is_leader), None)
    if leader is None:
        return []
    return [node for node in nodes if follows_without_heartbeats(node, leader)]


def _with_healthy(view: ClusterView, node_ids: t.Collection[str]) -> ClusterView:
    """Return `view` with these members marked healthy, unless they have failed the test of the log."""
    for server in view.servers:
        if server.node_id in node_ids and server.healthy is False and not server.behind:
            view = view.having(dataclasses.replace(server, healthy=True))
            view = dataclasses.replace(view, failure_tolerance=view.spare_voters)
    return view
