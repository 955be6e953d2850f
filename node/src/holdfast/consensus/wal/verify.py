# SPDX-License-Identifier: Apache-2.0
"""Checks that the files of a running server still hold what it wrote, or what it read when it started.

Replay (replay.py) needs each segment and the whole log in memory. These checks instead compare checksums of the very
bytes that replay would read, piece by piece. That is stricter: it also finds a valid file that is out of date.

They run in a thread, while the log is written and compacted. A temporary resource shortage raises OSError.
"""

from __future__ import annotations

import hashlib
import zlib
from collections.abc import Callable, Iterator
from functools import partial

from holdfast.consensus.interfaces import Disk
from holdfast.consensus.types import CorruptionError, Damage, RestoreFile, Snapshot
from holdfast.consensus.wal import tail_marker
from holdfast.consensus.wal.resource_errors import is_shortage
from holdfast.consensus.wal.writer import Segment, Wal, segment_name

_PIECE_BYTES = 1024 * 1024
_MISSING = "it is missing"

# Called with the size of each piece that was read. It may sleep, or raise to end the check.
Throttle = Callable[[int], None]


def check_log(disk: Disk, wal: Wal, throttle: Throttle) -> list[Damage]:
    """Return the damage in the segments and the tail marker of `wal`."""
    with wal.files_lock:
        segments = wal.segments()
        damage = _check_names(wal)
        damage += _check(tail_marker.NAME, partial(_marker_problem, disk, wal))
    for segment in segments:
        segment_damage = _check(segment_name(segment.sequence), partial(_segment_problem, disk, segment, throttle))
        with wal.files_lock:
            if segment.sequence >= wal.segments()[0].sequence:  # otherwise compaction has dropped it meanwhile
                damage += segment_damage
    return damage


def check_state_file(disk: Disk, file: Snapshot | RestoreFile, throttle: Throttle) -> list[Damage]:
    """Return the damage in a snapshot or restore file."""
    return _check(file.file, partial(_state_file_problem, disk, file, throttle))


def check_small_file(disk: Disk, name: str, content: bytes) -> list[Damage]:
    """Return the damage in a file that should hold exactly `content`."""

    def problem() -> str:
        is_same = disk.read(name, 0, len(content) + 1) == content
        return "" if is_same else "it differs from the file that the server is using"

    return _check(name, problem)


def _check_names(wal: Wal) -> list[Damage]:
    try:
        names = wal.stray_files()
    except OSError as error:
        if is_shortage(error):
            raise
        return [Damage("", f"the directory cannot be read: {error.strerror}")]
    return [Damage(name, "its name begins like a segment's, but it is not part of this log") for name in names]


def _check(name: str, find_problem: Callable[[], str]) -> list[Damage]:
    try:
        problem = find_problem()
    except FileNotFoundError:
        problem = _MISSING
    except OSError as error:
        if is_shortage(error):
            raise
        problem = f"it cannot be read: {error.strerror or error}"
    return [Damage(name, problem)] if problem else []


def _marker_problem(disk: Disk, wal: Wal) -> str:
    try:
        marker = tail_marker.TailMarkerFile(disk).read()
    except CorruptionError:
        if not disk.exists(tail_marker.NAME):
            return _MISSING
        return "it has no valid record of where the write-ahead log ends"
    return "" if wal.accepts_marker(marker) else "it does not hold the last recorded end of the write-ahead log"


def _segment_problem(disk: Disk, segment: Segment, throttle: Throttle) -> str:
    crc = size = 0
    for piece in _pieces(disk, segment_name(segment.sequence), throttle):  # a start also reads the unused rest
        crc = zlib.crc32(piece[: max(0, segment.end - size)], crc)
        size += len(piece)
    if size < segment.size:
        return f"it has {size} bytes instead of {segment.size}"
    return "" if crc == segment.crc else "its records differ from those that were written"


def _state_file_problem(disk: Disk, file: Snapshot | RestoreFile, throttle: Throttle) -> str:
    digest = hashlib.sha256()
    size = 0
    for piece in _pieces(disk, file.file, throttle):
        digest.update(piece)
        size += len(piece)
    if size != file.size:
        return f"it has {size} bytes instead of {file.size}"
    return "" if digest.hexdigest() == file.sha256 else "its SHA-256 differs from the one in the write-ahead log"


def _pieces(disk: Disk, name: str, throttle: Throttle) -> Iterator[bytes]:
    offset = 0
    while piece := disk.read(name, offset, _PIECE_BYTES):
        yield piece
        offset += len(piece)
        throttle(len(piece))
