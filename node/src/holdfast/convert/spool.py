# SPDX-License-Identifier: Apache-2.0
"""The records of a snapshot, with the keys in memory and the encrypted values in a temporary file that has no name."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterator
from typing import IO, BinaryIO

from holdfast.seals.types import Seal
from holdfast.snapshot import inspect
from holdfast.snapshot.archive import ArchiveWriter, Meta, SnapshotError, Verified
from holdfast.state.records import encode_entries, encoded_size

Progress = Callable[[str, int, int], None]
"""A function that receives the name of a stage, the work done, and the total work or 0 if that is unknown."""

_SIZE_BITS = 32
_PIECE = 1024 * 1024


class Spool:
    """A map from storage keys to values as a snapshot has them. Without a file, the values are discarded."""

    def __init__(self, file: IO[bytes] | None) -> None:
        self._file = file
        self._places: dict[str, int] = {}  # The offset and size of each value, in one number to save memory.
        self._sorted: list[str] = []
        self._end = 0
        self.size = 0  # The length of state.bin.

    def __contains__(self, key: str) -> bool:
        return key in self._places

    def __len__(self) -> int:
        return len(self._places)

    def add(self, key: str, value: bytes) -> None:
        """Store a value. Add all values before reading any. Raises SnapshotError if the key already has one."""
        if key in self._places:
            raise SnapshotError("the snapshot has two records with the same key")
        self._places[key] = self._end << _SIZE_BITS | len(value)
        self._end += len(value)
        self.size += encoded_size(key, value)
        if self._file is not None:
            self._file.write(value)

    def get(self, key: str) -> bytes:
        """Return the value at `key`. Raises KeyError."""
        assert self._file is not None
        offset, size = divmod(self._places[key], 1 << _SIZE_BITS)
        self._file.seek(offset)
        return self._file.read(size)

    def keys(self, prefix: str = "") -> list[str]:
        """Return the keys that start with `prefix`, sorted."""
        if len(self._sorted) != len(self._places):
            self._sorted = sorted(self._places)
        start = bisect_left(self._sorted, prefix)
        end = bisect_left(self._sorted, True, start, key=lambda key: not key.startswith(prefix))
        return self._sorted[start:end]

    def read_archive(self, file: BinaryIO, progress: Progress) -> Verified:
        """Verify a snapshot archive and add its records. Raises SnapshotError."""
        return inspect.walk(inspect.pieces_of(file), self.add, lambda _: progress("Reading", len(self), 0))

    async def write_archive(self, out: BinaryIO, meta: Meta, mtime: int, seal: Seal, progress: Progress) -> None:
        """Write the records as a snapshot archive whose checksums are sealed with `seal`. Raises SealError."""

        def entries() -> Iterator[tuple[str, bytes]]:
            for done, key in enumerate(self.keys()):
                progress("Writing", done, len(self))
                yield key, self.get(key)

        writer = ArchiveWriter(meta, mtime)
        remaining = entries()
        out.write(writer.start())
        while piece := encode_entries(remaining, _PIECE):
            out.write(writer.state(piece))
        out.write(writer.finish(await seal.wrap(writer.sums())))
