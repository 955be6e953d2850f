# SPDX-License-Identifier: Apache-2.0
"""Saving a snapshot: the state at one index is streamed as an archive that is never fully in memory."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

from holdfast.snapshot.archive import ArchiveWriter, Meta, SnapshotServer
from holdfast.snapshot.sealer import Sealer
from holdfast.state.pace import Pace
from holdfast.state.records import encode_entry, encoded_size
from holdfast.storage.types import SnapshotSource

_PIECE = 512 * 1024  # bytes of state.bin in one piece
_ENTRIES_PER_BATCH = 4096  # entries measured per call to the worker thread
_THREAD = ThreadPoolExecutor(1, "snapshots")  # shared, so many downloads slow the server no more than one


async def archive_stream(source: SnapshotSource, sealer: Sealer) -> AsyncGenerator[bytes, None]:
    """Yield the snapshot archive of `source` in chunks. The caller closes `source`.

    A worker thread stays one chunk ahead of the consumer. Errors from `sealer` and `source` propagate. A truncated
    archive lacks SHA256SUMS.sealed, so every reader recognises it as incomplete.
    """
    loop = asyncio.get_running_loop()
    sizes, size = _sizes(source), 0
    while portion := await _ended(loop.run_in_executor(_THREAD, next, sizes, 0)):
        size += portion
    servers = tuple(SnapshotServer(server.node_id, server.address, server.voter) for server in source.servers)
    meta = Meta(source.index, source.term, size, source.configuration_index, servers)
    writer = ArchiveWriter(meta, int(time.time()))
    blocks = _blocks(source)
    pace = Pace()

    def produce() -> bytes | None:
        pace()
        block = next(blocks, None)
        return None if block is None else writer.state(block)

    # Test the seal first, so that a server that has just been sealed fails before the first byte is sent.
    await sealer.seal_wrap(b"")
    head = writer.start()
    upcoming = loop.run_in_executor(_THREAD, produce)
    try:
        yield head
        while (piece := await upcoming) is not None:
            upcoming = loop.run_in_executor(_THREAD, produce)
            if piece:
                yield piece
    finally:
        await asyncio.wait([upcoming])  # the thread must not outlive the source
    yield writer.finish(await sealer.seal_wrap(writer.sums()))


async def _ended(work: asyncio.Future[int]) -> int:
    """Return the result of a worker thread's `work`, and wait for it to finish even if this task is cancelled.

    The thread reads the snapshot source, which the caller closes afterwards.
    """
    try:
        return await asyncio.shield(work)
    finally:
        await asyncio.wait([work])


def _sizes(source: SnapshotSource) -> Iterator[int]:
    """Yield, batch by batch, how many bytes the stored entries will take in a snapshot's state.bin."""
    pace = Pace()
    entries = iter(source.entries())
    while portion := list(islice(entries, 256)):
        size = sum(encoded_size(key, value) for key, value in portion)
        for _ in range(_ENTRIES_PER_BATCH // 256 - 1):
            pace()
            size += sum(encoded_size(key, value) for key, value in islice(entries, 256))
        yield size


def _blocks(source: SnapshotSource) -> Iterator[bytes]:
    parts: list[bytes] = []
    size = 0
    for key, value in source.entries():
        record = encode_entry(key, value)
        parts.append(record)
        size += len(record)
        if size >= _PIECE:
            yield b"".join(parts)
            parts.clear()
            size = 0
    if parts:
        yield b"".join(parts)
