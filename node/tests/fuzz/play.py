# SPDX-License-Identifier: Apache-2.0
"""Fake connections that feed a protocol bytes in pieces. Any exception in the event loop is raised to the caller."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Iterable, Iterator
from typing import Any, TypeVar

T = TypeVar("T")
TURNS = 100  # of the event loop
_loop = asyncio.new_event_loop()


def play(work: Coroutine[Any, Any, T]) -> T:
    """Run `work` and return its result. Re-raise any unhandled exception from a callback or task."""
    lost: list[dict[str, Any]] = []
    _loop.set_exception_handler(lambda _, context: lost.append(context))
    result = _loop.run_until_complete(work)
    assert not lost, lost
    return result


def pieces(data: bytes, size: bytes) -> Iterator[bytes]:
    """Split `data` into pieces of 1 to 64 bytes, as chosen by `size`."""
    step = 1 + (size[0] % 64 if size else 0)
    return (data[start : start + step] for start in range(0, len(data), step))


async def settle() -> None:
    """Yield to the event loop until all ready tasks have run."""
    for _ in range(TURNS):
        await asyncio.sleep(0)
        if not _loop._ready:
            return


class Wire(asyncio.Transport):
    """A fake transport. `sent` holds the bytes that the protocol has written."""

    def __init__(self, extra: dict[str, Any]) -> None:
        super().__init__(extra)
        self.sent = bytearray()
        self._protocol: Any = None
        self._paused = self._closing = False

    async def carry(self, parts: Iterable[bytes]) -> None:
        """Connect, hand over every piece as a transport would, and end the connection."""
        self._protocol.connection_made(self)
        for part in parts:
            if self._paused:
                await settle()
            if self._closing or self._paused:
                break
            if isinstance(self._protocol, asyncio.BufferedProtocol):
                buffer = self._protocol.get_buffer(len(part))
                buffer[: len(part)] = part
                self._protocol.buffer_updated(len(part))
            else:
                self._protocol.data_received(part)
        await settle()
        self._protocol.connection_lost(None)
        await settle()

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol = protocol

    def get_protocol(self) -> asyncio.BaseProtocol:
        return self._protocol

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self.sent += data

    def get_write_buffer_size(self) -> int:
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Do nothing: writes are not buffered."""

    def is_closing(self) -> bool:
        return self._closing

    def close(self) -> None:
        self._closing = True

    abort = close

    def pause_reading(self) -> None:
        self._paused = True

    def resume_reading(self) -> None:
        self._paused = False
