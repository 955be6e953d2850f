# SPDX-License-Identifier: Apache-2.0
"""The compression and the times in the records of OpenBao and Vault. Functions raise ValueError for damaged data."""

from __future__ import annotations

import gzip
import re
from datetime import UTC, datetime
from typing import Any

from holdfast.framework.records import SECOND
from holdfast.logical import numbers

NEVER = "0001-01-01T00:00:00Z"
_FRACTION = re.compile(r"\.(\d{1,9})")
# The types of chunk that hold data.
_SNAPPY_BLOCK = 0
_SNAPPY_STORED = 1


def decompressed(value: bytes) -> bytes:
    """Return a record without the compression that its first byte announces: G for gzip, or S for Snappy."""
    if value.startswith(b"G"):
        return gzip.decompress(value[1:])
    if value.startswith(b"S"):
        return _snappy_stream(value[1:])
    return value


def decode(value: bytes) -> Any:
    """Decode a JSON record, which may be compressed."""
    return numbers.decode_stored(decompressed(value))


def table(kind: str, entries: list[dict[str, Any]]) -> bytes:
    """Encode a whole table of mounts or audit devices as one record."""
    return b"G" + gzip.compress(numbers.encode_line({"type": kind, "entries": entries or None}))


def unix_time(text: str | None) -> float | None:
    """Return an RFC 3339 time as a Unix time, or None if it is unset."""
    if not text or text.startswith("0001-"):
        return None
    return datetime.fromisoformat(text).timestamp()


def parse_time(text: str) -> int:
    """Return an RFC 3339 time in nanoseconds since 1970, without rounding."""
    fraction = _FRACTION.search(text)
    seconds = int(datetime.fromisoformat(text).replace(microsecond=0).timestamp())
    nanoseconds = int(fraction[1].ljust(9, "0")) if fraction else 0
    return seconds * SECOND + nanoseconds


def time_text(nanoseconds: int) -> str:
    """Format nanoseconds since 1970 as an RFC 3339 time, without rounding."""
    seconds, rest = divmod(nanoseconds, SECOND)
    whole = datetime.fromtimestamp(seconds, UTC).isoformat().removesuffix("+00:00")
    fraction = f".{rest:09d}".rstrip("0").rstrip(".")
    return whole + fraction + "Z"


def _snappy_stream(data: bytes) -> bytes:
    """Decode Snappy's framing format. Its checksums are skipped, because the barrier has authenticated the data."""
    parts = []
    position = 0
    while position < len(data):
        kind = data[position]
        length = int.from_bytes(data[position + 1 : position + 4], "little")
        end = position + 4 + length
        body = data[position + 8 : end]
        if kind == _SNAPPY_BLOCK:
            parts.append(_snappy_block(body))
        elif kind == _SNAPPY_STORED:
            parts.append(body)
        position = end
    return b"".join(parts)


def _varint_size(data: bytes) -> int:
    """Return the number of bytes in the variable-length integer at the start of `data`."""
    for index, byte in enumerate(data):
        if byte < 0x80:
            return index + 1
    return 1


def _snappy_block(data: bytes) -> bytes:
    out = bytearray()
    position = _varint_size(data)  # Skip the decoded length.
    while position < len(data):
        kind = data[position] & 3
        size = data[position] >> 2
        width = (max(0, size - 59), 1, 2, 4)[kind]
        operand = int.from_bytes(data[position + 1 : position + 1 + width], "little")
        position += 1 + width
        if kind == 0:  # Literal bytes follow.
            size = (operand if width else size) + 1
            out += data[position : position + size]
            position += size
            continue
        if kind == 1:  # The tag also holds the high bits of the distance.
            distance = operand | ((size >> 3) << 8)
            size = (size & 7) + 4
        else:
            distance = operand
            size += 1
        if not 0 < distance <= len(out):
            raise ValueError("the compressed data is damaged")
        start = len(out) - distance
        repeats = size // distance + 1  # A copy may overlap its own output.
        out += (out[start : start + size] * repeats)[:size]
    return bytes(out)
