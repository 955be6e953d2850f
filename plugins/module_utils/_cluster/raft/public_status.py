# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The signs of a server's membership in the public status. Only a token can read the members themselves."""

from __future__ import annotations

import typing as t

from ..._base.address import is_same_url
from ..._base.waiter import Waiter
from ..._http.client import Client
from ..models import Node
from ..session import POLL_INTERVAL_S, read_nodes, try_node
from ..workers import impatient


def doubt_about(node: Node, members: t.Sequence[Node], log_index: int) -> str:
    """Return why an unsealed server may not follow the leader of `members`, or "".

    `log_index` is an entry that the members have applied. A removed OpenBao server keeps naming its last leader, and
    only its log shows the removal.
    """
    if not node.leader_address:
        return "it knows no leader"
    leaders = {member.leader_address for member in members if member.leader_address}
    if not leaders:
        return _doubt_without_comparison(node, members)
    if node.leader_address not in leaders:
        return f"its leader is {node.leader_address}, and that of the cluster is {min(leaders)}"
    if node.applied_index is not None and node.applied_index < log_index:
        return "it does not receive the log of the cluster, so it may have been removed"
    return ""


def _doubt_without_comparison(node: Node, members: t.Sequence[Node]) -> str:
    """Return the doubt about a server when none of `members` names a leader.

    They may be out of reach only from this machine. A follower is then believed, because some leader has admitted it.
    """
    for member in members:
        if member.reachable:
            return f"{member.url} is sealed or knows no leader, so the two cannot be compared"
    if node.is_leader and members:
        return f"it leads a cluster, and {members[0].url} does not respond, so the two cannot be compared"
    return ""


def wait_until_following(client: Client, member_urls: t.Sequence[str], waiter: Waiter) -> str:
    """Wait until the server of `client` follows the members' leader. Return the remaining doubt, or ""."""
    other_urls = [url for url in member_urls if not is_same_url(url, client.url)]
    log_index = 0
    for _round in waiter.rounds(POLL_INTERVAL_S):
        members = read_nodes(other_urls, impatient(client.settings))
        log_index = log_index or max((member.applied_index or 0 for member in members), default=0)
        doubt = doubt_about(try_node(client), members, log_index)
        if not doubt or all(member.sealed for member in members):
            break
    return doubt


def leads_a_copy(node: Node, members: t.Sequence[Node]) -> bool:
    """Return whether a server and one of `members` lead separate clusters, as after a restore on other servers."""
    return node.is_leader and any(
        member.is_leader and member.leader_address != node.leader_address for member in members
    )
