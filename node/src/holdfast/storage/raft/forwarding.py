# SPDX-License-Identifier: Apache-2.0
"""Forwarding of requests from a standby to the leader.

Requests are also cancelled here when the leader changes or falls silent. A frozen leader's connection stays open, so
they would otherwise wait for minutes.

A request with a small body shares the Raft connection, which avoids a handshake and batches wake-ups. A request with a
large body or none may have a long response that would delay Raft's messages, so it gets its own connection.
"""

from __future__ import annotations

import asyncio
import logging

from holdfast.consensus.replica.replica import Replica
from holdfast.consensus.transport.stream_client import Pool, ResponseBody
from holdfast.consensus.transport.stream_server import StreamServer
from holdfast.consensus.transport.streams import StreamError
from holdfast.consensus.transport.transport import REQUEST_TIMEOUT, TransportError
from holdfast.consensus.types import NotLeaderError
from holdfast.state.machine import ReplacingError
from holdfast.storage.raft.lifecycle import RaftLifecycle
from holdfast.storage.raft.requests import Requests
from holdfast.storage.types import Body, BufferedBody, ForwardHandler, NotLeader, OutcomeUnknown, Unavailable

SMALL = "forward"
_MAX_SMALL_REQUEST_BYTES = 32_768  # maximum size of a small request's head and body together
_MAX_SMALL_RESPONSE_BYTES = 1_048_576  # maximum size of its response; no write has a larger one
_HANDOVER_GRACE_S = 0.1  # time for a previous leader to respond to the requests that it already committed
_STANDBY_SILENCE_S = 10.0  # the leader cancels a standby's requests after this long without contact

log = logging.getLogger("holdfast.storage.raft")


class _Body:
    """The body of a forwarded request's response, with stream errors translated into storage errors."""

    __slots__ = ("_answer", "_leader")

    def __init__(self, answer: ResponseBody, leader: str) -> None:
        self._answer = answer
        self._leader = leader

    def __aiter__(self) -> _Body:
        return self

    async def __anext__(self) -> bytes:
        try:
            return await self._answer.__anext__()
        except StreamError as error:
            raise _lost(self._leader, error) from None

    async def aclose(self) -> None:
        """Discard the rest of the leader's response to a forwarded request."""
        await self._answer.aclose()


class Forwarding:
    """Both sides of request forwarding. A standby sends requests to its leader, which runs `handler` for them."""

    def __init__(self, life: RaftLifecycle, requests: Requests) -> None:
        self.handler: ForwardHandler | None = None
        self._life = life
        self._requests = requests
        self._replica: Replica | None = None
        self._server: StreamServer
        self._pools: dict[str, Pool] = {}
        self._leader: str | None = None  # the last known leader
        requests.on(SMALL, lambda _, arguments: self._handle_small(*arguments[:3]))
        life.add_replica_listener(self)

    def attach(self, replica: Replica) -> None:
        """Start accepting forwarded requests through `replica`."""
        self._replica = replica
        self._server = StreamServer(self.admit, self._handle)
        replica.serve_streams(self._server)

    def detach(self) -> None:
        """Fail the streamed requests in flight, because Raft is about to stop."""
        self._replica = None
        for leader in list(self._pools):
            self._give_up(leader, "this server is stopping")

    # --- the standby's side ---

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        """Forward a request to the leader's handler, and return the head and body of the response."""
        leader, replica = self._follows(), self._life.need()
        if (
            isinstance(body, BufferedBody)
            and body.piece
            and len(head) + len(body.piece) <= _MAX_SMALL_REQUEST_BYTES
            and replica.leader_connected
        ):
            return await self._forward_small(leader, head, body.piece, time_left)
        pool = self._pools.get(leader)
        if pool is None:
            pool = self._pools[leader] = replica.pool(leader)
        try:
            answer_head, answer = await pool.ask(head, body, time_left)
        except StreamError as error:
            if error.sent:
                raise _lost(leader, error) from None
            raise NotLeader(f"the leader {leader} could not be reached: {error}") from None
        return answer_head, _Body(answer, leader)

    async def _forward_small(
        self, leader: str, head: bytes, piece: bytes, time_left: float | None
    ) -> tuple[bytes, Body]:
        limit = REQUEST_TIMEOUT if time_left is None else time_left
        try:
            done, answer = await self._requests.ask(leader, [SMALL, head, piece, limit], limit)
        except TransportError as error:
            if error.sent:
                raise _lost(leader, error) from None
            raise NotLeader(f"the leader {leader} could not be reached: {error}") from None
        if not done:
            raise NotLeader(str(answer)) if done is False else OutcomeUnknown(str(answer))
        return answer[0], BufferedBody(answer[1])

    def _follows(self) -> str:
        replica = self._replica
        leader = replica.leader_id if replica is not None else None
        if replica is None or leader is None or leader == replica.node_id:
            raise NotLeader("no leader is known")
        return leader

    async def standby_read_barrier(self) -> float:
        """Wait until this standby has caught up with the leader, so that a read is linearizable."""
        replica = self._life.need()
        try:
            if replica.leads:
                await replica.read_barrier()
                return 0.0
            leader = self._follows()
            if not replica.leader_connected:
                raise NotLeader(f"the leader {leader} could not be reached: there is no connection to it")
            return await replica.ask_index()
        except NotLeaderError as error:
            if replica.replacing and not replica.leads:
                raise Unavailable(str(ReplacingError())) from None
            raise NotLeader(str(error)) from None

    def changed(self) -> None:
        """Fail the requests that were forwarded to the previous leader, if leadership has moved."""
        replica = self._replica
        if replica is None:
            return
        leader, before = replica.leader_id, self._leader
        if leader is None or leader == before:
            return
        self._leader = leader
        if before is not None:
            why = f"leadership moved to {leader}"
            replica.give_up(before, why, _HANDOVER_GRACE_S)
            pool = self._pools.pop(before, None)
            if pool is not None:
                asyncio.get_running_loop().call_later(_HANDOVER_GRACE_S, pool.close, why)

    def tick(self) -> None:
        """Fail the requests to a silent leader, and cancel those from a silent standby.

        Call this a few times per second.
        """
        replica = self._replica
        if replica is None:
            return
        if self._leader is not None and replica.leader_silent:
            why = f"the leader {self._leader} has stopped responding"
            replica.give_up(self._leader, why)
            self._give_up(self._leader, why)
        for pool in self._pools.values():
            pool.close_stale()
        self._server.close_stale()
        asking = self._server.peers()
        if asking and replica.is_elected:
            for peer, health in replica.watch.health().items():
                if peer in asking and health.contact_age > _STANDBY_SILENCE_S:
                    self._server.drop(peer)

    def _give_up(self, leader: str, why: str) -> None:
        pool = self._pools.pop(leader, None)
        if pool is not None:
            pool.close(why)

    # --- the leader's side ---

    def admit(self, peer: str) -> None:
        """Raise NotLeaderError unless this server is the leader and `peer` is a member."""
        try:
            self._requests.admit(peer)
        except NotLeader as error:
            raise NotLeaderError(str(error)) from None

    async def _handle_small(self, head: bytes, piece: bytes, time_left: float) -> list[bytes]:
        if self.handler is None:
            raise NotLeader("this server does not accept forwarded requests yet")
        answer, limit = bytearray(), asyncio.timeout(time_left)  # the standby stops waiting after this
        try:
            async with limit:
                answer_head, body = await self.handler(head, BufferedBody(piece))
                async for part in body:
                    answer += part
        except NotLeader:  # the request was not executed
            raise
        except Exception as error:
            if limit.expired():
                raise OutcomeUnknown("the request timed out") from None
            fields = {"error": type(error).__name__, "reason": str(error)}
            log.error("a request from another server failed", extra={"fields": fields})
            raise OutcomeUnknown("the leader failed to handle the forwarded request; its log says why") from None
        if len(answer) > _MAX_SMALL_RESPONSE_BYTES:
            raise OutcomeUnknown(f"the request was carried out, but its response is too large ({len(answer)} bytes)")
        return [answer_head, bytes(answer)]

    async def _handle(self, head: bytes, body: Body) -> tuple[bytes, Body]:
        if self.handler is None:
            raise NotLeaderError("this server does not accept forwarded requests yet")
        try:
            return await self.handler(head, body)
        except NotLeader as error:
            raise NotLeaderError(str(error)) from None


def _lost(leader: str, error: StreamError | TransportError) -> OutcomeUnknown:
    return OutcomeUnknown(f"the request was forwarded to the leader {leader}, but its response was lost ({error})")
