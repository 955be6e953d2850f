# SPDX-License-Identifier: Apache-2.0
"""The file `newest`: which segment of the journal is the newest, and how far it goes at least.

A journal without its last segment, or with an earlier copy of it, reads like a good one that ends earlier. This file tells them
apart. It is written and synced when a segment has been begun and before anything in it is acknowledged, and now and then when
nothing else is written. Two places are used in turn: a write that the power cuts off leaves the other one.
"""

from __future__ import annotations

import struct
import zlib
from dataclasses import dataclass

import msgpack

from holdfast.consensus.interfaces import Disk
from holdfast.consensus.types import CorruptionError
from holdfast.consensus.wal.resource_errors import with_reserve

NAME = "newest"
_PLACE = 4096  # bytes from one place to the other: they never share a sector
_FRAME = struct.Struct("<II")  # length and CRC of what follows


@dataclass(frozen=True, slots=True, order=True)
class TailMarker:
    """`sequence` of the newest segment, the offset `end` up to which it was durable at least, and its `size` in bytes."""

    sequence: int
    end: int
    size: int


class TailMarkerFile:
    """Reads and writes it; one thread at a time."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._place = 0  # the next write goes there
        self.said: TailMarker | None = None

    def read(self) -> TailMarker:
        """What was written last. Raises DamageError when that is not known."""
        try:
            data = self._disk.read(NAME)
        except FileNotFoundError:
            raise CorruptionError(f"{NAME} is missing, which says where the Raft journal ends: restore it") from None
        except OSError as error:
            raise CorruptionError(f"{NAME} cannot be read: {error.strerror or error}; repair the disk first") from None
        found = [(newest, place) for place in (0, _PLACE) if (newest := _unpack(data[place : place + _PLACE]))]
        if not found:
            raise CorruptionError(f"{NAME} is damaged, which says where the Raft journal ends: restore it")
        self.said, place = max(found)
        self._place = _PLACE - place
        return self.said

    def write(self, newest: TailMarker) -> None:
        """Make it durable, unless it was said already. Raises OSError, which is final as for the journal: see `Wal.write`."""
        if newest == self.said:
            return
        packed = msgpack.packb([newest.sequence, newest.end, newest.size])
        data = _FRAME.pack(len(packed), zlib.crc32(packed)) + packed
        with_reserve(self._disk, lambda: self._disk.write(NAME, self._place, data))
        self._disk.sync(NAME)
        self.said, self._place = newest, _PLACE - self._place

    def create(self, newest: TailMarker) -> None:
        """A new file; its name is durable with the next `sync_dir`."""
        self._disk.create(NAME, 2 * _PLACE)
        self.write(newest)


def _unpack(data: bytes) -> TailMarker | None:
    try:
        length, crc = _FRAME.unpack_from(data)
        packed = data[_FRAME.size : _FRAME.size + length]
        if not length or zlib.crc32(packed) != crc:
            return None
        sequence, end, size, *_ = msgpack.unpackb(packed)
        return TailMarker(int(sequence), int(end), int(size))
    except (struct.error, ValueError, TypeError, msgpack.UnpackException):
        return None
