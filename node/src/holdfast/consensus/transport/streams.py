# SPDX-License-Identifier: Apache-2.0
"""Streamed requests between two servers: the code that the client and the server side share.

A cluster connection becomes a stream connection when both sides send FORWARD. It carries one request at a time. The
request and the response are each sent as HEAD, any number of DATA frames and END, and they may overlap. ABORT ends an
incomplete response. If the response finishes first, the client ends its request early.

The connection is reused once both have ended. A client cancels a request by closing the connection. Flow control relies
on TCP: a side that does not read its body lets the connection fill up.

Invariant: at most 1 MiB of a body is in memory, not counting kernel buffers.
"""

from __future__ import annotations

import abc
import asyncio
import contextlib
import socket
from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import Any

import msgpack

from holdfast.consensus.transport import frames
from holdfast.consensus.transport.codec import WireError
from holdfast.consensus.transport.reject_log import refusals

PIECE = 64 * 1024  # maximum body bytes per frame
MAX_HEAD = 128 * 1024  # maximum size of a head in bytes
LIMIT = MAX_HEAD + 64  # maximum size of a frame in bytes
PER_PEER = 64  # connections from one server to another; further requests wait for a free one
NOT_LEADER, BROKEN = 1, 2  # ABORT codes: the request was not executed; or it may have been, and the response is cut off
_HIGH_WATER_BYTES, _LOW_WATER_BYTES = 128 * 1024, 32 * 1024  # high and low water marks of the buffers, in bytes
_MAX_REASON = 1000  # characters
_PARTIAL_FRAME_TIMEOUT_S = 30.0  # time allowed to receive the rest of a partial frame
_KEEPALIVE = (("TCP_KEEPIDLE", 5), ("TCP_KEEPINTVL", 2), ("TCP_KEEPCNT", 3))  # seconds, seconds, times


class StreamError(Exception):
    """A request that got no response or an incomplete one. If `sent` is True, it may have been executed."""

    def __init__(self, reason: str, *, sent: bool) -> None:
        super().__init__(reason)
        self.sent = sent


class IncomingBody:
    """A body that is being received, as an asynchronous iterator of bytes for one reader.

    Iteration raises the error that was passed to `fail`.
    """

    __slots__ = ("_ended", "_error", "_flow", "_pieces", "_size", "_waiter")

    def __init__(self, flow: Callable[[bool], None]) -> None:
        self._flow = flow  # called with True to pause reading and False to resume
        self._pieces: deque[bytes] = deque()
        self._size = 0
        self._ended = False
        self._error: Exception | None = None
        self._waiter: asyncio.Future[None] | None = None

    @property
    def ended(self) -> bool:
        """Return whether no more data will arrive for this request or response body."""
        return self._ended

    def put(self, piece: bytes) -> None:
        """Buffer a piece of a request or response body that has arrived from another server."""
        if self._ended or not piece:
            return
        self._pieces.append(piece)
        self._size += len(piece)
        if self._size >= _HIGH_WATER_BYTES:
            self._flow(True)
        self._wake()

    def end(self) -> None:
        """Record that the whole request or response body has arrived from the other server."""
        self._close()

    def fail(self, error: Exception) -> None:
        """Abort an incomplete request or response body.

        Drop its unread data, and raise `error` in the code that iterates over it.
        """
        if not self._ended:
            self._error = error
            self._pieces.clear()
            self._close()

    def discard(self) -> None:
        """Drop the rest of an unneeded request or response body, including data that arrives later."""
        self._pieces.clear()
        self._close()

    def _close(self) -> None:
        self._ended = True
        self._flow(False)
        self._flow = _ignore  # the connection now belongs to the next request
        self._wake()

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def __aiter__(self) -> IncomingBody:
        return self

    async def __anext__(self) -> bytes:
        while not self._pieces:
            if self._error is not None:
                raise self._error
            if self._ended:
                raise StopAsyncIteration
            self._waiter = asyncio.get_running_loop().create_future()
            try:
                await self._waiter
            finally:
                self._waiter = None
        piece = self._pieces.popleft()
        before, self._size = self._size, self._size - len(piece)
        if self._size <= _LOW_WATER_BYTES < before:
            self._flow(False)
        return piece


def _ignore(_full: bool) -> None:
    return None


class BufferedBody:
    """A body that is already in memory. Iterating never blocks, so a small request can be sent without a task."""

    __slots__ = ("piece",)

    def __init__(self, piece: bytes = b"") -> None:
        self.piece = piece

    def __aiter__(self) -> BufferedBody:
        return self

    async def __anext__(self) -> bytes:
        piece, self.piece = self.piece, b""
        if not piece:
            raise StopAsyncIteration
        return piece


async def close(body: AsyncIterator[bytes]) -> None:
    """Close a body iterator that may not have been read to its end, so that it releases its resources."""
    aclose = getattr(body, "aclose", None)
    if aclose is not None:
        await aclose()


_inbox = memoryview(
    bytearray(256 * 1024)
)  # shared read buffer; each connection copies its data out before the next one reads


class StreamConnection(asyncio.BufferedProtocol, abc.ABC):
    """One end of a stream connection, with framing, flow control and idle tracking."""

    def __init__(self, peer: str) -> None:
        self.peer = peer
        self.transport: Any = None
        self._cutter = frames.FrameSplitter(LIMIT)
        self._out: list[bytes] = []
        self._out_size = 0
        self._flushing = False
        self._loop = asyncio.get_running_loop()
        self._room: asyncio.Future[None] | None = None  # set while writing is paused
        self._reading_paused = False
        self._half_since: float | None = None
        self.idle_since: float | None = None  # event loop time; None while a request is in progress

    def connection_made(self, transport: Any) -> None:
        """Set the buffer limits and TCP keepalive options of a new connection."""
        self.transport = transport
        transport.set_write_buffer_limits(_HIGH_WATER_BYTES)
        if hasattr(transport, "set_read_buffer_limits"):
            transport.set_read_buffer_limits(_HIGH_WATER_BYTES)
        raw = transport.get_extra_info("socket")
        if raw is not None:
            with contextlib.suppress(OSError):
                raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                raw.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                # A slow reader closes the TCP window, which TCP_USER_TIMEOUT would mistake for a dead peer.
                raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 0)
                for name, value in _KEEPALIVE:
                    raw.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)

    # --- receiving ---

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the buffer into which asyncio reads from the socket.

        All stream connections share it, because allocating one per read would take a quarter of a small request's time.
        """
        return _inbox

    def buffer_updated(self, nbytes: int) -> None:
        """Process the `nbytes` that asyncio has just read from the socket into the buffer from `get_buffer`."""
        self.received(_inbox[:nbytes])

    def received(self, data: bytes | memoryview) -> None:
        """Split received data into frames and handle each one."""
        try:
            for kind, payload in self._cutter.feed(data):
                self.on_frame(kind, payload)
                if self.transport.is_closing():
                    return
        except WireError as error:
            refusals.note(self.peer, str(self.transport.get_extra_info("peername")), str(error))
            self.transport.abort()
            return
        if not self._cutter.partial:
            self._half_since = None
        elif self._half_since is None:
            self._half_since = self._loop.time()

    @abc.abstractmethod
    def on_frame(self, kind: int, payload: bytes) -> None:
        """Handle one frame received from the other server. Raise WireError to reject it and close the connection."""

    def on_unexpected_frame(self, kind: int) -> None:
        """Raise WireError for a known frame type that is not expected now. Ignore frame types from newer versions."""
        if kind <= frames.ABORT:
            raise WireError(f"the peer sent an unexpected frame of kind {kind}")

    def flow(self, full: bool) -> None:
        """Pause reading from the connection while the buffer of the incoming body is `full`, and resume otherwise."""
        if full == self._reading_paused or self.transport.is_closing():
            return
        self._reading_paused = full
        if full:
            self.transport.pause_reading()
        else:
            if self._half_since is not None:
                self._half_since = self._loop.time()
            self.transport.resume_reading()

    def overdue(self, now: float) -> bool:
        """Return whether a frame has begun to arrive but was not completed in time. `now` is the event loop's time."""
        return (
            self._half_since is not None
            and not self._reading_paused
            and now - self._half_since > _PARTIAL_FRAME_TIMEOUT_S
        )

    # --- sending ---

    def put(self, kind: int, payload: bytes | memoryview = b"") -> None:
        """Queue a frame. Frames queued in one iteration of the event loop are sent in one write."""
        self._out.append(frames.frame(kind, payload))
        self._out_size += len(payload)
        if self._out_size >= PIECE or kind >= frames.END:
            self.flush()
        elif not self._flushing:
            self._flushing = True
            self._loop.call_soon(self._flush_soon)

    def put_whole(self, head: bytes, piece: bytes) -> None:
        """Send HEAD, a body of at most PIECE bytes, and END in one write."""
        self._out.append(frames.frame(frames.HEAD, head))
        if piece:
            self._out.append(frames.frame(frames.DATA, piece))
        self.put(frames.END)

    def _flush_soon(self) -> None:
        self._flushing = False
        self.flush()

    def flush(self) -> None:
        """Send the queued frames to the other server in one write."""
        out, self._out, self._out_size = self._out, [], 0
        if out and not self.transport.is_closing():
            self.transport.write(out[0] if len(out) == 1 else b"".join(out))

    async def put_body(self, piece: bytes) -> None:
        """Queue a piece of a body as DATA frames, waiting whenever the write buffer is full."""
        if len(piece) <= PIECE:
            self.put(frames.DATA, piece)
            if self._room is not None:
                await self._drained()
            return
        view = memoryview(piece)
        for start in range(0, len(view), PIECE):
            self.put(frames.DATA, view[start : start + PIECE])
            await self._drained()

    async def _drained(self) -> None:
        while self._room is not None:
            await asyncio.shield(self._room)

    def pause_writing(self) -> None:
        """Make writers wait, because the write buffer is full."""
        if self._room is None:
            self._room = self._loop.create_future()

    def resume_writing(self) -> None:
        """Wake the writers that are waiting for buffer space."""
        room, self._room = self._room, None
        if room is not None and not room.done():
            room.set_result(None)

    def connection_lost(self, exc: Exception | None) -> None:
        """Wake any waiting writers, because the connection is closed."""
        self.resume_writing()


def pack_abort(code: int, reason: str) -> bytes:
    """Return the payload of an ABORT frame."""
    packed: bytes = msgpack.packb([code, reason[:_MAX_REASON]])
    return packed


def unpack_abort(payload: bytes) -> tuple[int, str]:
    """Return the code and reason from an ABORT payload. Raises WireError if it is malformed."""
    code, reason = _unpack_two_fields(payload, "abort")
    if type(code) is not int or type(reason) is not str:
        raise WireError("malformed abort frame")
    return code, reason[:_MAX_REASON]


def pack_request(head: bytes, time_left: float | None) -> bytes:
    """Return the payload of a request's HEAD frame. `time_left` is its timeout in seconds, or None."""
    packed: bytes = msgpack.packb([head, time_left])
    return packed


def unpack_request(payload: bytes) -> tuple[bytes, float | None]:
    """Return the head and timeout from a request's HEAD payload. Raises WireError if it is malformed."""
    head, left = _unpack_two_fields(payload, "head")
    if type(head) is not bytes or not (left is None or (type(left) is float and 0 <= left < 1e9)):
        raise WireError("malformed head frame")
    return head, left


def _unpack_two_fields(payload: bytes, what: str) -> tuple[Any, Any]:
    try:
        fields = msgpack.unpackb(payload)
    except (ValueError, TypeError, msgpack.UnpackException):
        raise WireError(f"malformed {what} frame") from None
    if type(fields) is not list or len(fields) < 2:
        raise WireError(f"malformed {what} frame")
    return fields[0], fields[1]
