# SPDX-License-Identifier: Apache-2.0
"""The answering end of consensus/transport/streams.py: runs a handler for every request that a member asks of this server."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from typing import Any

from holdfast.consensus.transport import frames, streams
from holdfast.consensus.transport.codec import WireError
from holdfast.consensus.transport.streams import (
    BROKEN,
    MAX_HEAD,
    NOT_LEADER,
    PER_PEER,
    PIECE,
    BufferedBody,
    IncomingBody,
    StreamConnection,
    StreamError,
)
from holdfast.consensus.types import NotLeaderError

Handler = Callable[[bytes, AsyncIterator[bytes]], Awaitable[tuple[bytes, AsyncIterator[bytes]]]]
_IDLE = 90.0  # seconds without a request; longer than the asking end keeps a connection
_LAST = 3600.0  # seconds for what is under way when connections are renewed; those who ask take other ones long before
_DRAIN = 10.0  # seconds in which the rest of a request has to end once it is answered

log = logging.getLogger("holdfast.cluster")


class StreamServer:
    """All connections on which other servers ask this one.

    `admit(peer)` is asked at every request and raises NotLeaderError with the reason when it is not served. `handler(head, body)`
    returns head and body of the answer, or raises NotLeaderError when it has done nothing; it is cancelled when the asking server
    or its time is gone.
    """

    def __init__(self, admit: Callable[[str], None], handler: Handler) -> None:
        self.admit = admit
        self.handler = handler
        self._connections: set[_ServerConnection] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    def connection(self, peer: str) -> StreamConnection:
        """The protocol of one more connection from `peer`. Raises WireError when it has enough of them."""
        if sum(connection.peer == peer for connection in self._connections) >= 2 * PER_PEER:
            raise WireError(f"{peer} has {2 * PER_PEER} connections for requests already")
        connection = _ServerConnection(peer, self)
        self._connections.add(connection)
        return connection

    def gone(self, connection: _ServerConnection) -> None:
        """A connection is lost."""
        self._connections.discard(connection)

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run a handler; `stop` waits for it."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def peers(self) -> set[str]:
        """The servers that have connections here."""
        return {connection.peer for connection in self._connections}

    def look(self) -> None:
        """Call it a few times a second: connections that rest, or that do not go on, are closed."""
        now = asyncio.get_running_loop().time()
        for connection in list(self._connections):
            if connection.stale(now):
                connection.transport.abort()

    def renew(self) -> None:
        """End the connections that there are when what is under way on them must be done."""
        until = asyncio.get_running_loop().time() + _LAST
        for connection in self._connections:
            connection.until = until

    def drop(self, peer: str) -> None:
        """What `peer` has asked for is of no use any more."""
        for connection in list(self._connections):
            if connection.peer == peer:
                connection.transport.abort()

    async def stop(self) -> None:
        """End everything."""
        for connection in list(self._connections):
            connection.transport.abort()
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


class _ServerConnection(StreamConnection):
    """One connection: the request that is under way, if any."""

    def __init__(self, peer: str, owner: StreamServer) -> None:
        super().__init__(peer)
        self._owner = owner
        self._body: IncomingBody | None = None  # of the request, until its END
        self._task: asyncio.Task[None] | None = None  # until the answer's END
        self._answered: float | None = None  # since when the rest of a request is only thrown away
        self.idle_since = self._loop.time()
        self.until = float("inf")

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Say that requests are taken."""
        super().connection_made(transport)
        self.put(frames.FORWARD)

    def stale(self, now: float) -> bool:
        """Whether the connection is to be closed."""
        return (
            self.overdue(now)
            or now > self.until
            or (self.idle_since is not None and now - self.idle_since > _IDLE)
            or (self._answered is not None and now - self._answered > _DRAIN)
        )

    def on_frame(self, kind: int, payload: bytes) -> None:
        """A frame came. Raises WireError."""
        if kind == frames.HEAD and self._body is None and self._task is None:
            head, time_left = streams.unpack_request(payload)
            if len(head) > MAX_HEAD:
                raise WireError(f"head of {len(head)} bytes")
            self.idle_since = None
            self._body = IncomingBody(self.flow)
            self._task = self._owner.spawn(self._serve(head, self._body, time_left))
        elif kind == frames.DATA and self._body is not None:
            self._body.put(payload)
        elif kind == frames.END and self._body is not None:
            self._body.end()
            self._body = None
            self._rest()
        else:
            self.out_of_turn(kind)

    def _rest(self) -> None:
        now = self._loop.time()
        if self._body is None and self._task is None:
            self.idle_since, self._answered = now, None
        elif self._task is None:
            self._answered = now

    async def _serve(self, head: bytes, body: IncomingBody, time_left: float | None) -> None:
        code = NOT_LEADER
        try:
            async with asyncio.timeout(time_left):
                self._owner.admit(self.peer)
                answer_head, answer = await self._owner.handler(head, body)
                code = BROKEN
                try:
                    await self._answer(answer_head, answer)
                finally:
                    await streams.close(answer)
        except NotLeaderError as error:
            self.put(frames.ABORT, streams.pack_abort(code, str(error)))
        except TimeoutError:
            self.put(frames.ABORT, streams.pack_abort(BROKEN, "the time for the request is over"))
        except Exception as error:
            log.error(
                "a request of another server failed",
                extra={"fields": {"peer": self.peer, "error": type(error).__name__, "reason": str(error)}},
            )
            self.put(frames.ABORT, streams.pack_abort(BROKEN, "the server that was asked failed"))
        finally:
            self._task = None
            body.discard()
            self._rest()

    async def _answer(self, head: bytes, body: AsyncIterator[bytes]) -> None:
        if len(head) > MAX_HEAD:
            raise StreamError(f"the head of the answer has {len(head)} bytes", sent=True)
        if isinstance(body, BufferedBody) and len(body.piece) <= PIECE:
            self.put_whole(head, body.piece)
            return
        self.put(frames.HEAD, head)
        async for piece in body:
            await self.put_body(piece)
        self.put(frames.END)

    def connection_lost(self, exc: Exception | None) -> None:
        """Nobody waits for the answer any more."""
        super().connection_lost(exc)
        self._owner.gone(self)
        if self._body is not None:
            self._body.fail(StreamError(f"the connection to {self.peer} broke", sent=True))
        if self._task is not None:
            self._task.cancel()
