# SPDX-License-Identifier: Apache-2.0
"""A simulated disk on which unsynced data may be lost, torn or kept at a power loss.

Writing or creating beyond `capacity` fails with ENOSPC. With `copies` (copy-on-write), so does overwriting allocated
space. Any call may fail with EIO. After a failed fdatasync, any part of the unsynced data may be on disk, the page
cache still shows all of it, and a later fdatasync succeeds without writing it, because Linux marks the pages clean. The
page cache survives the death of a process.
"""

from __future__ import annotations

import errno
import os
import random
from collections.abc import Callable
from typing import NamedTuple

SECTOR = 512


class PowerLoss(Exception):
    """The simulated machine stopped in the middle of a disk call."""


class _File:
    def __init__(self, size: int = 0) -> None:
        self.data = bytearray(size)  # the page cache
        self.durable = bytearray(size)
        self.writes: list[tuple[int, bytes]] = []  # dirty


class _Move(NamedTuple):
    """A directory change that removes `old` and gives its file (or `file`, if set) the name `new`."""

    old: str | None
    new: str | None
    file: _File | None = None

    def apply(self, names: dict[str, _File]) -> None:
        """Apply the change to `names`."""
        file = self.file if self.old is None else names.pop(self.old, None)
        if self.new is not None and file is not None:
            names[self.new] = file


def _put(data: bytearray, offset: int, piece: bytes) -> None:
    if len(data) < offset + len(piece):
        data.extend(bytes(offset + len(piece) - len(data)))
    data[offset : offset + len(piece)] = piece


class SimDisk:
    """Implements the Disk port.

    `crash_after` counts calls down to a PowerLoss, `error_after` to an EIO; `capacity` is in bytes.
    """

    def __init__(self, rng: random.Random, capacity: int = 1 << 40) -> None:
        self._rng = rng
        self._names: dict[str, _File] = {}
        self._durable_names: dict[str, _File] = {}
        self._moves: list[_Move] = []
        self.crash_after: int | None = None
        self.error_after: int | None = None
        self.lose_syncs = False  # a mutant: fdatasync does nothing
        self.capacity = capacity
        self.calls = 0
        self.copies = False
        self.errors = 0  # EIOs raised so far: nothing else may stop a server
        self.before_call: Callable[[], None] = lambda: None

    def _call(self) -> None:
        self.calls += 1
        self.before_call()
        if self.crash_after is not None:
            self.crash_after -= 1
            if self.crash_after < 0:
                raise PowerLoss

    def _error(self, number: int) -> OSError:
        self.errors += number == errno.EIO
        return OSError(number, os.strerror(number))

    def _broken(self) -> bool:
        """Return whether this call is the one that fails."""
        if self.error_after is None:
            return False
        self.error_after -= 1
        if self.error_after >= 0:
            return False
        self.error_after = None
        return True

    def _move(self, old: str | None, new: str | None, file: _File | None = None) -> None:
        move = _Move(old, new, file)
        move.apply(self._names)
        self._moves.append(move)

    def list(self) -> list[str]:
        return sorted(self._names)

    def exists(self, name: str) -> bool:
        return name in self._names

    def read(self, name: str, offset: int = 0, size: int | None = None) -> bytes:
        if name not in self._names:
            raise FileNotFoundError(name)
        data = self._names[name].data
        return bytes(data[offset:] if size is None else data[offset : offset + size])

    def size(self, name: str) -> int:
        return len(self._names[name].data)

    def create(self, name: str, size: int) -> None:
        self._call()
        if self._broken():
            raise self._error(errno.EIO)
        if size > self.free() + (len(self._names[name].data) if name in self._names else 0):
            self._move(name, None)
            raise self._error(errno.ENOSPC)
        self._move(None, name, _File(size))

    def write(self, name: str, offset: int, data: bytes) -> None:
        self._call()
        file = self._names[name]
        # Allocated space is writable on a full disk, even if a power loss has brought deleted files back.
        room = max(0, self.free()) + (0 if self.copies else max(0, len(file.data) - offset))
        failure = errno.EIO if self._broken() else errno.ENOSPC if len(data) > room else None
        if failure is not None:  # a part of it may be written
            data = data[: self._rng.randint(0, min(room, len(data)))]
        _put(file.data, offset, data)
        file.writes.append((offset, data))
        if failure is not None:
            raise self._error(failure)

    def sync(self, name: str) -> None:
        self._call()
        if self.lose_syncs:
            return
        file = self._names[name]
        if self._broken():
            self._settle(file)
            raise self._error(errno.EIO)
        for offset, data in file.writes:
            _put(file.durable, offset, data)
        file.writes = []

    def rename(self, old: str, new: str) -> None:
        self._call()
        self._move(old, new)

    def remove(self, name: str) -> None:
        self._call()
        self._move(name, None)

    def sync_dir(self) -> None:
        self._call()
        if self._broken():
            raise self._error(errno.EIO)
        self._moves = []
        self._durable_names = dict(self._names)

    def free(self) -> int:
        return self.capacity - sum(len(f.data) for f in self._names.values())

    def rot(self, name: str, offset: int) -> None:
        """Flip one durable byte."""
        file = self._names[name]
        file.data[offset] ^= 0x5A
        file.durable[offset] ^= 0x5A

    def cut(self, name: str, size: int) -> None:
        """Truncate the file to its first `size` durable bytes."""
        file = self._names[name]
        del file.data[size:], file.durable[size:]

    @property
    def unsettled(self) -> bool:
        """Return whether a directory change or a segment's first flush is unsynced, so a power cut could tear it."""
        return bool(self._moves) or any(len(f.writes) > 1 for name, f in self._names.items() if name.startswith("wal-"))

    def volatile(self, name: str) -> bool:
        """Return whether a power cut could lose part of this file or its name."""
        file = self._names.get(name)
        return file is None or self._durable_names.get(name) is not file or file.data != file.durable

    def copy(self, rng: random.Random) -> SimDisk:
        """Return a copy of the disk, including its page cache but without scheduled errors."""
        disk, made = SimDisk(rng, self.capacity), dict[int, _File]()

        def again(file: _File) -> _File:
            if id(file) not in made:
                new = made[id(file)] = _File()
                new.data, new.durable, new.writes = bytearray(file.data), bytearray(file.durable), list(file.writes)
            return made[id(file)]

        disk._names = {name: again(file) for name, file in self._names.items()}
        disk._durable_names = {name: again(file) for name, file in self._durable_names.items()}
        disk._moves = [move._replace(file=move.file and again(move.file)) for move in self._moves]
        return disk

    def _settle(self, file: _File) -> None:
        """Write a random subset of the dirty sectors to the disk and discard the rest."""
        for offset, written in file.writes:
            if self._rng.random() < 0.4:
                continue
            for start in range(0, len(written), SECTOR):
                if self._rng.random() < 0.8:
                    _put(file.durable, offset + start, written[start : start + SECTOR])
        file.writes = []

    def power_loss(self) -> None:
        """Keep what a real disk could hold after a power cut: a prefix of the renames and any part of the unsynced
        writes.
        """
        self.crash_after = self.error_after = None
        names = dict(self._durable_names)
        for move in self._moves[: self._rng.randint(0, len(self._moves))]:
            move.apply(names)
        for file in {id(f): f for f in names.values()}.values():
            self._settle(file)
            file.data = bytearray(file.durable)
        self._names, self._durable_names, self._moves = names, dict(names), []
