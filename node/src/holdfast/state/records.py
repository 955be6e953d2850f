# SPDX-License-Identifier: Apache-2.0
"""The record format of state.bin, which matches OpenBao's byte for byte (develop/formats.md: Archive).

A record is a uvarint length followed by the protobuf message StorageEntry {string key=1; bytes value=2; bool
seal_wrap=3}. Fields are written in order, and empty ones are omitted.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import BinaryIO

from holdfast.protobuf import varint

MAX_RECORD = 64 * 1024 * 1024  # bytes; far above any entry that could have been written
_CHUNK = 256 * 1024


class RecordError(ValueError):
    """Data that is not a valid sequence of records. The message describes the problem."""


@lru_cache(maxsize=1024)  # most entries share their lengths with many others
def _framing(key_size: int, value_size: int) -> tuple[bytes, bytes, int]:
    """Return the bytes before a record's key, the bytes between its key and its value, and its whole length."""
    before = b"\x0a" + varint(key_size) if key_size else b""
    between = b"\x12" + varint(value_size) if value_size else b""
    size = len(before) + key_size + len(between) + value_size
    length = varint(size)
    return length + before, between, len(length) + size


def encode_entries(entries: Iterable[tuple[str, bytes]], enough: int) -> bytes:
    """Return the records of the next `entries`, until they have `enough` bytes or no entry is left."""
    parts: list[bytes] = []
    for key, value in entries:
        name = key.encode()
        before, between, size = _framing(len(name), len(value))
        parts += (before, name, between, value)
        enough -= size
        if enough <= 0:
            break
    return b"".join(parts)


def encode_entry(key: str, value: bytes) -> bytes:
    """Return the length-prefixed record for a key and its stored value."""
    return encode_entries(((key, value),), 0)


def encoded_size(key: str, value: bytes) -> int:
    """Return the length of `encode_entry(key, value)` in bytes, without building it."""
    return _framing(len(key.encode()), len(value))[2]


def _read_uvarint(buffer: bytes | bytearray, position: int, end: int) -> tuple[int, int] | None:
    """Return (value, next position), or None if the varint is incomplete at `end`. Raises RecordError."""
    value = shift = 0
    while position < end:
        byte = buffer[position]
        position += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, position
        shift += 7
        if shift > 63:
            raise RecordError("a length field in the snapshot's state.bin is not valid")
    return None


def _decode(record: bytes) -> tuple[str, bytes]:
    key, value = b"", b""
    position, end = 0, len(record)
    while position < end:
        tag = _read_uvarint(record, position, end)
        field = _read_uvarint(record, tag[1], end) if tag else None
        if tag is None or field is None:
            raise RecordError("a record in state.bin is cut off")
        position = field[1]
        if tag[0] in (0x0A, 0x12):
            stop = position + field[0]
            if stop > end:
                raise RecordError("a record in state.bin is cut off")
            if tag[0] == 0x0A:
                key = record[position:stop]
            else:
                value = record[position:stop]
            position = stop
        elif tag[0] != 0x18:  # seal_wrap is not used, so its value is skipped
            raise RecordError("a record in state.bin has an unknown field")
    try:
        return key.decode("utf-8"), value
    except UnicodeDecodeError:
        raise RecordError("a key in state.bin is not UTF-8") from None


class EntryDecoder:
    """An incremental decoder that accepts records in chunks of any size."""

    def __init__(self) -> None:
        self._rest = b""

    def feed(self, data: bytes) -> Iterator[tuple[str, bytes]]:
        """Yield (key, value) for each record that `data` completes. Exhaust the iterator. Raises RecordError."""
        if self._rest:
            data = self._rest + data
        self._rest = data  # kept in case the iterator is not exhausted
        position, end = 0, len(data)
        while position < end:
            # The length is decoded inline for speed, because a restore decodes millions of records.
            start, size, shift = position, 0, 0
            while start < end:
                byte = data[start]
                start += 1
                size |= (byte & 0x7F) << shift
                if byte < 0x80:
                    break
                shift += 7
                if shift > 63:
                    raise RecordError("a length field in the snapshot's state.bin is not valid")
            else:
                break
            if size > MAX_RECORD:
                raise RecordError("a record in state.bin is larger than any entry can be")
            stop = start + size
            if stop > end:
                break
            yield _decode_fast(data, start, stop) or _decode(data[start:stop])
            position = stop
        self._rest = data[position:]

    def finish(self) -> None:
        """Raise RecordError if the last record is truncated."""
        if self._rest:
            raise RecordError("state.bin ends in the middle of a record")


def _decode_fast(data: bytes, start: int, stop: int) -> tuple[str, bytes] | None:
    """Decode the record at start:stop on a fast path, or return None if it needs the general decoder.

    The fast path handles a short key followed by a value of less than 2 MiB.
    """
    if stop - start < 2 or data[start] != 0x0A or data[start + 1] >= 0x80:
        return None
    middle = start + 2 + data[start + 1]
    if middle + 4 >= stop or data[middle] != 0x12:
        return None
    length, position = data[middle + 1], middle + 2
    if length >= 0x80:
        length += (data[position] << 7) - 0x80
        position += 1
        if length >= 0x4000:
            length += (data[position] << 14) - 0x4000
            position += 1
    if position + length != stop:
        return None
    try:
        return data[start + 2 : middle].decode("utf-8"), data[position:stop]
    except UnicodeDecodeError:
        return None


def decode_entries(stream: BinaryIO) -> Iterator[tuple[str, bytes]]:
    """Yield every (key, value) of a state.bin stream, reading it in chunks. Raises RecordError."""
    decoder = EntryDecoder()
    while data := stream.read(_CHUNK):
        yield from decoder.feed(data)
    decoder.finish()
