# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A reader for the Bolt databases in which OpenBao and Vault keep their Raft log and their state.

It takes no lock and writes nothing, so it also works while the server runs.
"""

from __future__ import annotations

import os
import struct
import typing as t

from ..._base.protobuf import fields
from .encoding import MALFORMED, unpack
from .log import Peer, Position, RaftLog, Unreadable

LOG = "raft/raft.db"
STATE = "vault.db"
PAGE = struct.Struct("<QHHI")  # page number, type, number of elements, number of overflow pages
# magic, version, page size, flags, root page, sequence, free list, page count, transaction, checksum
META = struct.Struct("<IIIIQQQQQQ")
BRANCH_ELEMENT = struct.Struct("<IIQ")  # offset, key size, child page
LEAF_ELEMENT = struct.Struct("<IIII")  # flags, offset, key size, value size
BUCKET = struct.Struct("<QQ")  # root page, or 0 if the bucket's only page follows; sequence
MAGIC = 0xED0CDAED
VERSION = 2
BRANCH = 1
LEAF = 2
PAGE_SIZES = (4096, 8192, 16384, 65536)
MAX_DEPTH = 32
CONFIGURATION_ENTRY = 5  # the type of a log entry that changes the membership
Items = t.Iterator[tuple[bytes, bytes]]
T = t.TypeVar("T")


class Database:
    """An open Bolt file. The methods raise one of MALFORMED, or struct.error, if it is damaged."""

    def __init__(self, stream: t.BinaryIO) -> None:
        self._file = stream.fileno()
        meta_pages = [self._meta(offset) for offset in (0, *PAGE_SIZES)]
        valid = [meta for meta in meta_pages if meta]
        if not valid:
            raise ValueError("it has no valid meta page")
        _transaction, self._page_size, self._root, self._page_count = max(valid)
        if self._page_count * self._page_size > os.fstat(self._file).st_size:
            raise ValueError("its end is missing")

    def _meta(self, offset: int) -> tuple[int, int, int, int] | None:
        """Read the meta page at `offset`, if it is valid.

        A file has two, and the one with the later transaction counts.
        """
        data = os.pread(self._file, META.size, offset + PAGE.size).ljust(META.size, b"\0")
        magic, version, page_size, _flags, root, _sequence, _free, count, transaction, checksum = META.unpack(data)
        if magic != MAGIC or version != VERSION or checksum != _fnv(data[:-8]):
            return None
        if offset not in (0, page_size):
            return None
        return transaction, page_size, root, count

    def bucket(self, name: bytes) -> Items:
        """Yield the keys and values of a top-level bucket, from the highest key down."""
        return self._items(self._bucket_page(name))

    def get(self, bucket: bytes, key: bytes) -> bytes:
        """Return one value of a top-level bucket, or b"" if there is none."""
        first_key, value = next(self._items(self._bucket_page(bucket), highest=key), (b"", b""))
        return value if first_key == key else b""

    def _bucket_page(self, name: bytes) -> bytes:
        value = dict(self._items(self._page(self._root))).get(name)
        if value is None:
            raise ValueError(f"it has no bucket {name.decode()}")
        root, _sequence = BUCKET.unpack_from(value)
        return self._page(root) if root else value[BUCKET.size :]

    def _page(self, number: int) -> bytes:
        offset = min(number, self._page_count) * self._page_size
        stored_number, _kind, _count, overflow = PAGE.unpack(os.pread(self._file, PAGE.size, offset))
        if stored_number != number or number + overflow >= self._page_count:
            raise ValueError(f"page {number} is invalid")
        return os.pread(self._file, (overflow + 1) * self._page_size, offset)

    def _items(self, page: bytes, depth: int = 0, highest: bytes = b"") -> Items:
        """Yield the items below a page in descending order, from the key `highest` if it is given."""
        number, kind, count, _overflow = PAGE.unpack_from(page)
        if kind not in (BRANCH, LEAF) or depth > MAX_DEPTH:
            raise ValueError(f"page {number} is invalid")
        for element in reversed(range(PAGE.size, PAGE.size + count * LEAF_ELEMENT.size, LEAF_ELEMENT.size)):
            if kind == BRANCH:
                offset, key_size, child = BRANCH_ELEMENT.unpack_from(page, element)
                (lowest_key,) = struct.unpack_from(f"{key_size}s", page, element + offset)
                if not highest or lowest_key <= highest:
                    yield from self._items(self._page(child), depth + 1, highest)
            else:
                _flags, offset, key_size, value_size = LEAF_ELEMENT.unpack_from(page, element)
                key, value = struct.unpack_from(f"{key_size}s{value_size}s", page, element + offset)
                if not highest or key <= highest:
                    yield key, value


def _fnv(data: bytes) -> int:
    """Return the 64-bit FNV-1a hash."""
    value = 0xCBF29CE484222325
    for byte in data:
        value = (value ^ byte) * 0x100000001B3 % 2**64
    return value


def read(directory: str) -> RaftLog:
    """Read a data directory of OpenBao or Vault. Raise Unreadable if a file is missing or damaged.

    The log may be empty after a snapshot. The position and the membership then come from the state.
    """
    applied, members = _from_file(f"{directory}/{STATE}", _state)
    last, newer = _from_file(f"{directory}/{LOG}", lambda database: _log(database, applied.entry))
    return RaftLog(max(applied, last), newer or members)


def _from_file(path: str, parse: t.Callable[[Database], T]) -> T:
    try:
        with open(path, "rb") as stream:
            return parse(Database(stream))
    except OSError as exc:
        raise Unreadable(f"{path} cannot be read: {exc.strerror}") from None
    except (*MALFORMED, struct.error) as exc:
        raise Unreadable.damaged(path, exc) from None


def _state(database: Database) -> tuple[Position, tuple[Peer, ...]]:
    """Return the position and the membership that the server has applied to its state."""
    values = dict(database.bucket(b"config"))
    position = dict(fields(values.get(b"latest_indexes", b"")))
    members = []
    for number, encoded in fields(values.get(b"latest_config", b"")):
        if number == 2:
            server = dict(fields(encoded))
            members.append(
                Peer(node_id=server[2].decode(), address=server.get(3, b"").decode(), voter=not server.get(1))
            )
    return Position(term=int(position.get(1, 0)), entry=int(position.get(2, 0))), tuple(members)


def _log(database: Database, applied: int) -> tuple[Position, tuple[Peer, ...]]:
    """Return the position of the last entry, and the newest membership that is not applied yet, if there is one."""
    last = None
    for key, value in database.bucket(b"logs"):
        entry = unpack(value)
        index = int.from_bytes(key, "big")
        if entry[b"Index"] != index:
            raise ValueError(f"entry {index} is invalid")
        last = last or Position(int(entry[b"Term"]), index)
        if entry[b"Type"] == CONFIGURATION_ENTRY and index >= applied:
            servers = unpack(entry[b"Data"])[b"Servers"]
            return last, tuple(_peer(server) for server in servers)
        if index <= applied:
            break
    return last or Position(0, 0), ()


def _peer(server: t.Mapping[bytes, t.Any]) -> Peer:
    return Peer(server[b"ID"].decode(), server[b"Address"].decode(), voter=not server[b"Suffrage"])
