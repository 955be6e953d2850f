# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for write-ahead log segments.

Recovery succeeds or raises WalError, and a second recovery finds the same.
"""

from __future__ import annotations

import random

from holdfast.consensus.types import WalError
from holdfast.consensus.wal import writer
from holdfast.consensus.wal.replay import recover
from holdfast.consensus.wal.tail_marker import TailMarker, TailMarkerFile
from tests.sim.disk import SimDisk

SIZE = 16_384
HEAD = writer.record(1, writer.HEAD, writer.Head("cl", "n1").pack(1))


def _records(data: bytes) -> bytes:
    """Build records with valid checksums from `data`, read as a type byte, two length bytes and a payload."""
    found = []
    while len(data) > 2:
        size = int.from_bytes(data[1:3], "big")
        found.append(writer.record(1, data[0], data[3 : 3 + size]))
        data = data[3 + size :]
    return b"".join(found)


def one(data: bytes) -> None:
    disk = SimDisk(random.Random(1))
    name = writer.segment_name(1)
    text = {b"r": HEAD + _records(data[1:]), b"h": _records(data[1:])}.get(data[:1], data)
    disk.create(name, max(SIZE, len(text)))
    disk.write(name, 0, text)
    TailMarkerFile(disk).create(TailMarker(1, 0, SIZE))
    try:
        log, found = recover(disk, SIZE)
    except WalError:
        return
    log.meta(found.term + 1, "n1")
    log.write(log.take())
    _, again = recover(disk, SIZE)
    assert (again.entries, again.term, again.snapshot) == (found.entries, found.term + 1, found.snapshot)
