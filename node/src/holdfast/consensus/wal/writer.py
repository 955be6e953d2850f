# SPDX-License-Identifier: Apache-2.0
"""The on-disk format and the writer of the write-ahead log (WAL). Fixes faults B4, B11 and B12.

The log consists of preallocated segment files named `wal-<sequence>.seg`. A new segment is made from a spare file,
which is either a recycled segment or was created in advance by `prepare`. The flush that starts a segment therefore
need not wait for allocation.

Each record is `u32 length | u32 crc | u8 type | payload`, little-endian. The CRC is seeded with the segment's sequence
number, so leftovers in a recycled file never look like a record.

The first record of a segment is a HEAD. It repeats all state from older segments except their entries, so those
segments can be deleted once a snapshot covers their entries.

Every flush begins with a FLUSH record, which holds the offset up to which the segment was already durable. An invalid
record at or after the last such offset is a torn tail and is truncated. An invalid record before it is corruption, and
the server refuses to start. tail_marker.py detects a last segment that is missing or too short.

A repair writes the whole log from memory into one new segment. Its header has an extra field, WHOLE_LOG, which tells
replay to skip the older segments. Versions that ignore the field read the same log, because the segment continues the
older ones: it truncates all their entries and then repeats them.
"""

from __future__ import annotations

import contextlib
import errno
import os
import struct
import threading
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import msgpack

from holdfast.consensus.interfaces import STRAY, Disk
from holdfast.consensus.types import BASE, Entry, Snapshot
from holdfast.consensus.wal import atomic_file
from holdfast.consensus.wal.resource_errors import (
    RESERVE,
    ResourceExhaustedError,
    is_disk_full,
    is_shortage,
    with_reserve,
)
from holdfast.consensus.wal.tail_marker import TailMarker, TailMarkerFile

FORMAT = BASE  # format number in a segment's header
HEAD, ENTRY, META, COMMIT, CUT, SNAP, RESET, REMOVED, FLUSH, LEADER_COMMIT = KINDS = range(1, 11)
RECORD = struct.Struct("<IIB")
ENTRY_HEAD = struct.Struct("<QQ")
U64 = struct.Struct("<Q")
MAGIC = b"\x9dHFflush"
ENTRY_EXTRA = RECORD.size + ENTRY_HEAD.size  # bytes per entry in addition to its command
_FLUSH_SIZE = RECORD.size + len(MAGIC) + U64.size
WHOLE_LOG = "whole log"  # the extra header field of a segment that needs no older one
_PIECE_BYTES = 128 * 1024  # bytes per write of such a segment, so that the event loop gets the GIL in between
SPARE = "spare-"
SPARES = 4  # recycled segments to keep: as many as one compaction frees, so that none has to be created
NEXT = SPARE + "next.seg"
MARGIN = 256 * 1024 * 1024  # free bytes that a snapshot may need at any moment
SLACK = 64 * 1024  # bytes kept free at the end of a segment for terms and votes when the disk is full


def segment_name(sequence: int) -> str:
    """Return the file name of a segment."""
    return f"wal-{sequence:016d}.seg"


@dataclass(slots=True)
class Head:
    """A segment's header: the state of the log just before the segment begins."""

    cluster_id: str
    node_id: str
    prev_index: int = 1
    prev_term: int = 0
    term: int = 0
    voted_for: str | None = None
    commit: int = 1
    snapshot: Snapshot | None = None
    removed: bool = False
    leader_commit: int = 1

    def pack(self, sequence: int, *extra_fields: str) -> bytes:
        """Return the payload of a HEAD record."""
        snapshot = self.snapshot.pack() if self.snapshot else None
        packed: bytes = msgpack.packb(
            [
                FORMAT,
                sequence,
                self.cluster_id,
                self.node_id,
                self.prev_index,
                self.prev_term,
                self.term,
                self.voted_for,
                self.commit,
                snapshot,
                self.removed,
                self.leader_commit,
                *extra_fields,
            ]
        )
        return packed

    def copy(self) -> Head:
        """Return an independent copy of this segment header."""
        return Head(
            self.cluster_id,
            self.node_id,
            self.prev_index,
            self.prev_term,
            self.term,
            self.voted_for,
            self.commit,
            self.snapshot,
            self.removed,
            self.leader_commit,
        )


@dataclass(frozen=True, slots=True)
class WholeLog:
    """The whole log as it is in memory. `entries[0]` is the sentinel, and `head` is the state after the last entry."""

    head: Head
    entries: Sequence[Entry]


@dataclass(slots=True)
class Batch:
    """The records that one flush writes.

    `head` is the log's state before the batch, used if the batch starts a new segment. `lsn` is the log sequence number
    of its last record. If `rewrite` is set, it is the log after the batch, and replaces all segments.
    """

    records: list[tuple[int, bytes]]
    size: int
    lsn: int
    head: Head
    drop_below: int
    rewrite: WholeLog | None = None


@dataclass(slots=True)
class Segment:
    """One segment file.

    `prev_index` is the last entry index before the segment, `end` is the offset of the next flush, and `size` is the
    file's length. `crc` is the CRC-32 of the bytes before `end`.
    """

    sequence: int
    prev_index: int
    end: int
    size: int
    crc: int


class Wal:
    """The WAL writer, which buffers records on the event loop and writes them in the WAL thread.

    `append` and `take` touch only the buffer, and `write` touches only the segments and the disk, so the two sides
    share nothing but batches. The exception is `capacity`. It reads the end of the current segment, which may be one
    flush out of date, and creates a spare under the same lock as `prepare`.

    Another thread may examine the files while it holds `files_lock`.
    """

    def __init__(
        self, disk: Disk, head: Head, segments: list[Segment], segment_size: int, newest: TailMarkerFile
    ) -> None:
        self._disk = disk
        self._newest = newest
        self._head = head  # state after every record buffered so far
        self._taken = head.copy()  # state after every batch taken so far
        self._buffer: list[tuple[int, bytes]] = []
        self._buffered = 0
        # Bytes taken but not yet written; only one batch is in flight, so only one side changes this at a time.
        self._under_way = 0
        self._drop_below = 0
        self.lsn = 0
        self._segments = segments
        self._segment_size = segment_size
        self._slack = min(SLACK, segment_size // 8)
        self._spare_lock = threading.Lock()
        self._prepared = 0  # sequence number of the segment for which a spare successor is known to exist
        self.lacking = ""  # the resource error that blocks the batch in flight, or ""
        self.full = False  # whether that error is a lack of disk space
        self.files_lock = threading.RLock()  # held while the segments or the tail marker change
        self.superseded: list[str] = []  # segments from before a rewrite, which the next flush deletes
        self.rewrite_error = ""  # why the last rewrite failed, or ""

    # --- called on the event loop ---

    @property
    def pending(self) -> bool:
        """Return whether any write-ahead log records are buffered and waiting to be written to disk."""
        return bool(self._buffer)

    def append(self, kind: int, payload: bytes) -> int:
        """Buffer a record and return its log sequence number."""
        self._buffer.append((kind, payload))
        self._buffered += len(payload) + RECORD.size
        self.lsn += 1
        return self.lsn

    def entry(self, entry: Entry) -> int:
        """Buffer a Raft log entry for the next flush, and return its log sequence number."""
        self._head.prev_index, self._head.prev_term = entry.index, entry.term
        return self.append(ENTRY, ENTRY_HEAD.pack(entry.index, entry.term) + entry.command)

    def meta(self, term: int, voted_for: str | None) -> int:
        """Buffer the current term and vote."""
        self._head.term, self._head.voted_for = term, voted_for
        return self.append(META, msgpack.packb([term, voted_for]))

    def commit(self, index: int) -> int:
        """Buffer a write-ahead log record of the commit index.

        It is only a hint after a restart and is never needed for safety.
        """
        self._head.commit = index
        return self.append(COMMIT, U64.pack(index))

    def leader_commit(self, index: int) -> int:
        """Buffer a write-ahead log record of the commit index that a leader reported.

        The index may be beyond this server's last entry.
        """
        self._head.leader_commit = index
        return self.append(LEADER_COMMIT, U64.pack(index))

    def cut(self, index: int, prev_term: int) -> int:
        """Buffer a record that truncates the log from `index` on. `prev_term` is the preceding entry's term."""
        self._head.prev_index, self._head.prev_term = index - 1, prev_term
        return self.append(CUT, ENTRY_HEAD.pack(index, prev_term))

    def snap(self, snapshot: Snapshot, keep_from: int) -> int:
        """Buffer a write-ahead log record saying that `snapshot` was saved.

        Segment files whose entries are all below the index `keep_from` may then be deleted.
        """
        self._head.snapshot = snapshot
        self._drop_below = keep_from
        return self.append(SNAP, msgpack.packb(snapshot.pack()))

    def reset(self, snapshot: Snapshot) -> int:
        """Buffer a record that replaces the whole log with `snapshot`."""
        head = self._head
        head.snapshot, head.prev_index, head.prev_term = snapshot, snapshot.index, snapshot.term
        head.commit = max(head.commit, snapshot.index)
        self._drop_below = snapshot.index
        return self.append(RESET, msgpack.packb(snapshot.pack()))

    def mark_removed(self) -> int:
        """Buffer a record stating that this server was removed from its cluster."""
        self._head.removed = True
        return self.append(REMOVED, b"")

    def take(self) -> Batch:
        """Remove all buffered write-ahead log records, and return them as one batch for `write`."""
        batch = Batch(self._buffer, self._buffered, self.lsn, self._taken, self._drop_below)
        self._under_way += self._buffered
        self._buffer, self._buffered = [], 0
        self._taken = self._head.copy()
        return batch

    def whole_log(self, entries: Sequence[Entry]) -> WholeLog:
        """Return the log after all records so far, given its entries."""
        return WholeLog(self._head.copy(), entries)

    # --- called with `files_lock` held ---

    def accepts_marker(self, marker: TailMarker) -> bool:
        """Return whether the tail marker file may hold `marker`: what was last recorded, or a later end of this log."""
        segment = self._segments[-1]
        end = TailMarker(segment.sequence, segment.end, segment.size)
        return (self._newest.recorded or end) <= marker <= end

    def segments(self) -> list[Segment]:
        """Return copies of the segments, oldest first."""
        return [replace(segment) for segment in self._segments]

    def stray_files(self) -> list[str]:
        """Return the files that replay would take for segments, but that are not part of this log."""
        known = {*self.superseded, *(segment_name(segment.sequence) for segment in self._segments)}
        return [name for name in self._disk.list() if name.startswith("wal-") and name not in known]

    # --- called in the WAL thread ---

    def try_write(self, batch: Batch) -> bool:
        """Write and sync one batch of records. Return False if disk space, file descriptors or memory ran out.

        `lacking` then describes the shortage, and the caller must retry the same batch later.
        """
        with self.files_lock:
            if self.superseded:  # first, because this batch may drop the segment that makes replay skip them
                self._delete_superseded()
            try:
                self.write(batch)
            except ResourceExhaustedError as error:
                self.full, self.lacking = is_disk_full(error), error.strerror or str(error)
                return False
            self.full, self.lacking = False, ""
            if batch.rewrite is not None:
                self._try_rewrite(batch.rewrite)
        return True

    def _try_rewrite(self, log: WholeLog) -> None:
        """Replace the segments and the tail marker, or set `rewrite_error`. A failed sync raises OSError."""
        try:
            self._rewrite(log)
        except atomic_file.NotPublishedError as error:
            self.rewrite_error = error.strerror or str(error)
        else:
            self.rewrite_error = ""
        if self.superseded:
            self._delete_superseded()

    def _rewrite(self, log: WholeLog) -> None:
        sequence = self._segments[-1].sequence + 1
        segment = Segment(sequence, log.head.prev_index, end=0, size=0, crc=0)
        head = record(sequence, HEAD, log.head.pack(sequence, WHOLE_LOG))
        entry_bytes = sum(len(entry.command) + ENTRY_EXTRA for entry in log.entries)  # the sentinel stands for the CUT
        segment.size = max(self._segment_size, len(head) + entry_bytes + _FLUSH_SIZE + self._slack)
        try:
            if self._disk.free() < segment.size:  # do not spend the reserve on an attempt that may fail
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            for name in self.stray_files():
                self._disk.rename(name, STRAY + name)
        except OSError as error:
            raise atomic_file.NotPublishedError(error.errno, error.strerror) from None
        pieces = _whole_segment(segment, head, log.entries)
        atomic_file.publish(self._disk, segment_name(sequence), pieces, segment.size)
        self.superseded += [segment_name(old.sequence) for old in self._segments]
        self._segments = [segment]
        self._newest.replace(TailMarker(sequence, segment.end, segment.size))

    def _delete_superseded(self) -> None:
        names, self.superseded = self.superseded, []
        for name in names:
            with contextlib.suppress(OSError):  # verification reports it as a stray file
                self._disk.remove(name)
        self._disk.sync_dir()

    def write(self, batch: Batch) -> None:
        """Write and sync one batch.

        An OSError is fatal: the caller must stop the server and must not retry (B12). The only exception is
        ResourceExhaustedError. After it the same batch, and no other, may be written again, which overwrites the
        partial attempt.
        """
        segment = self._segments[-1]
        if segment.end + batch.size + _FLUSH_SIZE > segment.size:
            segment = self._roll(batch)
        if self._newest.recorded is None or self._newest.recorded.sequence != segment.sequence:
            self.note_end()
        parts = [record(segment.sequence, FLUSH, MAGIC + U64.pack(segment.end))]
        parts.extend(record(segment.sequence, kind, payload) for kind, payload in batch.records)
        data = b"".join(parts)
        name = segment_name(segment.sequence)
        with_reserve(self._disk, lambda: self._disk.write(name, segment.end, data))
        self._disk.sync(name)
        segment.end += len(data)
        segment.crc = zlib.crc32(data, segment.crc)
        self._under_way -= batch.size
        if batch.drop_below:
            self._drop(batch.drop_below)

    def write_atomically(self, batch: Batch) -> None:
        """Write one batch as a new segment, so that a power loss leaves either all of its records or none.

        No spare is used: after an interruption it would hold valid records for the next segment. Raises OSError.
        """
        sequence = self._segments[-1].sequence + 1
        records = [(HEAD, batch.head.pack(sequence)), *batch.records]
        data = b"".join(record(sequence, kind, payload) for kind, payload in records)
        size = max(self._segment_size, len(data))
        atomic_file.publish(self._disk, segment_name(sequence), [data], size)
        self._segments.append(Segment(sequence, batch.head.prev_index, len(data), size, zlib.crc32(data)))
        self._under_way -= batch.size
        self.note_end()

    def capacity(self, free: int) -> int:
        """Return how many more bytes the write-ahead log can safely take, if `free` bytes of the disk are usable.

        With plenty of free space, future segments count too, at half their size because a batch that does not fit
        starts a new segment. Otherwise a snapshot could take the free space at any moment, so only allocated space
        counts: the current segment and one spare, which this method creates.
        """
        if self.full:
            return 0
        segment, size = self._segments[-1], self._segment_size
        left = max(0, segment.size - segment.end - self._buffered - self._under_way - self._slack)
        if free >= MARGIN + size:
            return left + (free - MARGIN) // size * (size // 2)
        if not self._spare_lock.acquire(blocking=False):  # a spare is being created; the caller checks again soon
            return left
        try:
            if not self._spare(size):
                if free < size:
                    return left
                self._disk.create(NEXT, size)
        except OSError:  # something else took the space, so do not count on a spare
            return left
        finally:
            self._spare_lock.release()
        return max(left, size // 2)

    def prepare(self) -> None:
        """Create a spare segment in advance if there is none and the disk has plenty of space.

        The WAL thread calls this between flushes.
        """
        segment, size = self._segments[-1], self._segment_size
        if segment.sequence == self._prepared or segment.end < segment.size // 2:
            return
        with self._spare_lock, contextlib.suppress(OSError):  # the flush that needs the space reports the error
            if not self._spare(size):
                if self._disk.free() < MARGIN + size:
                    return
                self._disk.create(NEXT, size)
            self._prepared = segment.sequence

    def keep_reserve(self) -> None:
        """Create the reserve file, which holds disk space for emergencies, if it is missing and twice its size is free.

        Call this in the WAL thread, or before that thread starts.
        """
        size = self._segment_size
        with contextlib.suppress(OSError):  # client writes are rejected until the reserve exists
            held = self._disk.size(RESERVE) if self._disk.exists(RESERVE) else 0
            if held < size and self._disk.free() >= 2 * size:
                self._disk.create(RESERVE, size)

    def _spare(self, size: int) -> str | None:
        """Return the name of an unused, preallocated segment file of at least `size` bytes, or None."""
        return next((n for n in self._disk.list() if n.startswith(SPARE) and self._disk.size(n) >= size), None)

    def _new(self, size: int) -> str:
        """Create a spare file and return its name. On a full disk, use the reserve file if it is large enough."""
        try:
            self._disk.create(NEXT, size)
        except OSError as error:
            if not is_disk_full(error) or not self._disk.exists(RESERVE) or self._disk.size(RESERVE) < size:
                raise
            self._disk.rename(RESERVE, NEXT)
        return NEXT

    def _roll(self, batch: Batch) -> Segment:
        sequence = self._segments[-1].sequence + 1
        name = segment_name(sequence)
        size = max(self._segment_size, batch.size + 4096 + self._slack)
        head = record(sequence, HEAD, batch.head.pack(sequence))
        with self._spare_lock:
            spare = with_reserve(self._disk, lambda: self._spare(size) or self._new(size))
            # Write the header before the rename. A spare may still hold the header of an earlier attempt whose rename
            # was undone by a power loss.
            with_reserve(self._disk, lambda: self._disk.write(spare, 0, head))
            self._disk.sync(spare)
            with_reserve(self._disk, lambda: self._disk.rename(spare, name))
        self._disk.sync_dir()
        segment = Segment(sequence, batch.head.prev_index, len(head), size, zlib.crc32(head))
        self._segments.append(segment)
        return segment

    def note_end(self) -> None:
        """Durably record where the write-ahead log ends in the tail marker file. Raises OSError like `write`."""
        with self.files_lock:
            segment = self._segments[-1]
            self._newest.write(TailMarker(segment.sequence, segment.end, segment.size))

    def _drop(self, index: int) -> None:
        """Delete the write-ahead log's oldest segment files, whose entries are all below `index`.

        A few are kept for reuse.
        """
        changed = False
        kept = SPARES if self._disk.free() >= MARGIN else 1  # a nearly full disk needs the space for a snapshot
        try:
            while len(self._segments) > 1 and self._segments[1].prev_index < index:
                gone = self._segments[0]
                old = segment_name(gone.sequence)
                spares = sum(n.startswith(SPARE) for n in self._disk.list())
                if spares >= kept or gone.size != self._segment_size or not self._disk.exists(old):
                    self._disk.remove(old)
                else:
                    self._disk.rename(old, SPARE + old)
                del self._segments[0]
                changed = True
        except OSError as error:
            if not is_shortage(error):  # after a shortage, a later flush drops the segments
                raise
        if changed:
            self._disk.sync_dir()


def record(sequence: int, kind: int, payload: bytes) -> bytes:
    """Return a framed record for segment `sequence`."""
    crc = zlib.crc32(payload, zlib.crc32(bytes([kind]), sequence & 0xFFFFFFFF))
    return RECORD.pack(len(payload), crc, kind) + payload


def _whole_segment(segment: Segment, head: bytes, entries: Sequence[Entry]) -> Iterator[bytes]:
    """Yield the pieces of a segment that holds the whole log, and keep its `end` and `crc` up to date."""
    sequence, sentinel = segment.sequence, entries[0]
    piece = bytearray(head)
    piece += record(sequence, CUT, ENTRY_HEAD.pack(sentinel.index + 1, sentinel.term))

    def take_piece() -> bytes:
        data = bytes(piece)
        piece.clear()
        segment.end += len(data)
        segment.crc = zlib.crc32(data, segment.crc)
        return data

    for entry in entries[1:]:
        piece += record(sequence, ENTRY, ENTRY_HEAD.pack(entry.index, entry.term) + entry.command)
        if len(piece) >= _PIECE_BYTES:
            yield take_piece()
    # Without this record, damage to the entries could pass for a torn write.
    piece += record(sequence, FLUSH, MAGIC + U64.pack(segment.end + len(piece)))
    yield take_piece()


def create(
    disk: Disk, cluster_id: str, node_id: str, segment_size: int, entries: Sequence[Entry] = (), term: int = 0
) -> None:
    """Atomically create a new, durable log in an empty directory. Open it with `recover`."""
    parts = [record(1, HEAD, Head(cluster_id, node_id).pack(1)), record(1, META, msgpack.packb([term, None]))]
    parts += [record(1, ENTRY, ENTRY_HEAD.pack(e.index, e.term) + e.command) for e in entries]
    data = b"".join(parts)
    TailMarkerFile(disk).create(TailMarker(1, len(data), segment_size))
    atomic_file.publish(disk, segment_name(1), [data], segment_size)


def exists(disk: Disk) -> bool:
    """Return whether the directory contains a write-ahead log."""
    return any(name.startswith("wal-") for name in disk.list())
