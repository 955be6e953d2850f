# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The signs that one cluster has become two, which happens if its old members return after a quorum recovery."""

from __future__ import annotations

import dataclasses
import time
import typing as t

from .._base.address import have_common_url
from .._base.errors import ApiError, NothingChanged, Unreachable
from .._base.waiter import Waiter
from .._http.client import Client, Settings
from .models import Node
from .session import POLL_INTERVAL_S, read_nodes
from .workers import for_each, impatient

STEP_DOWN_S = 4.0  # After an election, the last leader may need this long to notice it.


def is_foreign(node: Node, members: t.Sequence[Node]) -> bool:
    """Return whether a server has another cluster ID than all of the `members` that report one."""
    cluster_ids = {member.cluster_id for member in members if member.cluster_id and member.url != node.url}
    return bool(node.cluster_id and cluster_ids) and node.cluster_id not in cluster_ids


def rival_leaders(nodes: t.Iterable[Node]) -> list[Node]:
    """Return the leaders that have the same cluster ID as another leader."""
    leaders = [node for node in nodes if node.is_leader and node.cluster_id]
    return [node for node in leaders if any(_are_rivals(node, other) for other in leaders)]


def describe_rivals(names: t.Iterable[str]) -> str:
    """Return the sentence that names the rival leaders and the harm that they do."""
    return f"{' and '.join(names)} each lead a copy of the cluster, and accept writes that the other never gets"


def _are_rivals(one: Node, other: Node) -> bool:
    """Return whether two leaders are different servers of one cluster.

    One server may have several addresses, and several servers may advertise the address of one load balancer.
    """
    is_same_server = (one.leader_address, one.active_time) == (other.leader_address, other.active_time)
    return one.cluster_id == other.cluster_id and not is_same_server


def after_election(nodes: list[Node], settings: Settings) -> list[Node]:
    """Return the servers' status. While several claim to lead, ask those again for a few seconds."""
    uncached = dataclasses.replace(settings, recent=None)
    waiter = Waiter(STEP_DOWN_S)
    while rival_leaders(nodes) and waiter.left():
        time.sleep(POLL_INTERVAL_S)
        urls = [node.url for node in rival_leaders(nodes)]
        current = dict(zip(urls, read_nodes(urls, uncached)))
        nodes = [current.get(node.url, node) for node in nodes]
    return nodes


def check_one_leader(urls: t.Sequence[str], settings: Settings) -> None:
    """Raise NothingChanged if several addresses lead to two leaders. A task would reach only one, maybe the old one."""
    if len(urls) < 2:
        return
    anonymous = dataclasses.replace(impatient(settings), token=None)
    if len(set(for_each(urls, lambda url: _named_leader(Client(url, anonymous)))) - {""}) < 2:
        return
    nodes = read_nodes(urls, anonymous)
    named_urls = {node.leader_address for node in nodes if node.leader_address and not node.is_leader}
    unlisted = [url for url in named_urls if not have_common_url([url], urls) and not settings.refuses(url)]
    nodes += read_nodes(sorted(unlisted), anonymous)
    if rivals := rival_leaders(after_election(nodes, anonymous)):
        raise NothingChanged(
            f"the cluster has two leaders: {describe_rivals(node.url for node in rivals)}. Stop the servers of the old "
            "side, which the playbook status names. To work on one side, give only its leader's address"
        )


def _named_leader(client: Client) -> str:
    """Return the cluster address of the leader that a server names, or "". API addresses may be a load balancer's."""
    try:
        status = client.get("sys/leader").body
    except (ApiError, Unreachable):
        return ""
    return str(status.get("leader_cluster_address") or status.get("leader_address") or "")


def still_lost(recorded: t.Iterable[str], leader: str, members: t.Iterable[str]) -> set[str]:
    """Return the node IDs that a recovery has left out, and that have not joined since.

    The `recorded` ones are from the survivors' disks, which may be behind. The `members` that `leader` reports correct
    that, unless it leads the old side.
    """
    lost = set(recorded)
    return lost if leader in lost else lost.difference(members)
