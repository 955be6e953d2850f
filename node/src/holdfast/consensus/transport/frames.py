# SPDX-License-Identifier: Apache-2.0
"""Frames of the cluster port, `u32 length | u8 kind | payload`, big-endian: packed, and cut out of a stream."""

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
    """One frame."""
    return HEADER.pack(len(payload), kind) + payload


class FrameSplitter:
    """Cuts frames of at most `limit` bytes (without the header) out of a stream; holds at most one that is not complete."""

    __slots__ = ("_buffer", "limit")

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._buffer = bytearray()

    def feed(self, data: bytes | memoryview) -> Iterator[tuple[int, bytes]]:
        """Kind and payload of every frame that is complete now. Raises WireError for one that is too large.

        A caller that stops in the middle finds in `rest` what was not looked at.
        """
        buffer = self._buffer
        buffer += data
        position = 0
        try:
            while len(buffer) - position >= HEADER.size:
                length, kind = HEADER.unpack_from(buffer, position)
                if length > self.limit:
                    raise WireError(f"frame of {length} bytes")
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
        """Whether a frame has begun."""
        return bool(self._buffer)

    def rest(self) -> bytes:
        """What has come and is not cut yet; it is gone from here."""
        rest = bytes(self._buffer)
        self._buffer.clear()
        return rest
