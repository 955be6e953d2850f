# SPDX-License-Identifier: Apache-2.0
"""Mirrors this process's real writes, syncs, renames and removals in a directory onto a `SimDisk`.

This applies the simulated power-loss rules to code that the simulator omits: the Disk port on real files, the
write-ahead log's thread, and state files written outside the port. Real syncs are skipped.
"""

from __future__ import annotations

import errno
import os
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.sim.disk import SimDisk, _File, _put


class Recorder:
    """Stands in for functions of `os` while `patch` lasts."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self._disks: dict[str, SimDisk] = {}  # by directory
        self._files: dict[int, tuple[SimDisk, _File]] = {}  # by descriptor
        self._folders: dict[int, SimDisk] = {}
        self.lock = threading.RLock()
        self._real: dict[str, Callable[..., Any]] = {}
        for name in ("open", "close", "pwrite", "posix_fallocate", "fdatasync", "fsync", "rename", "unlink"):
            self._real[name] = getattr(os, name)
            patch.setattr(os, name, getattr(self, "_" + name))

    def watch(self, folder: Path, disk: SimDisk) -> None:
        """Mirror `folder` onto `disk` from now on."""
        self._disks[str(folder)] = disk

    def _at(self, path: Any) -> tuple[SimDisk | None, str]:
        folder, name = os.path.split(os.fspath(path)) if isinstance(path, str | os.PathLike) else ("", "")
        return self._disks.get(str(folder)), str(name)

    def _open(self, path: Any, flags: int, mode: int = 0o777, **more: Any) -> int:
        with self.lock:
            descriptor: int = self._real["open"](path, flags, mode, **more)
            self._files.pop(descriptor, None)
            self._folders.pop(descriptor, None)
            disk, name = self._at(path)
            if disk is not None:
                if flags & os.O_TRUNC or name not in disk._names:
                    disk.create(name, 0)
                self._files[descriptor] = (disk, disk._names[name])
            elif isinstance(path, str | os.PathLike) and os.fspath(path) in self._disks:
                self._folders[descriptor] = self._disks[str(path)]
            return descriptor

    def _close(self, descriptor: int) -> None:
        with self.lock:
            self._files.pop(descriptor, None)
            self._folders.pop(descriptor, None)
            self._real["close"](descriptor)

    def _posix_fallocate(self, descriptor: int, offset: int, size: int) -> None:
        self._real["posix_fallocate"](descriptor, offset, size)
        with self.lock:
            if descriptor in self._files:
                file = self._files[descriptor][1]
                for data in (file.data, file.durable):
                    data.extend(bytes(max(0, offset + size - len(data))))

    def _pwrite(self, descriptor: int, data: Any, offset: int) -> int:
        with self.lock:
            if descriptor in self._files:
                disk, file = self._files[descriptor]
                self._call(disk, file)
                self._write(file, offset, bytes(data))
            written: int = self._real["pwrite"](descriptor, data, offset)
            return written

    def _call(self, disk: SimDisk, file: _File | None) -> None:
        disk._call()
        if disk._broken():
            if file is not None:
                disk._settle(file)
            raise disk._error(errno.EIO)

    @staticmethod
    def _write(file: _File, offset: int, data: bytes) -> None:
        _put(file.data, offset, data)
        file.writes.append((offset, data))

    def _catch_up(self, file: _File, path: Any) -> None:
        """Copy data that buffered files wrote without going through `os`."""
        with open(path, "rb") as real:
            data = real.read()
        if data != file.data:
            self._write(file, 0, data)

    def _fsync(self, descriptor: int) -> None:
        with self.lock:
            if descriptor in self._folders:
                self._call(self._folders[descriptor], None)
                self._folders[descriptor].sync_dir()
            elif descriptor in self._files:
                disk, file = self._files[descriptor]
                self._catch_up(file, f"/proc/self/fd/{descriptor}")
                self._call(disk, file)
                for offset, data in file.writes:
                    _put(file.durable, offset, data)
                file.writes = []

    _fdatasync = _fsync

    def _rename(self, old: Any, new: Any, **more: Any) -> None:
        with self.lock:
            disk, name = self._at(old)
            if disk is not None:
                self._catch_up(disk._names[name], old)
                disk.rename(name, self._at(new)[1])
            self._real["rename"](old, new, **more)

    def _unlink(self, path: Any, **more: Any) -> None:
        with self.lock:
            self._real["unlink"](path, **more)
            disk, name = self._at(path)
            if disk is not None:
                disk.remove(name)


def write_out(disk: SimDisk, folder: Path) -> None:
    """Make `folder` hold what is on `disk`."""
    for path in folder.iterdir():
        path.unlink()
    for name in disk.list():
        (folder / name).write_bytes(disk.read(name))
