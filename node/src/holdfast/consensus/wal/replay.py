# SPDX-License-Identifier: Apache-2.0
"""Replay of the write-ahead log after a shutdown or crash.

A torn (partially written) tail is truncated. Any other damage stops the server from starting, with a WalError that
names the file, the offset and the remedy. This fixes fault B12: upstream pysyncobj starts with whatever it finds.
"""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import msgpack

from holdfast.consensus.interfaces import Disk
from holdfast.consensus.types import (
    BASE,
    FORMAT,
    MEMBERSHIP,
    Configuration,
    CorruptionError,
    Entry,
    NewerFormatError,
    Recovered,
    Snapshot,
    WalError,
)
from holdfast.consensus.wal.repair_hints import damage_message, read_failure_message
from holdfast.consensus.wal.resource_errors import ResourceExhaustedError, with_reserve
from holdfast.consensus.wal.tail_marker import NAME, TailMarker, TailMarkerFile
from holdfast.consensus.wal.writer import (
    COMMIT,
    CUT,
    ENTRY,
    ENTRY_HEAD,
    FLUSH,
    HEAD,
    KINDS,
    LEADER_COMMIT,
    MAGIC,
    META,
    RECORD,
    REMOVED,
    RESET,
    SNAP,
    U64,
    WHOLE_LOG,
    Head,
    Segment,
    Wal,
    segment_name,
)

_SEGMENT = re.compile(r"wal-[0-9]{16}\.seg")


@dataclass(slots=True)
class _Scan:
    """The results collected so far while the segment files of the write-ahead log are read at startup."""

    result: Recovered
    reads: int
    segments: list[Segment] = field(default_factory=list)
    last_flush: int = 0  # offset of the last flush in the last segment, or 0 if it has none
    unfinished: str = ""  # a last segment whose creation was interrupted, or ""
    superseded: list[str] = field(default_factory=list)  # segments that an interrupted repair has already replaced


def recover(disk: Disk, segment_size: int, reads: int = FORMAT) -> tuple[Wal, Recovered]:
    """Replay the log and return its writer and the recovered state.

    A torn tail is truncated; any other damage raises WalError. `reads` is the highest format that this version
    supports. Data in a newer format is left unchanged.
    """
    file = TailMarkerFile(disk)
    scan = _scan(disk, file, reads)
    return _resume(disk, segment_size, scan, file), scan.result


def read(disk: Disk) -> Recovered:
    """Return the state that `recover` would find, without writing anything. Raises WalError like `recover`."""
    return _scan(disk, TailMarkerFile(disk), FORMAT).result


def _scan(disk: Disk, file: TailMarkerFile, reads: int) -> _Scan:
    scan = _Scan(Recovered([]), reads)
    try:
        _scan_directory(disk, file, scan)
    except CorruptionError as error:
        raise WalError(damage_message(str(error))) from None
    return scan


def _scan_directory(disk: Disk, file: TailMarkerFile, scan: _Scan) -> None:
    names = sorted(name for name in disk.list() if name.startswith("wal-"))
    for name in names:
        if not _SEGMENT.fullmatch(name):
            raise WalError(
                f"{name} is not a write-ahead log segment, but its name begins like one: move it out of the directory"
            )
    start = max((place for place, name in enumerate(names) if _holds_whole_log(disk, name)), default=0)
    scan.superseded, names = names[:start], names[start:]
    for name in names:
        try:
            data = disk.read(name)
        except OSError as error:
            raise WalError(read_failure_message(name, error)) from None
        last = name == names[-1]
        if last and len(names) > 1 and not _has_head(name, data):
            # Power was lost while the segment was being created, so nothing in it was ever durable. A flush record
            # would disprove that, because the header is durable before the first flush begins.
            if _durable_beyond(int(name[4:-4]), data, 0) is not None:
                raise CorruptionError(
                    f"{name}: offset 0 is damaged but entries after it were durable: "
                    "the disk has lost data of the Raft write-ahead log"
                )
            scan.unfinished = name
            break
        _scan_segment(scan, name, data)
    result = scan.result
    if not names and NAME not in disk.list():
        raise CorruptionError("the Raft write-ahead log has no segments: restore the files of its directory")
    try:
        newest = file.read()
    except OSError as error:
        raise WalError(read_failure_message(NAME, error)) from None
    _check_end(disk, scan.segments, newest)
    latest = result.last_configuration()
    if latest is not None and latest.format > scan.reads:
        raise NewerFormatError(latest.format, scan.reads)
    _check(result, names[0])


def _holds_whole_log(disk: Disk, name: str) -> bool:
    """Return whether a repair wrote this segment, so that it needs no older one."""
    try:
        length, _, _ = RECORD.unpack(disk.read(name, 0, RECORD.size))
        data = disk.read(name, 0, min(RECORD.size + length, disk.size(name)))
        _, kind, payload, _ = next(_records(int(name[4:-4]), data))
        return kind == HEAD and WHOLE_LOG in msgpack.unpackb(payload)[12:]
    except (OSError, StopIteration, ValueError, TypeError, LookupError, struct.error, msgpack.UnpackException):
        return False  # replay reports the damage if it needs the segment


def _resume(disk: Disk, segment_size: int, scan: _Scan, file: TailMarkerFile) -> Wal:
    """Make the scanned log durable as it was read, and return a writer that continues it."""
    result, unfinished = scan.result, scan.unfinished
    if unfinished:
        disk.remove(unfinished)
        disk.sync_dir()
        result.warnings.append(f"{unfinished}: removed, its creation had not finished")
    tail = result.entries[-1]
    head = Head(
        result.cluster_id,
        result.node_id,
        tail.index,
        tail.term,
        result.term,
        result.voted_for,
        result.commit,
        result.snapshot,
        result.removed,
        result.leader_commit,
    )
    _settle_tail(disk, scan.segments[-1], scan.last_flush)
    log = Wal(disk, head, scan.segments, segment_size, file)
    log.superseded = scan.superseded
    log.note_end()
    return log


def _check_end(disk: Disk, segments: list[Segment], newest: TailMarker) -> None:
    """Raise CorruptionError if the write-ahead log is shorter than its tail marker `newest` says.

    That means that entries were lost.
    """
    name = segment_name(newest.sequence)
    last, end = (segments[-1].sequence, segments[-1].end) if segments else (0, 0)
    if newest.sequence < last:  # power was lost after a segment was started but before anything in it was acknowledged
        return
    size = disk.size(name) if name in disk.list() else None
    if size is None:
        raise CorruptionError(
            f"{name}, the newest segment of the Raft write-ahead log, is missing, and entries with it: restore it"
        )
    if size < newest.size:
        raise CorruptionError(
            f"{name}: offset {size} is the end of the file, which had {newest.size} bytes before, "
            "so this segment of the write-ahead log was truncated: restore the whole file"
        )
    if newest.sequence > last or end < newest.end:
        raise CorruptionError(
            f"{name}: offset {end if newest.sequence == last else 0} is damaged but was durable up to offset "
            f"{newest.end}: the disk has lost data of the Raft write-ahead log"
        )


def _settle_tail(disk: Disk, segment: Segment, last_flush: int) -> None:
    """Write the last records of the write-ahead log to disk again at startup, before the server relies on them.

    If a process died between write and fdatasync, or its fdatasync failed, its last flush exists only in the page
    cache. The flush is rewritten before the sync, because the kernel marks pages clean after a failed sync.

    Bytes after the end, left by a torn flush or an earlier use of the file, are zeroed so that they can never be
    mistaken for a record. This is done even if they read as zeros, because an earlier recovery may have written those
    zeros and failed to sync them.
    """
    name = segment_name(segment.sequence)
    data = disk.read(name, last_flush, segment.end - last_flush)
    with_reserve(disk, lambda: disk.write(name, last_flush, data))
    try:
        with_reserve(disk, lambda: disk.write(name, segment.end, bytes(segment.size - segment.end)))
    except ResourceExhaustedError:  # the next flush starts a new segment, so only one record header must be zeroed
        with_reserve(disk, lambda: disk.write(name, segment.end, bytes(min(RECORD.size, segment.size - segment.end))))
        segment.size = segment.end
    disk.sync(name)
    disk.sync_dir()


def _has_head(name: str, data: bytes) -> bool:
    sequence = int(name[4:-4])
    first = next(_records(sequence, data), None)
    return first is not None and first[1] == HEAD


def _records(sequence: int, data: bytes) -> Iterator[tuple[int, int, memoryview, int]]:
    """Yield (offset, type, payload, end) for each record, stopping at the first invalid one."""
    view = memoryview(data)
    offset = 0
    while offset + RECORD.size <= len(data):
        length, crc, kind = RECORD.unpack_from(data, offset)
        end = offset + RECORD.size + length
        if kind == 0 or end > len(data):
            return
        payload = view[offset + RECORD.size : end]
        if zlib.crc32(payload, zlib.crc32(bytes([kind]), sequence & 0xFFFFFFFF)) != crc:
            return
        yield offset, kind, payload, end
        offset = end


def _scan_segment(scan: _Scan, name: str, data: bytes) -> None:
    sequence = int(name[4:-4])
    if scan.segments and sequence != scan.segments[-1].sequence + 1:
        missing = segment_name(scan.segments[-1].sequence + 1)
        raise CorruptionError(
            f"write-ahead log segment {missing} is missing (the next one found is {name}): restore it"
        )
    end, prev_index = 0, 1
    scan.last_flush = 0
    for offset, kind, payload, after in _records(sequence, data):
        if (kind == HEAD) != (offset == 0):  # HEAD must be the first record and appear nowhere else
            break
        try:
            if kind == HEAD:
                prev_index = _on_head(scan, name, payload)
            elif kind == FLUSH:
                scan.last_flush = offset
            elif kind not in KINDS:
                raise WalError(
                    f"{name}: offset {offset}: the write-ahead log has a record of kind {kind}, "
                    "which this version does not know: install the version "
                    "that wrote it; nothing was changed"
                )
            else:
                _apply(scan.result, kind, payload)
        except (ValueError, TypeError, LookupError, struct.error, msgpack.UnpackException) as error:
            raise CorruptionError(f"{name}: offset {offset}: {error}") from None
        end = after
    if end == 0:
        raise CorruptionError(
            f"{name}: offset 0: this write-ahead log segment has no readable header: restore the file"
        )
    damaged = _durable_beyond(sequence, data, end)
    if damaged is not None:
        raise CorruptionError(
            f"{name}: offset {end} is damaged but was durable up to offset {damaged}: "
            "the disk has lost data of the Raft write-ahead log"
        )
    scan.segments.append(Segment(sequence, prev_index, end, len(data), zlib.crc32(memoryview(data)[:end])))


def _durable_beyond(sequence: int, data: bytes, end: int) -> int | None:
    """Return an offset beyond `end` up to which a write-ahead log segment was once synced, or None if there is none.

    The offset comes from a FLUSH record after `end`. It proves that the unreadable data at `end` is corrupt, and not
    merely a write that a crash interrupted.
    """
    at = data.find(MAGIC, end)
    while at >= 0:
        start = at - RECORD.size
        if start >= end:
            first = next(_records(sequence, data[start : at + len(MAGIC) + U64.size]), None)
            if first is not None and first[1] == FLUSH:
                durable: int = U64.unpack_from(data, at + len(MAGIC))[0]
                if durable > end:
                    return durable
        at = data.find(MAGIC, at + 1)
    return None


def _on_head(scan: _Scan, name: str, payload: memoryview) -> int:
    fields = msgpack.unpackb(payload)
    if not isinstance(fields, list) or not fields:
        raise ValueError("the header of the write-ahead log segment has no fields")
    if fields[0] > scan.reads:
        raise NewerFormatError(fields[0], scan.reads)
    if fields[0] < BASE:
        raise WalError(
            f"{name}: offset 0: this write-ahead log was written by a version before the first release, "
            "which this version cannot read: save a "
            "snapshot with that version and restore it into a new cluster; nothing was changed"
        )
    _, sequence, cluster_id, node_id, prev_index, prev_term, term, voted, commit, snapshot, removed, leader_commit = (
        fields[:12]
    )
    if segment_name(sequence) != name:
        raise CorruptionError(
            f"{name}: offset 0: the header of this write-ahead log segment says it is {segment_name(sequence)}: "
            "the files were mixed up; restore them"
        )
    result = scan.result
    term, voted = _vote(term, voted)
    if any(type(number) is not int for number in (prev_index, prev_term, commit, leader_commit)):
        raise ValueError("the header of the write-ahead log segment has a field of the wrong type")
    if not result.entries:
        result.entries.append(Entry(b"\x01", prev_index, prev_term))
        result.cluster_id, result.node_id = cluster_id, node_id
    elif (cluster_id, node_id) != (result.cluster_id, result.node_id):
        raise CorruptionError(
            f"{name}: offset 0: this write-ahead log segment belongs to another server or cluster "
            f"({node_id} of {cluster_id}, the segments before it to "
            f"{result.node_id} of {result.cluster_id}): restore the right files"
        )
    elif result.entries[-1].index != prev_index or result.entries[-1].term != prev_term:
        raise CorruptionError(
            f"{name}: offset 0 continues after entry {prev_index}, but {segment_name(scan.segments[-1].sequence)} ends "
            f"with entry {result.entries[-1].index} at offset {scan.segments[-1].end}: entries are lost between these "
            "two segments of the write-ahead log"
        )
    result.term, result.voted_for, result.commit = term, voted, max(commit, result.commit)
    result.snapshot = Snapshot.unpack(snapshot) if snapshot else None
    result.removed, result.leader_commit = removed, leader_commit
    return int(prev_index)


def _vote(term: Any, voted_for: Any) -> tuple[int, str | None]:
    if type(term) is not int or not isinstance(voted_for, str | None):
        raise ValueError("the election term or vote in the write-ahead log has the wrong type")
    return term, voted_for


def _apply(result: Recovered, kind: int, payload: memoryview) -> None:
    entries = result.entries
    if kind == ENTRY:
        index, term = ENTRY_HEAD.unpack_from(payload)
        if index != entries[-1].index + 1:
            raise ValueError(f"log entries are not consecutive: entry {index} follows entry {entries[-1].index}")
        command = bytes(payload[ENTRY_HEAD.size :])
        if command[:1] == bytes([MEMBERSHIP]):
            Configuration.unpack(command[1:])  # validate now, while the error can still name the file and offset
        entries.append(Entry(command, index, term))
    elif kind == META:
        result.term, result.voted_for = _vote(*msgpack.unpackb(payload)[:2])
    elif kind == COMMIT:
        result.commit = max(result.commit, U64.unpack_from(payload)[0])
    elif kind == LEADER_COMMIT:
        result.leader_commit = U64.unpack_from(payload)[0]
    elif kind == CUT:
        index, prev_term = ENTRY_HEAD.unpack_from(payload)
        keep = index - entries[0].index
        if keep < 1:  # the truncated entries were in a deleted segment; a snapshot covers them (see _check)
            result.entries = [Entry(b"\x01", index - 1, prev_term)]
        else:
            del entries[keep:]
    elif kind == SNAP:
        result.snapshot = Snapshot.unpack(msgpack.unpackb(payload))
    elif kind == RESET:
        result.snapshot = Snapshot.unpack(msgpack.unpackb(payload))
        result.entries = [Entry(b"\x01", result.snapshot.index, result.snapshot.term)]
        result.commit = max(result.commit, result.snapshot.index)
    elif kind == REMOVED:
        result.removed = True


def _check(result: Recovered, first: str) -> None:
    base = result.entries[0].index
    if base > 1 and (result.snapshot is None or result.snapshot.index < base):
        raise CorruptionError(
            f"{first}: offset 0: the write-ahead log starts after entry {base}, but no snapshot covers the earlier "
            "entries"
        )
    result.commit = max(1, min(result.commit, result.entries[-1].index))
    if result.snapshot is not None:
        result.commit = max(result.commit, min(result.snapshot.index, result.entries[-1].index))
