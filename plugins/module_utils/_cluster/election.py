# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The wait for a leader after servers have restarted.

Without a leader, no server tells who the members are. The election may need servers that only a later task unseals, so
this wait is limited, and its end is no error.
"""

from __future__ import annotations

import typing as t

from .._base.address import is_same_url
from .._base.errors import Unreachable
from .._base.products import HOLDFAST
from .._base.waiter import Waiter
from .._http.client import Client, Settings
from .models import Node
from .session import POLL_INTERVAL_S, read_nodes, routes, try_node
from .workers import impatient

FIRST_ELECTION_S = 35.0  # After their start, OpenBao and Vault wait 15 to 30 seconds, unless they have one member.


def wait_for_leader(client: Client, other_urls: t.Sequence[str], waiter: Waiter) -> bool:
    """Return whether the server of `client` or one of the others has a leader. Wait only while they could elect one."""
    other_urls = [url for url in other_urls if not is_same_url(url, client.url)]
    settings = impatient(client.settings)
    for _round in waiter.at_most(FIRST_ELECTION_S).rounds(POLL_INTERVAL_S):
        node = try_node(client)  # A new leader responds only when it has loaded its mounts.
        if has_leader(node, settings):
            return True
        others = read_nodes(other_urls, settings)
        if any(has_leader(other, settings) for other in others):
            return True
        if not may_elect([node, *others]):
            break
    return False


def has_leader(node: Node, settings: Settings) -> bool:
    """Return whether a server leads, or names a leader that works. OpenBao and Vault keep naming their last one."""
    if node.is_leader or not node.ha_enabled:
        return True
    if not node.leader_address:
        return False
    (leader,) = read_nodes([node.leader_address], settings)
    if leader.reachable:
        return leader.leader_address == node.leader_address
    try:
        return routes(Client(node.url, settings))  # The standby may reach a leader that this machine does not.
    except Unreachable:
        return False


def may_elect(nodes: t.Sequence[Node]) -> bool:
    """Return whether most of the servers that are known to have data can vote. Sealed holdfast servers do."""
    members = [node for node in nodes if node.initialized]
    sealed = [node for node in members if node.sealed and node.product != HOLDFAST.name]
    return not sealed or 2 * len(sealed) < len(members)


def no_leader_warning(url: str) -> str:
    """Return the warning for an unsealed server whose cluster has no leader."""
    return (
        f"the membership of {url} is not confirmed: it is unsealed, but its cluster has no leader yet. Start and "
        "unseal the other servers, unless later tasks do"
    )
