# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for snapshot archives, uncompressed tars and bare states.

They are read whole, in pieces, and with Python's tarfile.
"""

from __future__ import annotations

import io
import tarfile
import zlib
from collections.abc import Iterator

from holdfast.snapshot.archive import STATE, ArchiveWriter, Meta, SnapshotError, Verified
from holdfast.snapshot.inspect import inspect, verify
from holdfast.state import records


def _archive(data: bytes) -> bytes:
    kind, data = data[:1], data[1:]
    if kind == b"t":
        packer = zlib.compressobj(0, zlib.DEFLATED, 31)
        return packer.compress(data) + packer.flush()
    if kind == b"s":
        writer = ArchiveWriter(Meta(1, 1, len(data)), 0)
        return writer.start() + writer.state(data) + writer.finish(b"sealed")
    return data


def _pieces(data: bytes, size: int) -> Iterator[bytes]:
    return (data[start : start + size] for start in range(0, len(data), size))


def _read(data: bytes, size: int) -> Verified | None:
    try:
        return verify(_pieces(data, size))
    except SnapshotError:
        return None


def one(data: bytes) -> None:
    archive = _archive(data)
    verified = _read(archive, 1 << 20)
    assert _read(archive, 100) == verified
    _one_record(data[1:])
    if verified is None:
        return
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        member = tar.extractfile(STATE)
        assert member is not None
        state = member.read()
    entries = list(records.decode_entries(io.BytesIO(state)))
    assert inspect(_pieces(archive, 1000)).keys == len(entries)
    again = b"".join(records.encode_entry(key, value) for key, value in entries)
    assert list(records.decode_entries(io.BytesIO(again))) == entries
    assert len(again) == sum(records.encoded_size(key, value) for key, value in entries)


def _one_record(data: bytes) -> None:
    """Assert that the fast path and the general record parser agree."""
    usual = records._decode_fast(data, 0, len(data))
    assert usual is None or usual == records._decode(data)
