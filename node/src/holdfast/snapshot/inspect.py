# SPDX-License-Identifier: Apache-2.0
"""Inspection of a snapshot file: verifying it and counting keys and bytes per prefix. Values are not decrypted."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import BinaryIO

from holdfast.snapshot.archive import ArchiveReader, SnapshotError, Verified
from holdfast.state.records import EntryDecoder, RecordError

_PIECE = 1024 * 1024


@dataclass(slots=True)
class Usage:
    """The number of keys and stored bytes under one prefix."""

    keys: int = 0
    size: int = 0


@dataclass(slots=True)
class Report:
    """A summary of a snapshot's contents. `prefixes` maps the leading path segments to their usage."""

    verified: Verified
    keys: int = 0
    size: int = 0
    prefixes: dict[str, Usage] = field(default_factory=dict)


def pieces_of(file: BinaryIO) -> Iterator[bytes]:
    """Yield the contents of a file in chunks of 1 MiB."""
    while data := file.read(_PIECE):
        yield data


def verify(pieces: Iterator[bytes], on_piece: Callable[[bytes], object] | None = None) -> Verified:
    """Verify a whole archive, including its records, and pass each chunk to `on_piece`. Raises SnapshotError."""
    return walk(pieces, lambda key, value: None, on_piece)


def inspect(pieces: Iterator[bytes], depth: int = 2) -> Report:
    """Verify a whole archive and count its keys and bytes per prefix of `depth` segments. Raises SnapshotError."""
    totals: dict[str, Usage] = defaultdict(Usage)

    def count(key: str, value: bytes) -> None:
        usage = totals["/".join(key.split("/")[:depth])]
        usage.keys += 1
        usage.size += len(key) + len(value)

    verified = walk(pieces, count, None)
    ordered = dict(sorted(totals.items(), key=lambda item: (-item[1].size, item[0])))
    keys, size = sum(item.keys for item in totals.values()), sum(item.size for item in totals.values())
    return Report(verified, keys, size, ordered)


def walk(
    pieces: Iterator[bytes], on_entry: Callable[[str, bytes], None], on_piece: Callable[[bytes], object] | None
) -> Verified:
    """Verify a whole archive, passing each record to `on_entry` and each chunk to `on_piece`. Raises SnapshotError."""
    decoder = EntryDecoder()

    def on_state(piece: bytes) -> None:
        for key, value in decoder.feed(piece):
            on_entry(key, value)

    reader = ArchiveReader(on_state)
    try:
        for piece in pieces:
            if on_piece is not None:
                on_piece(piece)
            reader.feed(piece)
        verified = reader.finish()
        decoder.finish()
    except RecordError as error:
        raise SnapshotError(str(error)) from None
    return verified
