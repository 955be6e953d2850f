# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A reader for holdfast's write-ahead log. node/src/holdfast/consensus/wal/writer.py describes the format.

`holdfast operator raft recover` reports the same facts, but it needs a stopped server. This
reader works before anything is stopped or installed.
"""

from __future__ import annotations

import glob
import os
import pathlib
import struct
import typing as t
import zlib

from .encoding import MALFORMED, unpack
from .log import Peer, Position, RaftLog, Unreadable

HEAD, ENTRY, META, COMMIT, CUT, SNAP, RESET, REMOVED, FLUSH, LEADER_COMMIT = KINDS = range(1, 11)
RECORD = struct.Struct("<IIB")  # size, checksum, type
ENTRY_HEAD = struct.Struct("<QQ")  # index, term
FLUSH_MAGIC = b"\x9dHFflush"
MARKER = struct.Struct("<II")  # size and checksum of a slot in the file `newest`
MARKER_SLOTS = (0, 4096)
FORMATS = (2, 3)
MEMBERSHIP = b"\x02"  # the first byte of an entry that changes the membership
VOTER = 0


class _Replay:
    """The state of a log after the records that were applied so far."""

    def __init__(self) -> None:
        self.position = Position(0, 0)
        self.node_id = self.cluster_id = ""
        self.removed = False
        self.snapshot: list[t.Any] = []  # index, term, file, size, checksum, membership
        self.memberships: dict[int, bytes] = {}  # by index

    def apply(self, kind: int, payload: bytes) -> None:
        if kind == HEAD:
            self._begin(unpack(payload))
        elif kind == ENTRY:
            index, term = ENTRY_HEAD.unpack_from(payload)
            self.position = Position(term, index)
            if payload.startswith(MEMBERSHIP, ENTRY_HEAD.size):
                self.memberships[index] = payload[ENTRY_HEAD.size + 1 :]
        elif kind == CUT:
            index, term = ENTRY_HEAD.unpack_from(payload)
            self.position = Position(term, index - 1)
            self.memberships = {at: membership for at, membership in self.memberships.items() if at < index}
        elif kind in (SNAP, RESET):
            self.snapshot = unpack(payload)
            if kind == RESET:
                self.position = Position(self.snapshot[1], self.snapshot[0])
                self.memberships = {}
        elif kind == REMOVED:
            self.removed = True
        elif kind not in KINDS:
            raise ValueError("it has a record of a newer version")

    def _begin(self, head: list[t.Any]) -> None:
        number, _sequence, cluster_id, node_id, index, term, _term, _vote, _commit, snapshot, self.removed = head[:11]
        if number not in FORMATS:
            raise ValueError(f"it has the unknown format {number}")
        if self.node_id and self.position != (term, index):
            raise ValueError("entries before it are missing")
        self.position = Position(term, index)
        self.snapshot = snapshot or []
        self.node_id = node_id.decode()
        self.cluster_id = cluster_id.decode()

    def members(self) -> tuple[Peer, ...]:
        packed = b""
        if self.memberships:
            packed = self.memberships[max(self.memberships)]
        elif self.snapshot:
            packed = self.snapshot[5]
        if not packed:
            return ()
        members = unpack(packed)[1]
        return tuple(Peer(member[0].decode(), member[1].decode(), member[2] == VOTER) for member in members)


def segments(directory: str) -> list[str]:
    """List the segment files of a data directory, oldest first."""
    return sorted(glob.glob(f"{glob.escape(directory)}/raft/wal-{'[0-9]' * 16}.seg"))


def read(directory: str) -> RaftLog:
    """Read a data directory of holdfast. Raise Unreadable if data that was once durable is missing or damaged."""
    replay = _Replay()
    end = (0, 0)
    path = f"{directory}/raft"
    try:
        for path in segments(directory):
            sequence = int(path[-20:-4])
            if size := _replay_segment(replay, sequence, pathlib.Path(path).read_bytes()):
                end = (sequence, size)
        path = f"{directory}/raft/newest"
        if end < _durable_end(pathlib.Path(path).read_bytes()):
            raise Unreadable(f"the end of the log in {directory}/raft is missing or damaged")
        if replay.snapshot:
            path = f"{directory}/raft/{replay.snapshot[2].decode()}"
            if os.path.getsize(path) != replay.snapshot[3]:
                raise ValueError("it has the wrong size")
        return RaftLog(replay.position, replay.members(), replay.node_id, replay.cluster_id, replay.removed)
    except OSError as exc:
        raise Unreadable(f"{path} cannot be read: {exc.strerror}") from None
    except (*MALFORMED, struct.error) as exc:
        raise Unreadable.damaged(path, exc) from None


def _replay_segment(replay: _Replay, sequence: int, data: bytes) -> int:
    """Apply a segment's records, and return the offset of their end. A write that a crash interrupted is ignored."""
    end = 0
    while record := _record(sequence, data, end):
        replay.apply(*record)
        end += RECORD.size + len(record[1])
    later = data.find(FLUSH_MAGIC, end + RECORD.size)
    while later >= 0:  # Each write begins with a record that says how much was durable before it.
        record = _record(sequence, data, later - RECORD.size)
        if record and record[0] == FLUSH:
            durable_size = int.from_bytes(record[1][len(FLUSH_MAGIC) :], "little")
            if durable_size > end:
                raise ValueError(f"the record at offset {end} is invalid")
        later = data.find(FLUSH_MAGIC, later + 1)
    return end


def _record(sequence: int, data: bytes, offset: int) -> tuple[int, bytes] | None:
    """Return the type and payload of the record at `offset`, or None if there is no valid one."""
    if offset + RECORD.size > len(data):
        return None
    size, checksum, kind = RECORD.unpack_from(data, offset)
    payload = data[offset + RECORD.size : offset + RECORD.size + size]
    seed = zlib.crc32(bytes([kind]), sequence & 0xFFFFFFFF)
    if not kind or checksum != zlib.crc32(payload, seed):
        return None
    return kind, payload


def _durable_end(marker: bytes) -> tuple[int, int]:
    """Return the segment and offset that the log has reached according to the content of the file `newest`."""
    ends = []
    for slot in MARKER_SLOTS:
        size, checksum = MARKER.unpack_from(marker, slot)
        packed = marker[slot + MARKER.size : slot + MARKER.size + size]
        if size and zlib.crc32(packed) == checksum:
            sequence, offset = unpack(packed)[:2]
            ends.append((sequence, offset))
    if not ends:
        raise ValueError("it has no valid record")
    return max(ends)
