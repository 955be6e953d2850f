# SPDX-License-Identifier: Apache-2.0
"""The tail marker: a file named `newest` that records the last WAL segment and its minimum length.

A log whose last segment is missing, or was replaced by an older copy, looks like a valid but shorter log. The marker
detects this. It is written and synced when a segment is started, before anything in that segment is acknowledged, and
periodically while the log is idle. Writes alternate between two slots, so a write torn by a power loss leaves the other
slot intact.
"""

from __future__ import annotations

import struct
import zlib
from dataclasses import dataclass

import msgpack

from holdfast.consensus.interfaces import Disk
from holdfast.consensus.types import CorruptionError
from holdfast.consensus.wal import atomic_file
from holdfast.consensus.wal.resource_errors import with_reserve

NAME = "newest"
_SLOT_BYTES = 4096  # bytes between the two slots, so that they never share a sector
_FRAME = struct.Struct("<II")  # length and CRC of what follows


@dataclass(frozen=True, slots=True, order=True)
class TailMarker:
    """A known durable position in the log.

    `sequence` identifies the newest segment, which was durable at least up to offset `end` and is `size` bytes long.
    """

    sequence: int
    end: int
    size: int


class TailMarkerFile:
    """The reader and writer of the tail marker file. It is not thread-safe."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._place = 0  # offset of the slot for the next write
        self.recorded: TailMarker | None = None

    def read(self) -> TailMarker:
        """Return the last recorded end of the write-ahead log.

        Raises CorruptionError if the marker file is missing or damaged, and OSError if it cannot be read.
        """
        if not self._disk.exists(NAME):
            raise CorruptionError(
                f"{NAME} is missing (this file records where the Raft write-ahead log ends): restore it"
            )
        data = self._disk.read(NAME, 0, 2 * _SLOT_BYTES)
        found = [
            (newest, place) for place in (0, _SLOT_BYTES) if (newest := _unpack(data[place : place + _SLOT_BYTES]))
        ]
        if not found:
            raise CorruptionError(
                f"{NAME} is damaged (this file records where the Raft write-ahead log ends): restore it"
            )
        self.recorded, place = max(found)
        self._place = _SLOT_BYTES - place
        return self.recorded

    def write(self, newest: TailMarker) -> None:
        """Durably record `newest` as the end of the write-ahead log, unless it is unchanged.

        An OSError is fatal, as in `Wal.write`.
        """
        if newest == self.recorded:
            return
        data = _pack(newest)
        with_reserve(self._disk, lambda: self._disk.write(NAME, self._place, data))
        self._disk.sync(NAME)
        self.recorded, self._place = newest, _SLOT_BYTES - self._place

    def create(self, newest: TailMarker) -> None:
        """Create the file that records where the write-ahead log ends.

        Its name becomes durable with the next `sync_dir`.
        """
        self._disk.create(NAME, 2 * _SLOT_BYTES)
        self.write(newest)

    def replace(self, newest: TailMarker) -> None:
        """Atomically replace the whole file with one that records `newest`. Raises like `atomic_file.publish`."""
        atomic_file.publish(self._disk, NAME, [_pack(newest)], 2 * _SLOT_BYTES)
        self.recorded, self._place = newest, _SLOT_BYTES


def _pack(newest: TailMarker) -> bytes:
    packed: bytes = msgpack.packb([newest.sequence, newest.end, newest.size])
    return _FRAME.pack(len(packed), zlib.crc32(packed)) + packed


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
