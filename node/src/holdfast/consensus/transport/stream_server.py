# SPDX-License-Identifier: Apache-2.0
"""The server side of streamed requests (streams.py), which runs a handler for each request from another member."""

from __future__ import annotations

import asyncio
import logging
import select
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
_IDLE_TIMEOUT_S = 90.0  # idle time before a connection closes; longer than the client's idle timeout
# Time for running requests to finish after a renewal; clients switch connections much earlier.
_RENEWAL_GRACE_S = 3600.0
_DRAIN_TIMEOUT_S = 10.0  # time for the rest of a request to arrive after its response was sent

log = logging.getLogger("holdfast.cluster")


class StreamServer:
    """The inbound connections on which other servers send streamed requests.

    `admit(peer)` is called for every request and raises NotLeaderError to reject it. `handler(head, body)` returns the
    head and body of the response, or raises NotLeaderError if it has done nothing. The handler is cancelled if the
    client disconnects or the request times out.
    """

    def __init__(self, admit: Callable[[str], None], handler: Handler) -> None:
        self.admit = admit
        self.handler = handler
        self._connections: set[_ServerConnection] = set()
        self._tasks: set[asyncio.Task[None]] = set()

    def connection(self, peer: str) -> StreamConnection:
        """Return the protocol for a new connection from `peer`. Raises WireError if the peer has too many."""
        if sum(connection.peer == peer for connection in self._connections) >= 2 * PER_PEER:
            raise WireError(f"{peer} has {2 * PER_PEER} connections for forwarded requests, which is the limit")
        connection = _ServerConnection(peer, self)
        self._connections.add(connection)
        return connection

    def gone(self, connection: _ServerConnection) -> None:
        """Stop tracking an inbound connection for forwarded requests, because it has closed."""
        self._connections.discard(connection)

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run the handler of a forwarded request as a task. `stop` cancels it and waits for it to end."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def peers(self) -> set[str]:
        """Return the IDs of the servers that have a connection open for forwarding requests to this server."""
        return {connection.peer for connection in self._connections}

    def close_stale(self) -> None:
        """Close the inbound connections for forwarded requests that are idle, stalled or expired.

        Call this a few times per second.
        """
        now = asyncio.get_running_loop().time()
        for connection in list(self._connections):
            if connection.stale(now):
                connection.transport.abort()

    def renew(self) -> None:
        """Close all current connections within an hour, because their certificates may no longer be trusted."""
        until = asyncio.get_running_loop().time() + _RENEWAL_GRACE_S
        for connection in self._connections:
            connection.until = until

    def drop(self, peer: str) -> None:
        """Abort all connections from `peer`, which cancels its requests."""
        for connection in list(self._connections):
            if connection.peer == peer:
                connection.transport.abort()

    async def stop(self) -> None:
        """Abort all connections and cancel their handlers."""
        for connection in list(self._connections):
            connection.transport.abort()
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


class _ServerConnection(StreamConnection):
    """An inbound stream connection and its current request, if any."""

    def __init__(self, peer: str, owner: StreamServer) -> None:
        super().__init__(peer)
        self._owner = owner
        self._body: IncomingBody | None = None  # the request body, until its END frame
        self._task: asyncio.Task[None] | None = None  # the handler, until the response's END frame
        self._answered: float | None = None  # when the response ended, while the rest of the request is discarded
        self.idle_since = self._loop.time()
        self.until = float("inf")

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Tell the server that opened this connection that it may now forward requests on it."""
        super().connection_made(transport)
        self.put(frames.FORWARD)

    def stale(self, now: float) -> bool:
        """Return whether the connection is stalled, abandoned, idle or expired, and should be closed."""
        return (
            self.overdue(now)
            or self._abandoned()
            or now > self.until
            or (self.idle_since is not None and now - self.idle_since > _IDLE_TIMEOUT_S)
            or (self._answered is not None and now - self._answered > _DRAIN_TIMEOUT_S)
        )

    def _abandoned(self) -> bool:
        """Return whether the client has hung up while reading is paused. The event loop does not report that."""
        if not self._reading_paused:
            return False
        raw_socket = self.transport.get_extra_info("socket")
        if raw_socket is None or raw_socket.fileno() < 0:
            return False
        poller = select.poll()
        poller.register(raw_socket.fileno(), select.POLLRDHUP)
        return bool(poller.poll(0))

    def on_frame(self, kind: int, payload: bytes) -> None:
        """Handle a frame of a request. Raises WireError for an invalid one."""
        if kind == frames.HEAD and self._body is None and self._task is None:
            head, time_left = streams.unpack_request(payload)
            if len(head) > MAX_HEAD:
                raise WireError(f"the head of a forwarded request is too large ({len(head)} bytes)")
            self.idle_since = None
            self._body = IncomingBody(self.flow)
            self._task = self._owner.spawn(self._serve(head, self._body, time_left))
        elif kind == frames.DATA and self._body is not None:
            self._body.put(payload)
        elif kind == frames.END and self._body is not None:
            self._body.end()
            self._body = None
            self._update_idle()
        else:
            self.on_unexpected_frame(kind)

    def _update_idle(self) -> None:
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
            self.put(frames.ABORT, streams.pack_abort(BROKEN, "the request timed out"))
        except Exception as error:
            log.error(
                "a request from another server failed",
                extra={"fields": {"peer": self.peer, "error": type(error).__name__, "reason": str(error)}},
            )
            self.put(
                frames.ABORT,
                streams.pack_abort(BROKEN, "the leader failed to handle the forwarded request; its log says why"),
            )
        finally:
            self._task = None
            body.discard()
            self._update_idle()

    async def _answer(self, head: bytes, body: AsyncIterator[bytes]) -> None:
        if len(head) > MAX_HEAD:
            raise StreamError(f"the response headers are too large to forward ({len(head)} bytes)", sent=True)
        if isinstance(body, BufferedBody) and len(body.piece) <= PIECE:
            self.put_whole(head, body.piece)
            return
        self.put(frames.HEAD, head)
        async for piece in body:
            await self.put_body(piece)
        self.put(frames.END)

    def connection_lost(self, exc: Exception | None) -> None:
        """Cancel the current request, because the client is gone."""
        super().connection_lost(exc)
        self._owner.gone(self)
        if self._body is not None:
            self._body.fail(StreamError(f"the connection to {self.peer} broke", sent=True))
        if self._task is not None:
            self._task.cancel()
