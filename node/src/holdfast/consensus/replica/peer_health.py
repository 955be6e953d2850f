# SPDX-License-Identifier: Apache-2.0
"""The leader's view of the other servers' health, for autopilot (storage/raft/autopilot.py)."""

from __future__ import annotations

from collections.abc import Mapping

from holdfast.consensus.raft.autopilot import Health
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.transport.hello import Hello
from holdfast.consensus.transport.transport import Transport
from holdfast.consensus.types import Configuration
from holdfast.eventloop import clock


class PeerHealth:
    """The part of `Replica` that reports on the other servers. Replication data is available only on the leader."""

    def __init__(self, raft: Raft, transport: Transport) -> None:
        self._raft = raft
        self._transport = transport

    @property
    def leading(self) -> bool:
        """Return whether this server is the leader. Only the leader knows the health of the other servers."""
        return self._raft.leadership is not None

    @property
    def configuration(self) -> Configuration:
        """Return the cluster configuration in effect."""
        return self._raft.history.latest

    @property
    def last_index(self) -> int:
        """Return the index of the last entry in this server's log."""
        return self._raft.log.last

    @property
    def term(self) -> int:
        """Return the current Raft election term."""
        return self._raft.current_term

    @property
    def election_timeout(self) -> float:
        """Return the minimum election timeout in seconds."""
        return self._raft.timing.election

    def health(self) -> Mapping[str, Health]:
        """Return the health of every other member, or {} if this server is not the leader."""
        leading = self._raft.leadership
        if leading is None:
            return {}
        now = clock.now()
        last = self._raft.log.last
        return {
            peer: Health(
                now - p.acked_at,
                p.answered,
                p.last_index,
                p.last_term,
                p.match,
                p.stable_since,
                p.writable,
                p.behind(last, self._raft.commit, now),
            )
            for peer, p in leading.progress.items()
        }

    def note(self, peer: str, well: bool) -> None:
        """Record whether `peer` is healthy. For a healthy peer, also track since when it has been healthy."""
        leading = self._raft.leadership
        if leading is not None and peer in leading.progress:
            progress = leading.progress[peer]
            if not well:
                progress.stable_since = None
            elif progress.stable_since is None:
                progress.stable_since = clock.now()

    def unsealed(self, node_id: str) -> bool:
        """Return whether a server is known to be unsealed, and so may become leader."""
        if node_id == self._transport.hello.node_id:
            return self._raft.eligible
        leading = self._raft.leadership
        return leading is not None and node_id in leading.progress and leading.progress[node_id].eligible

    def hello_of(self, node_id: str) -> Hello | None:
        """Return the latest hello (self-description) of server `node_id`, or None if it is unknown.

        `node_id` may be this server.
        """
        hello = self._transport.hello
        return hello if node_id == hello.node_id else self._transport.peers.get(node_id)

    def announced(self, node_id: str) -> str:
        """Return the cluster address that a server advertises, or "" if it is unknown."""
        return self._transport.announced(node_id)

    def connected(self, node_id: str) -> bool:
        """Return whether this server has a cluster connection to the server `node_id`."""
        return self._transport.connected(node_id)

    def linked(self, one: str, other: str) -> bool:
        """Return whether two servers are known to be connected to each other."""
        return self._transport.linked(one, other)

    async def unreachable(self, node_id: str, address: str) -> str:
        """Return why a server cannot be reached at `address`, or "" if it can."""
        return await self._transport.unreachable(node_id, address)
