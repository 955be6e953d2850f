# SPDX-License-Identifier: Apache-2.0
"""The format of state files, which hold a snapshot of the state at one log index.

A file starts with `HFSTATE1`, followed by blocks of `u32 length | u32 crc | payload`. Each payload is a msgpack list of
[key, value, revision]. The final block has length 0, and its crc field holds the number of entries modulo 2**32. Keys
are written in order but can be read in any order. The SHA-256 of the whole file accompanies it in every transfer.
"""

from __future__ import annotations

import hashlib
import os
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import msgpack

MAGIC = b"HFSTATE1"
_HEAD = struct.Struct("<II")
_BLOCK = 256 * 1024
_SYNC_EVERY = 4 * 1024 * 1024  # bytes; syncing gigabytes at once would delay the write-ahead log on the same disk


class StateFileError(Exception):
    """An incomplete or damaged state file. The message names the file."""


def write(
    path: Path, items: Iterable[tuple[str, tuple[bytes, int]]], pause: Callable[[], None] = lambda: None
) -> tuple[int, str]:
    """Write and sync a state file with mode 0600, and return (size, sha256).

    `pause` is called between blocks. This function may run in a thread.
    """
    digest = hashlib.sha256()
    size = synced = 0
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    with os.fdopen(descriptor, "wb") as file:
        for piece in _pieces(items):
            file.write(piece)
            digest.update(piece)
            size += len(piece)
            if size - synced >= _SYNC_EVERY:
                file.flush()
                os.fdatasync(file.fileno())
                synced = size
            pause()
        file.flush()
        os.fsync(file.fileno())
    return size, digest.hexdigest()


def _pieces(items: Iterable[tuple[str, tuple[bytes, int]]]) -> Iterator[bytes]:
    yield MAGIC
    block: list[tuple[str, bytes, int]] = []
    filled = count = 0
    for key, (value, revision) in items:
        block.append((key, value, revision))
        filled += len(key) + len(value)
        count += 1
        if filled >= _BLOCK:
            yield _block(block)
            block, filled = [], 0
    if block:
        yield _block(block)
    yield _HEAD.pack(0, count & 0xFFFFFFFF)


def _block(entries: list[tuple[str, bytes, int]]) -> bytes:
    payload = msgpack.packb(entries)
    return _HEAD.pack(len(payload), zlib.crc32(payload)) + payload


def read(path: Path, pause: Callable[[], None] = lambda: None) -> Iterator[tuple[str, tuple[bytes, int]]]:
    """Yield every entry of a state file as (key, (value, revision)), calling `pause` between blocks.

    Raises StateFileError at the first sign of damage. The file is known to be intact only once the iterator is
    exhausted.
    """
    count = 0
    with path.open("rb") as file:
        whole = os.fstat(file.fileno()).st_size
        if (magic := file.read(len(MAGIC))) != MAGIC:
            later = magic.startswith(MAGIC[:-1])
            raise StateFileError(
                f"{path.name} is " + ("from a newer version of holdfast" if later else "not a state file")
            )
        while True:
            head = file.read(_HEAD.size)
            if len(head) != _HEAD.size:
                raise StateFileError(f"the state file {path.name} ends too early, at offset {whole}")
            length, crc = _HEAD.unpack(head)
            if length == 0:
                if crc != count & 0xFFFFFFFF:
                    raise StateFileError(
                        f"the state file {path.name} does not have the number of entries "
                        f"that its end marker at offset {file.tell()} states"
                    )
                if file.tell() != whole:
                    raise StateFileError(
                        f"the state file {path.name} has extra data after its end at offset {file.tell()}"
                    )
                return
            if length > whole - file.tell():  # check before allocating that much memory
                raise StateFileError(f"the state file {path.name} is damaged near offset {file.tell()}, or cut off")
            payload = file.read(length)
            if len(payload) != length or zlib.crc32(payload) != crc:
                raise StateFileError(f"the state file {path.name} is damaged near offset {file.tell()}")
            entries = msgpack.unpackb(payload)
            del payload
            for key, value, revision in entries:
                yield key, (value, revision)
            count += len(entries)
            pause()
