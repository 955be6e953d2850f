# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The servers of OpenBao and Vault that miss a new data key.

The leader offers a new key to its standbys for two minutes. A server that returns later unseals with the keys on its
own disk. It then receives the new ones with the log, but loads them only when it is next unsealed. Until then it looks
healthy, and seals itself if it is elected. holdfast's servers load the keys as they arrive.
"""

from __future__ import annotations

import contextlib
import typing as t

from ..._base.errors import ApiError, Forbidden, Unreachable
from ..._base.products import HOLDFAST, OPENBAO
from ..._base.waiter import Waiter
from ..._cluster.models import ClusterView, Node
from ..._cluster.raft.planner import restart_risk
from ..._cluster.raft.replication import REPLICATION_TIMEOUT_S
from ..._cluster.raft.restart_check import ClusterObservation, name_of, observe
from ..._cluster.session import Cluster, read_nodes, try_node
from ..._cluster.workers import within
from ..._http.client import Client
from ..status.data_key_probe import KEY_STATUS, read_term

FIRST_TERM = 1  # the number of a data key that has never been replaced
HEALTH_WAIT_S = 30.0  # Autopilot reports health only a while after all servers were down.
KEY_WAIT_S = 10.0  # A new leader serves requests only after a while.
NO_LEADER = "the cluster has no leader"
BEHIND = "it has not caught up with the leader"
NEEDED = "the cluster has no quorum without it"


class KeyState(t.TypedDict):
    """The facts about a server that was sealed or stopped."""

    has_key: bool | None  # None if the server does not show it
    obstacle: str  # the reason why a restart now would be useless or unsafe, or ""


class CurrentKey(t.NamedTuple):
    """The leader's data key."""

    term: int | None = None  # its number, or None if that cannot be read
    rotated_at: str = ""  # the time at which it replaced an earlier one
    is_denied: bool = False  # The token may not read it.


def can_miss_key(node: Node) -> bool:
    """Return whether a server unseals with its own copy of the keys, and keeps those."""
    return node.product != HOLDFAST.name and not node.shared


def has_key(node: Node, term: int | None) -> bool | None:
    """Return whether a server has the current data key, or None if that is unknown. `term` is that key's number."""
    if node.lacks_data_key:
        return False
    if node.is_leader or term == FIRST_TERM or not can_miss_key(node):
        return True
    return None


def has_caught_up(node: Node, index: int) -> bool:
    """Return whether an unsealed server has the log up to `index`.

    One that cannot decrypt the leader's address reports no index, but has received that entry.
    """
    return node.lacks_data_key or (node.applied_index or 0) >= index


def read_current_key(cluster: Cluster, waiter: Waiter) -> CurrentKey:
    """Read the leader's data key. A change of leader must not make it unknown, because that would cause a restart."""
    if not cluster.settings.token:
        return CurrentKey()
    for _round in waiter.at_most(KEY_WAIT_S).rounds():
        try:
            leader = cluster.leader()
            if try_node(leader).is_leader:  # The client may be for a standby with an old key.
                status = leader.get(KEY_STATUS).data
                term = int(status["term"])
                return CurrentKey(term, "" if term == FIRST_TERM else str(status.get("install_time", "")))
        except Forbidden:
            return CurrentKey(is_denied=True)
        except (ApiError, Unreachable, KeyError):
            continue
    return CurrentKey()


def _term_of(server: Client) -> int | None:
    """Return the number of a server's newest data key, or None if it cannot be read."""
    try:
        return read_term(server)
    except (ApiError, Unreachable, KeyError):
        return None


def _shows_key(cluster: Cluster, node: Node, term: int | None) -> bool | None:
    """Return whether a standby that answers reads has the data key `term`, or None for any other server."""
    if term is None or node.sealed or node.product != OPENBAO.name:
        return None
    standby = Client(node.url, cluster.settings)
    with contextlib.suppress(Unreachable):
        if not standby.forwards_reads() and (own_term := _term_of(standby)):
            return own_term >= term
    return None


def examine(cluster: Cluster, urls: t.Mapping[str, str], waiter: Waiter) -> tuple[CurrentKey, dict[str, KeyState]]:
    """Return the current key, and the state of each returned server in `urls` once it has that key or has caught up."""
    try:
        leader = cluster.leader()
    except Unreachable:
        nodes = read_nodes(list(urls.values()), cluster.settings)
        states = {name: KeyState(has_key=has_key(node, None), obstacle=NO_LEADER) for name, node in zip(urls, nodes)}
        return CurrentKey(), states
    index = try_node(leader).committed_index or 0
    key = read_current_key(cluster, waiter)
    term = key.term

    def is_ready(node: Node) -> bool:
        # A server with unseal keys seals itself again if it catches up with a snapshot.
        is_sealed = node.reachable and node.sealed
        return bool(has_key(node, term)) or is_sealed or has_caught_up(node, index)

    nodes = waiter.poll(
        lambda: read_nodes(list(urls.values()), within(cluster.settings, waiter)),
        lambda current: all(map(is_ready, current)),
    )
    states = {}
    for name, node in zip(urls, nodes):
        verdict = has_key(node, term)
        if verdict is None:
            verdict = _shows_key(cluster, node, term)
        states[name] = KeyState(has_key=verdict, obstacle="" if is_ready(node) else BEHIND)
    return key, states


def restart_obstacle(cluster: Cluster, members: t.Mapping[str, str], node_id: str, waiter: Waiter) -> str:
    """Return why the other voters would not keep serving during a restart of `node_id`, or ""."""
    patience = waiter.at_most(HEALTH_WAIT_S)
    for _round in patience.rounds():
        try:
            observed = observe(cluster, members, patience, prove=True)
        except Forbidden:
            return "this run has no token for the restart check"
        member_id = name_of(observed.view, node_id, members.get(node_id))
        if _is_always_needed(observed.view, member_id):
            return NEEDED
        obstacle = _refusal(observed, member_id)
        if not obstacle:
            break
    return obstacle


def _is_always_needed(view: ClusterView | None, node_id: str) -> bool:
    """Return whether a server is one of at most two voters. The restart check would accept that outage."""
    voter_ids = [voter.node_id for voter in view.voters] if view else []
    return node_id in voter_ids and len(voter_ids) <= 2


def _refusal(observed: ClusterObservation, node_id: str) -> str:
    return restart_risk(observed.view, observed.serving, node_id, unknown=observed.unknown)


def find_absent(cluster: Cluster, leader: Client, members: t.Mapping[str, str]) -> dict[str, str]:
    """Return the state of each member that would miss a new data key, by its node ID or else its address.

    `members` has the known API addresses by node ID. The token may not be allowed to read the membership.
    """
    leader_status = try_node(leader)
    if not can_miss_key(leader_status):
        return {}
    names = {url.rstrip("/"): url.rstrip("/") for url in cluster.settings.user_urls}
    names.update({url.rstrip("/"): node_id for node_id, url in members.items()})
    index = leader_status.committed_index or 0

    def is_settled(nodes: t.Sequence[Node]) -> bool:
        return all(node.sealed or has_caught_up(node, index) for node in nodes)

    nodes = read_nodes(list(names), cluster.settings)
    unsealed_urls = [node.url for node in nodes if not node.sealed]
    if not is_settled(nodes):
        unsealed = Waiter(REPLICATION_TIMEOUT_S).poll(lambda: read_nodes(unsealed_urls, cluster.settings), is_settled)
        nodes = [*(node for node in nodes if node.sealed), *unsealed]
    absent = {names[node.url]: state for node in nodes if (state := absence(node, index))}

    with contextlib.suppress(ApiError, Unreachable):
        view = cluster.view_at(leader)
        if len(names) < len(view.servers):  # If all members have been examined, none must be named twice.
            for member in view.servers:
                if member.healthy is False and member.api_address not in names:
                    absent.setdefault(member.node_id, "is not healthy")
    return dict(sorted(absent.items()))


def absence(node: Node, index: int) -> str:
    """Return why a server would not load a new data key, or "". `index` is the leader's position in the log."""
    if not node.reachable:
        return "does not respond"
    if not node.initialized or node.removed:
        return ""  # It gets the current keys when it joins.
    if node.sealed:
        return "is sealed"
    if node.lacks_data_key:
        return "lacks an earlier data key"
    return "" if has_caught_up(node, index) else "does not receive the Raft log"


def describe_absent(absent: t.Mapping[str, str], has_unseal_keys: bool) -> str:
    """Describe the members that miss a rekey, and what they need."""
    states = ", ".join(f"{name} {state}" for name, state in absent.items())
    needs = "When it is back and has caught up, it needs one more restart"
    if has_unseal_keys:
        needs = "When it is back, it needs the old unseal keys, and one more restart once it has caught up"
    return f"{states}. Such a server misses the new data key, and cannot lead without it. {needs}"
