# SPDX-License-Identifier: Apache-2.0
"""The client side of streamed requests (streams.py): a pool of connections to one server, each with one request."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
import struct
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable

from holdfast.consensus.transport import frames, streams
from holdfast.consensus.transport.codec import WireError
from holdfast.consensus.transport.hello import Hello, common_names
from holdfast.consensus.transport.streams import (
    MAX_HEAD,
    NOT_LEADER,
    PER_PEER,
    PIECE,
    BufferedBody,
    IncomingBody,
    StreamConnection,
    StreamError,
)

_HELLO_TIMEOUT_S = 3.0  # time allowed from the end of the TLS handshake to the peer's hello
_MAX_CONCURRENT_DIALS = 4  # concurrent dials; on a busy machine, many at once would all time out
_IDLE_TIMEOUT_S = 30.0  # how long an idle connection is kept
_RESET_ON_CLOSE = struct.pack("ii", 1, 0)  # SO_LINGER, with a timeout of 0


class ResponseBody:
    """The body of a response, as an asynchronous iterator of bytes. Read it to the end or close it.

    Iteration raises StreamError if the response is incomplete, and re-raises any error from the request's body.
    """

    __slots__ = ("_asking", "_incoming")

    def __init__(self, asking: ClientConnection, incoming: IncomingBody) -> None:
        self._asking = asking
        self._incoming = incoming

    def __aiter__(self) -> ResponseBody:
        return self

    async def __anext__(self) -> bytes:
        return await self._incoming.__anext__()

    async def aclose(self) -> None:
        """Discard the rest of the response, which cancels the request on the other server."""
        if not self._incoming.ended:
            self._asking.fail(
                StreamError("the forwarded request was cancelled before its response was complete", sent=True)
            )


class ClientConnection(StreamConnection):
    """An outbound connection that forwards requests to another server, one at a time."""

    def __init__(self, peer: str, pool: Pool) -> None:
        super().__init__(peer)
        self._pool = pool
        self._limit: asyncio.TimerHandle | None = None
        self._head: asyncio.Future[bytes] | None = None  # set until the response's head arrives
        self._incoming: IncomingBody | None = None  # set until the response's END arrives
        self._sending = False  # True until the request's END is sent
        self._sender: asyncio.Task[None] | None = None
        self._greeted = False  # True once the peer's hello is verified; `ready` follows when it accepts requests
        self.ready: asyncio.Future[None] = self._loop.create_future()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Check the name in the peer's certificate and request a stream connection."""
        super().connection_made(transport)
        raw_socket = transport.get_extra_info("socket")
        if raw_socket is not None:
            # Closing cancels the request. An orderly close would wait behind a body that the peer is not reading.
            with contextlib.suppress(OSError):
                raw_socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
        names = common_names(transport)
        if names != [self.peer]:
            self.fail(
                StreamError(f"a different server ({', '.join(names) or 'unnamed'}) is at that address", sent=False)
            )
            return
        self.put(frames.FORWARD, self._pool.hello.pack())

    def on_frame(self, kind: int, payload: bytes) -> None:
        """Handle a frame of the opening handshake or of a response. Raises WireError for an invalid frame."""
        if not self.ready.done():
            self._on_greeting(kind, payload)
        elif kind == frames.ABORT and self._incoming is not None:
            code, reason = streams.unpack_abort(payload)
            self.fail(StreamError(reason, sent=code != NOT_LEADER or self._head is None))
        elif kind == frames.HEAD and self._head is not None and not self._head.done():
            self._head.set_result(payload)
            self._head = None
        elif kind == frames.DATA and self._incoming is not None and self._head is None:
            self._incoming.put(payload)
        elif kind == frames.END and self._incoming is not None and self._head is None:
            self._incoming.end()
            self._incoming = None
            if self._sender is not None:  # the response is complete, so stop sending the request
                self._sender.cancel()
                self._sender = None
                self._sent()
            self._release_if_done()
        else:
            self.on_unexpected_frame(kind)

    def _on_greeting(self, kind: int, payload: bytes) -> None:
        if kind == frames.HELLO and not self._greeted:
            Hello.unpack(payload).check(self.peer, self._pool.hello.cluster_id)
            self._greeted = True
        elif kind == frames.FORWARD and self._greeted:
            self.ready.set_result(None)
        else:
            raise WireError(f"the peer sent a frame of kind {kind} before the handshake was complete")

    async def ask(self, head: bytes, body: AsyncIterator[bytes], time_left: float | None) -> tuple[bytes, ResponseBody]:
        """Send a request and return the head and body of the response.

        Raises StreamError, or any error that `body` raises. In both cases the request has ended.
        """
        if self.transport.is_closing():
            raise StreamError(f"the connection to {self.peer} broke", sent=False)
        packed = streams.pack_request(head, time_left)
        self.idle_since = None
        answered = self._head = self._loop.create_future()
        incoming = self._incoming = IncomingBody(self.flow)
        self._sending = True
        if time_left is not None:
            self._limit = self._loop.call_later(time_left, self._expire, time_left)
        if isinstance(body, BufferedBody) and len(body.piece) <= PIECE:
            self._sending = False
            self.put_whole(packed, body.piece)
        else:
            self.put(frames.HEAD, packed)
            self._sender = asyncio.create_task(self._send(body))
        try:
            return await answered, ResponseBody(self, incoming)
        except asyncio.CancelledError:
            self.fail(StreamError("the forwarded request was cancelled before its response was complete", sent=True))
            raise

    async def _send(self, body: AsyncIterator[bytes]) -> None:
        try:
            async for piece in body:
                await self.put_body(piece)
        except Exception as error:
            self.fail(error)
        else:
            self._sender = None
            self._sent()
            self._release_if_done()
        finally:
            await streams.close(body)

    def _sent(self) -> None:
        self._sending = False
        self.put(frames.END)

    def _release_if_done(self) -> None:
        if self._incoming is None and not self._sending and not self.transport.is_closing():
            self._stop_timer()
            self._pool.release(self)

    def _expire(self, seconds: float) -> None:
        self.fail(StreamError(f"{self.peer} did not respond within {seconds:.0f} s", sent=True))

    def _stop_timer(self) -> None:
        if self._limit is not None:
            self._limit.cancel()
            self._limit = None

    def fail(self, error: Exception) -> None:
        """Abort the connection, and raise `error` in any caller that is waiting for a response."""
        self._stop_timer()
        head, self._head = self._head, None
        incoming, self._incoming = self._incoming, None
        if head is not None and not head.done():
            head.set_exception(error)
        elif incoming is not None:
            incoming.fail(error)
        if not self.ready.done():
            self.ready.set_exception(error)
            self.ready.exception()  # mark it as retrieved, in case nothing awaits it
        sender, self._sender = self._sender, None
        if sender is not None and sender is not asyncio.current_task():
            sender.cancel()
        if self.transport is not None:
            self.transport.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail the request in progress, and remove this closed connection from its pool."""
        super().connection_lost(exc)
        self.fail(StreamError(f"the connection to {self.peer} broke", sent=True))
        self._pool.gone(self)


class Pool:
    """A pool of stream connections to `peer`.

    `dial(protocol)` opens one connection, or raises OSError, ssl.SSLError, TimeoutError or ValueError.
    """

    def __init__(self, peer: str, hello: Hello, dial: Callable[[StreamConnection], Awaitable[None]]) -> None:
        self.peer = peer
        self.hello = hello
        self._dial = dial
        self._closed = ""  # the reason, once the pool is closed
        self._connections: set[ClientConnection] = set()
        self._idle: list[ClientConnection] = []
        self._waiting: deque[asyncio.Future[ClientConnection]] = deque()
        self._dials: set[asyncio.Task[None]] = set()
        self._outdated: set[ClientConnection] = set()

    def renew(self) -> None:
        """Retire the current connections after a certificate change.

        Close idle ones now, and busy ones after their request.
        """
        self._outdated = self._connections - set(self._idle)
        for connection in list(self._idle):
            connection.transport.abort()

    async def ask(self, head: bytes, body: AsyncIterator[bytes], time_left: float | None) -> tuple[bytes, ResponseBody]:
        """Send a request and return the head and body of the response.

        `head` is limited to MAX_HEAD bytes. `time_left` is the timeout in seconds for the whole response, or None for
        no timeout. Raises StreamError, or any error that `body` raises.
        """
        if len(head) > MAX_HEAD:
            raise StreamError(
                f"the request's path and headers have {len(head)} bytes, but only {MAX_HEAD} can be forwarded",
                sent=False,
            )
        if self._closed:
            raise StreamError(self._closed, sent=False)
        while self._idle:
            connection = self._idle.pop()
            if not connection.transport.is_closing():
                return await connection.ask(head, body, time_left)
        loop = asyncio.get_running_loop()
        end = None if time_left is None else loop.time() + time_left
        try:
            async with asyncio.timeout(time_left):
                connection = await self._connection(loop)
        except TimeoutError:
            raise StreamError(
                f"no connection to {self.peer} for forwarding the request became available within {time_left:.0f} s",
                sent=False,
            ) from None
        return await connection.ask(head, body, None if end is None else max(0.0, end - loop.time()))

    async def _connection(self, loop: asyncio.AbstractEventLoop) -> ClientConnection:
        waiter: asyncio.Future[ClientConnection] = loop.create_future()
        self._waiting.append(waiter)
        self._dial_more()
        try:
            return await waiter
        except asyncio.CancelledError:
            if waiter.done() and not waiter.cancelled() and waiter.exception() is None:
                self.release(waiter.result())
            raise

    def _dial_more(self) -> None:
        wanted = min(len(self._waiting), PER_PEER - len(self._connections), _MAX_CONCURRENT_DIALS)
        while len(self._dials) < wanted:
            task = asyncio.create_task(self._connect())
            self._dials.add(task)
            task.add_done_callback(self._dialled)

    async def _connect(self) -> None:
        connection = ClientConnection(self.peer, self)
        try:
            await self._dial(connection)
            self._connections.add(connection)
            async with asyncio.timeout(_HELLO_TIMEOUT_S):
                await connection.ready
        except (OSError, ssl.SSLError, TimeoutError, ValueError, StreamError) as error:
            reason = str(error) or type(error).__name__
            connection.fail(StreamError(reason, sent=False))
            self._refuse_all(reason)
        else:
            self.release(connection)

    def _dialled(self, task: asyncio.Task[None]) -> None:
        self._dials.discard(task)
        if not task.cancelled():
            task.result()
        if not self._closed:
            self._dial_more()

    def _refuse_all(self, reason: str) -> None:
        while self._waiting:
            waiter = self._waiting.popleft()
            if not waiter.done():
                waiter.set_exception(StreamError(reason, sent=False))

    def release(self, connection: ClientConnection) -> None:
        """Give a connection whose forwarded request has ended to the next waiting request, or to the idle pool.

        It is closed instead if it predates a certificate change.
        """
        if connection in self._outdated:
            connection.transport.abort()
            return
        while self._waiting:
            waiter = self._waiting.popleft()
            if not waiter.done():
                waiter.set_result(connection)
                return
        connection.idle_since = asyncio.get_running_loop().time()
        self._idle.append(connection)

    def gone(self, connection: ClientConnection) -> None:
        """Remove a closed connection from the pool, and open another if requests are waiting to be forwarded."""
        self._connections.discard(connection)
        self._outdated.discard(connection)
        if connection in self._idle:
            self._idle.remove(connection)
        if not self._closed:
            self._dial_more()

    def close_stale(self) -> None:
        """Close the pool's connections that have been idle too long or are stuck in mid-frame.

        Call this a few times per second.
        """
        now = asyncio.get_running_loop().time()
        for connection in list(self._connections):
            if connection.overdue(now) or (
                connection.idle_since is not None and now - connection.idle_since > _IDLE_TIMEOUT_S
            ):
                connection.transport.abort()

    def close(self, why: str) -> None:
        """Close all connections, and fail the pending requests with the reason `why`."""
        self._closed = why
        for task in self._dials:
            task.cancel()
        self._refuse_all(why)
        for connection in list(self._connections):
            connection.fail(StreamError(why, sent=True))
