# SPDX-License-Identifier: Apache-2.0
"""Saving a snapshot: the state at one index is streamed as an archive that is never fully in memory."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator
from concurrent.futures import ThreadPoolExecutor
from itertools import islice, starmap

from holdfast.snapshot.archive import ArchiveWriter, Meta, SnapshotServer
from holdfast.snapshot.sealer import Sealer
from holdfast.state.records import encode_entries, encoded_size
from holdfast.storage.types import SnapshotSource

# The worker thread waits for the event loop after each piece or batch, so it never holds the GIL for longer than one.
_PIECE = 512 * 1024  # bytes of state.bin in one piece
_ENTRIES_PER_BATCH = 2048  # entries measured per call to the worker thread
_THREAD = ThreadPoolExecutor(1, "snapshots")  # shared, so many downloads slow the server no more than one


async def archive_stream(source: SnapshotSource, sealer: Sealer) -> AsyncGenerator[bytes, None]:
    """Yield the snapshot archive of `source` in chunks. The caller closes `source`.

    A worker thread stays one chunk ahead of the consumer. Errors from `sealer` and `source` propagate. A truncated
    archive lacks SHA256SUMS.sealed, so every reader recognises it as incomplete.
    """
    loop = asyncio.get_running_loop()
    measured, size = starmap(encoded_size, source.entries()), 0
    while portion := await _ended(loop.run_in_executor(_THREAD, sum, islice(measured, _ENTRIES_PER_BATCH))):
        size += portion
    servers = tuple(SnapshotServer(server.node_id, server.address, server.voter) for server in source.servers)
    meta = Meta(source.index, source.term, size, source.configuration_index, servers)
    writer = ArchiveWriter(meta, int(time.time()))
    entries = iter(source.entries())

    def produce() -> bytes | None:
        block = encode_entries(entries, _PIECE)
        return writer.state(block) if block else None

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
