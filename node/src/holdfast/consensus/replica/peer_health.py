# SPDX-License-Identifier: Apache-2.0
"""What a leader knows of the other servers, for autopilot (storage/raft/autopilot.py)."""

from __future__ import annotations

from collections.abc import Mapping

from holdfast.consensus.raft.autopilot import Health
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.transport.hello import Hello
from holdfast.consensus.transport.transport import Transport
from holdfast.consensus.types import Configuration
from holdfast.eventloop import clock


class PeerHealth:
    """A part of `Replica`. On a server that does not lead nothing is known of the others."""

    def __init__(self, raft: Raft, transport: Transport) -> None:
        self._raft = raft
        self._transport = transport

    @property
    def leading(self) -> bool:
        """Whether anything is known."""
        return self._raft.leadership is not None

    @property
    def configuration(self) -> Configuration:
        """The configuration in force."""
        return self._raft.history.latest

    @property
    def last_index(self) -> int:
        """Index of the last entry in this server's log."""
        return self._raft.log.last

    @property
    def term(self) -> int:
        """Current term."""
        return self._raft.current_term

    @property
    def election_timeout(self) -> float:
        """Seconds."""
        return self._raft.timing.election

    def health(self) -> Mapping[str, Health]:
        """Every other member, as the leader sees it; {} elsewhere."""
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
        """Remember since when a server is well."""
        leading = self._raft.leadership
        if leading is not None and peer in leading.progress:
            progress = leading.progress[peer]
            if not well:
                progress.stable_since = None
            elif progress.stable_since is None:
                progress.stable_since = clock.now()

    def unsealed(self, node_id: str) -> bool:
        """Whether a server may lead, as far as known."""
        if node_id == self._transport.hello.node_id:
            return self._raft.eligible
        leading = self._raft.leadership
        return leading is not None and node_id in leading.progress and leading.progress[node_id].eligible

    def said(self, node_id: str) -> Hello | None:
        """What a server told of itself when it connected; what this one tells."""
        hello = self._transport.hello
        return hello if node_id == hello.node_id else self._transport.peers.get(node_id)

    def announced(self, node_id: str) -> str:
        """The address that a server says it has, "" while unknown."""
        return self._transport.announced(node_id)

    def connected(self, node_id: str) -> bool:
        """Whether there is a connection."""
        return self._transport.connected(node_id)

    def linked(self, one: str, other: str) -> bool:
        """Whether two servers have a connection, as far as known."""
        return self._transport.linked(one, other)

    async def unreachable(self, node_id: str, address: str) -> str:
        """Why a server does not answer at `address`; "" when it does."""
        return await self._transport.unreachable(node_id, address)
