# SPDX-License-Identifier: Apache-2.0
"""Requests with bodies of any length between two servers: what both ends of such a connection share.

A connection of the cluster port that begins with FORWARD, and is answered with it, carries one request at a time: HEAD DATA… END
one way and HEAD DATA… END the other way, which need not wait for each other; ABORT ends an answer that will not be complete.
When the answer is complete before the request is, the asker ends its request early. A connection is used again when both have
ended; an asker that wants no more breaks it. Flow control is TCP's: whoever does not read its body lets the connection fill up.

Invariant: at most a mebibyte of a body is in memory here, kernel buffers aside.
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

PIECE = 64 * 1024  # bytes of a body in one frame at most
MAX_HEAD = 128 * 1024  # bytes of a head
LIMIT = MAX_HEAD + 64  # bytes of a frame
PER_PEER = 64  # connections between two servers, one way; further requests wait for one of them
NOT_LEADER, BROKEN = 1, 2  # reasons of an ABORT: nothing was done; whatever was done, the answer ends here
_HIGH, _LOW = 128 * 1024, 32 * 1024  # bytes that may wait to be sent, or to be read
_MAX_REASON = 1000  # characters
_HALF_FRAME = 30.0  # seconds in which a frame that has begun has to be complete
_KEEPALIVE = (("TCP_KEEPIDLE", 5), ("TCP_KEEPINTVL", 2), ("TCP_KEEPCNT", 3))  # seconds, seconds, times


class StreamError(Exception):
    """A request will not be answered, or its answer will not be complete. `sent`: it may have been carried out."""

    def __init__(self, reason: str, *, sent: bool) -> None:
        super().__init__(reason)
        self.sent = sent


class IncomingBody:
    """A body as it comes in: an asynchronous iterator of bytes for one reader. Raises what `fail` was given."""

    __slots__ = ("_ended", "_error", "_flow", "_pieces", "_size", "_waiter")

    def __init__(self, flow: Callable[[bool], None]) -> None:
        self._flow = flow  # True: no more for now
        self._pieces: deque[bytes] = deque()
        self._size = 0
        self._ended = False
        self._error: Exception | None = None
        self._waiter: asyncio.Future[None] | None = None

    @property
    def ended(self) -> bool:
        """Whether nothing more comes in."""
        return self._ended

    def put(self, piece: bytes) -> None:
        """One more piece has come."""
        if self._ended or not piece:
            return
        self._pieces.append(piece)
        self._size += len(piece)
        if self._size >= _HIGH:
            self._flow(True)
        self._wake()

    def end(self) -> None:
        """It is complete."""
        self._close()

    def fail(self, error: Exception) -> None:
        """It will not be complete: the reader gets `error`, and what it has not read is dropped."""
        if not self._ended:
            self._error = error
            self._pieces.clear()
            self._close()

    def discard(self) -> None:
        """Nobody reads on: what has come and what will come is dropped."""
        self._pieces.clear()
        self._close()

    def _close(self) -> None:
        self._ended = True
        self._flow(False)
        self._flow = _ignore  # from now on the connection is another request's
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
        if self._size <= _LOW < before:
            self._flow(False)
        return piece


def _ignore(_full: bool) -> None:
    return None


class BufferedBody:
    """A body of one piece: an asynchronous iterator that never waits, so that a small request needs no task to be sent."""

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
    """Have an iterator that is not read to its end release what it holds."""
    aclose = getattr(body, "aclose", None)
    if aclose is not None:
        await aclose()


_inbox = memoryview(
    bytearray(256 * 1024)
)  # read into by one connection at a time: what is read is cut before the next one reads


class StreamConnection(asyncio.BufferedProtocol, abc.ABC):
    """One end of a connection: frames in and out, flow control, and since when it has nothing to do."""

    def __init__(self, peer: str) -> None:
        self.peer = peer
        self.transport: Any = None
        self._cutter = frames.FrameSplitter(LIMIT)
        self._out: list[bytes] = []
        self._out_size = 0
        self._flushing = False
        self._loop = asyncio.get_running_loop()
        self._room: asyncio.Future[None] | None = None  # while more must not be written
        self._reading_paused = False
        self._half_since: float | None = None
        self.idle_since: float | None = None  # loop time; None while a request is under way

    def connection_made(self, transport: Any) -> None:
        """Set the connection's limits."""
        self.transport = transport
        transport.set_write_buffer_limits(_HIGH)
        if hasattr(transport, "set_read_buffer_limits"):
            transport.set_read_buffer_limits(_HIGH)
        raw = transport.get_extra_info("socket")
        if raw is not None:
            with contextlib.suppress(OSError):
                raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                raw.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                # A reader that takes its time closes the window, which TCP_USER_TIMEOUT would take for the peer's end.
                raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 0)
                for name, value in _KEEPALIVE:
                    raw.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)

    # --- in ---

    def get_buffer(self, sizehint: int) -> memoryview:
        """Where to read to (a fresh object for each small read costs a quarter of a small request)."""
        return _inbox

    def buffer_updated(self, nbytes: int) -> None:
        """So much has been read."""
        self.received(_inbox[:nbytes])

    def received(self, data: bytes | memoryview) -> None:
        """Cut frames out of the stream."""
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
        """A frame came. Raises WireError when it is not acceptable: the connection is closed."""

    def out_of_turn(self, kind: int) -> None:
        """A frame that nobody expects. Raises WireError; one of a later version is read over."""
        if kind <= frames.ABORT:
            raise WireError(f"frame of kind {kind} out of turn")

    def flow(self, full: bool) -> None:
        """Read no more for now, or again."""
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
        """Whether the rest of a frame has been waited for too long; `now`: loop time."""
        return self._half_since is not None and not self._reading_paused and now - self._half_since > _HALF_FRAME

    # --- out ---

    def put(self, kind: int, payload: bytes | memoryview = b"") -> None:
        """Queue a frame. What is queued in one turn of the event loop goes out in one write."""
        self._out.append(frames.frame(kind, payload))
        self._out_size += len(payload)
        if self._out_size >= PIECE or kind >= frames.END:
            self.flush()
        elif not self._flushing:
            self._flushing = True
            self._loop.call_soon(self._flush_soon)

    def put_whole(self, head: bytes, piece: bytes) -> None:
        """HEAD, a body of at most PIECE bytes, and END in one write."""
        self._out.append(frames.frame(frames.HEAD, head))
        if piece:
            self._out.append(frames.frame(frames.DATA, piece))
        self.put(frames.END)

    def _flush_soon(self) -> None:
        self._flushing = False
        self.flush()

    def flush(self) -> None:
        """Write what is queued."""
        out, self._out, self._out_size = self._out, [], 0
        if out and not self.transport.is_closing():
            self.transport.write(out[0] if len(out) == 1 else b"".join(out))

    async def put_body(self, piece: bytes) -> None:
        """Queue a piece of a body, cut to frames, as fast as the peer takes them."""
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
        """The peer does not take more."""
        if self._room is None:
            self._room = self._loop.create_future()

    def resume_writing(self) -> None:
        """It does again."""
        room, self._room = self._room, None
        if room is not None and not room.done():
            room.set_result(None)

    def connection_lost(self, exc: Exception | None) -> None:
        """Whoever waits for room need not wait longer."""
        self.resume_writing()


def pack_abort(code: int, reason: str) -> bytes:
    """Payload of an ABORT."""
    packed: bytes = msgpack.packb([code, reason[:_MAX_REASON]])
    return packed


def unpack_abort(payload: bytes) -> tuple[int, str]:
    """Inverse of `pack_abort`. Raises WireError."""
    code, reason = _two(payload, "abort")
    if type(code) is not int or type(reason) is not str:
        raise WireError("malformed abort frame")
    return code, reason[:_MAX_REASON]


def pack_request(head: bytes, time_left: float | None) -> bytes:
    """Payload of a request's HEAD; `time_left`: seconds in which an answer is of use, None without a limit."""
    packed: bytes = msgpack.packb([head, time_left])
    return packed


def unpack_request(payload: bytes) -> tuple[bytes, float | None]:
    """Inverse of `pack_request`. Raises WireError."""
    head, left = _two(payload, "head")
    if type(head) is not bytes or not (left is None or (type(left) is float and 0 <= left < 1e9)):
        raise WireError("malformed head frame")
    return head, left


def _two(payload: bytes, what: str) -> tuple[Any, Any]:
    try:
        fields = msgpack.unpackb(payload)
    except (ValueError, TypeError, msgpack.UnpackException):
        raise WireError(f"malformed {what} frame") from None
    if type(fields) is not list or len(fields) < 2:
        raise WireError(f"malformed {what} frame")
    return fields[0], fields[1]
