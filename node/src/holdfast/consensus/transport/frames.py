# SPDX-License-Identifier: Apache-2.0
"""Framing on the cluster port. A frame is `u32 length | u8 kind | payload`, big-endian."""

from __future__ import annotations

import struct
from collections.abc import Iterator

from holdfast.consensus.transport.codec import WireError

HEADER = struct.Struct(">IB")

# HELLO or FORWARD is the first frame of a connection and says what the connection is for.
HELLO, RAFT, REQUEST, REPLY, LINKS, FORWARD, ADDRESSES, LIVES = range(8)
# On a connection that began with FORWARD (consensus/transport/streams.py):
HEAD, DATA, END, ABORT = range(16, 20)


def frame(kind: int, payload: bytes | memoryview) -> bytes:
    """Return `payload` with a frame header."""
    return HEADER.pack(len(payload), kind) + payload


class FrameSplitter:
    """A parser that splits a byte stream into frames and buffers at most one partial frame.

    `limit` is the maximum payload size in bytes.
    """

    __slots__ = ("_buffer", "limit")

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._buffer = bytearray()

    def feed(self, data: bytes | memoryview) -> Iterator[tuple[int, bytes]]:
        """Add `data` and yield (kind, payload) for each complete frame. Raises WireError for an oversized frame.

        If the caller stops iterating early, `rest` returns the unparsed bytes.
        """
        buffer = self._buffer
        buffer += data
        position = 0
        try:
            while len(buffer) - position >= HEADER.size:
                length, kind = HEADER.unpack_from(buffer, position)
                if length > self.limit:
                    raise WireError(f"a frame of {length} bytes exceeds the size limit for messages between servers")
                end = position + HEADER.size + length
                if len(buffer) < end:
                    break
                payload = bytes(memoryview(buffer)[position + HEADER.size : end])
                position = end
                yield kind, payload
        finally:
            del buffer[:position]

    @property
    def partial(self) -> bool:
        """Return whether a partial frame is buffered."""
        return bool(self._buffer)

    def rest(self) -> bytes:
        """Remove and return the received bytes that have not been split into frames yet."""
        rest = bytes(self._buffer)
        self._buffer.clear()
        return rest
