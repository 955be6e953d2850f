# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The state of servers that were removed from their cluster, and the sealing of those that still answer reads.

No response names its server, and a load balancer could pass a request to seal on to the leader. But a removed server
gets no new log entry. So an address is proven to be its own if every one of many connections finds the same old index.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base import progress
from ..._base.errors import Forbidden, RaftError
from ..._base.products import KINDS, OPENBAO
from ..._base.waiter import Waiter
from ..._http.client import Client, Settings
from ..models import Node
from ..session import Cluster, try_node
from ..workers import for_each
from .replication import REPLICATION_TIMEOUT_S, write_entry

STOPPED = "stopped"  # Nothing listens at the address, or a server without this cluster's data.
UNKNOWN = "unknown"  # The address does not respond, or leads to the remaining members.
SEALED = "sealed"  # The server has data, and serves nothing.
UNSEALED = "unsealed"  # It has the cluster's keys, and may forward requests.
READING = "reading"  # It answers reads from its old data.

CONNECTIONS = 20
STATUS_TIMEOUT_S = 3.0
SELF_SEAL_TIMEOUT_S = 20.0  # holdfast and Vault seal themselves when they learn of their removal.
NOT_PROVEN = "the address is not proven to lead only to it"


@dataclasses.dataclass(frozen=True)
class Outcome:
    """The state at one address. `reason` says why it is unknown, or why the server was not sealed."""

    state: str
    reason: str = ""
    changed: bool = False


def inspect(url: str, cluster_id: str, settings: Settings, wait_s: float = 0) -> Outcome:
    """Return the state at an address. A server that seals itself gets `wait_s` seconds for that."""
    client = _anonymous_client(url, settings)

    def has_settled(node: Node) -> bool:
        return node.sealed or node.removed or node.cluster_id != cluster_id or not KINDS[node.product].leaves_sealed

    node = Waiter(wait_s).poll(lambda: try_node(client), has_settled)
    if not node.reachable:
        return Outcome(STOPPED) if node.is_port_closed else Outcome(UNKNOWN, node.error)
    if not node.initialized or node.cluster_id not in ("", cluster_id):
        return Outcome(STOPPED)
    if node.sealed or node.removed:
        return Outcome(SEALED)
    try:
        answers_reads = node.product == OPENBAO.name and not client.forwards_reads()
    except RaftError:
        answers_reads = True
    return Outcome(READING if answers_reads else UNSEALED)


def seal(url: str, cluster_id: str, cluster: Cluster, known_urls: t.Collection[str]) -> Outcome:
    """Seal the removed server at an address if it answers from its own data, and return its state.

    `known_urls` are the API addresses of the present and former members. A server that follows another leader may
    belong to a restored copy of the cluster.
    """
    outcome = inspect(url, cluster_id, cluster.settings, SELF_SEAL_TIMEOUT_S)
    if outcome.state not in (UNSEALED, READING):
        return outcome
    try:
        leader, member_indexes = _advance_log(cluster)
        answers = [_ask(_anonymous_client(url, cluster.settings)) for _connection in range(CONNECTIONS)]
        if all(answer.applied >= leader.applied and answer.leader_url == leader.leader_url for answer in answers):
            return Outcome(UNKNOWN, f"{url} leads to the remaining members")
        if outcome.state == UNSEALED:
            return outcome
        # The request to seal uses the connection of the last answer.
        client = Client(url, dataclasses.replace(cluster.settings, sessions={}, follows_redirects=False))
        last = _ask(client)
        is_old = 0 < last.applied < leader.applied and last.applied not in member_indexes
        is_standby = not last.leads and last.leader_url in ("", *known_urls)
        if not is_old or not is_standby or set(answers) != {last}:
            return Outcome(READING, NOT_PROVEN)
    except RaftError as exc:
        return Outcome(outcome.state, f"{NOT_PROVEN}: {exc}")
    return _send_seal(client, cluster_id)


class _Answer(t.NamedTuple):
    """A server's applied index, and the leader that it knows."""

    applied: int
    leader_url: str
    leads: bool


def _ask(client: Client) -> _Answer:
    status = client.get("sys/leader").body
    leader_url = str(status.get("leader_address") or "").rstrip("/")
    return _Answer(int(status.get("raft_applied_index") or 0), leader_url, bool(status.get("is_self")))


def _advance_log(cluster: Cluster) -> tuple[_Answer, set[int]]:
    """Write a log entry that changes nothing. Return the leader's answer, and the indexes that the members reach."""
    client = cluster.leader()
    write_entry(client)
    leader = _ask(client)

    def read_indexes() -> set[int]:
        nodes = for_each(cluster.settings.user_urls, lambda url: try_node(_anonymous_client(url, cluster.settings)))
        return {leader.applied, *(node.applied_index for node in nodes if node.applied_index)}

    return leader, Waiter(REPLICATION_TIMEOUT_S).poll(read_indexes, lambda indexes: min(indexes) == leader.applied)


def _send_seal(client: Client, cluster_id: str) -> Outcome:
    reason = "it stays unsealed"
    try:
        client.put("sys/seal", {})
    except Forbidden:
        reason = "the token may not seal it (policy holdfast-seal)"
    except RaftError as exc:  # The server may have sealed nevertheless.
        reason = str(exc)
    if inspect(client.url, cluster_id, client.settings).state != SEALED:
        return Outcome(READING, reason)
    progress.record(f"sealed {client.url}")
    return Outcome(SEALED, changed=True)


def _anonymous_client(url: str, settings: Settings) -> Client:
    """Return a client with a new connection. It sends no secret, so it accepts any certificate."""
    anonymous = dataclasses.replace(
        settings,
        token=None,
        validate_certs=False,
        follows_redirects=False,
        timeout=min(settings.timeout, STATUS_TIMEOUT_S),
        user_urls=(url,),
        sessions={},
    )
    return Client(url, anonymous)
