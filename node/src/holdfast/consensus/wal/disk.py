# SPDX-License-Identifier: Apache-2.0
"""The `Disk` interface implemented on a real directory. Files have mode 0600 and are preallocated."""

from __future__ import annotations

import os
import secrets
import threading
import time
from pathlib import Path

from holdfast.consensus.interfaces import STRAY

_TRUNCATE_STEP_BYTES = 32 * 1024 * 1024  # bytes


def _shrink(descriptor: int) -> None:
    """Free the space of an unlinked file in steps.

    Freeing gigabytes at once would stall the caller and the file system's journal.
    """
    try:
        for size in range(os.fstat(descriptor).st_size - _TRUNCATE_STEP_BYTES, 0, -_TRUNCATE_STEP_BYTES):
            os.ftruncate(descriptor, size)
            time.sleep(0.01)
    except OSError:  # closing the file frees the rest
        pass
    finally:
        os.close(descriptor)


class FileDisk:
    """A flat directory with mode 0700, used from both the event loop and the WAL thread."""

    def __init__(self, path: Path) -> None:
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.path = path
        self._folder = f"{path}{os.sep}"
        self._open: dict[str, int] = {}
        self._lock = threading.Lock()

    def _descriptor(self, name: str, access: int = os.O_RDWR) -> int:
        with self._lock:
            descriptor = self._open.get(name)
            if descriptor is None:
                descriptor = os.open(self.path / name, access | os.O_CLOEXEC)
                self._open[name] = descriptor
            return descriptor

    def _forget(self, name: str) -> None:
        with self._lock:
            descriptor = self._open.pop(name, None)
        if descriptor is not None:
            os.close(descriptor)

    def list(self) -> list[str]:
        """Return the sorted names of the files in the directory."""
        return sorted(os.listdir(self.path))

    def exists(self, name: str) -> bool:
        """Return whether the file exists. This needs no file descriptor."""
        return os.path.exists(self._folder + name)  # called for every write; a Path would cost twenty calls

    def read(self, name: str, offset: int = 0, size: int | None = None) -> bytes:
        """Return `size` bytes of a file starting at `offset`, or the rest of the file if `size` is None."""
        descriptor = self._descriptor(name)
        if size is None:
            size = os.fstat(descriptor).st_size - offset
        return os.pread(descriptor, max(0, size), offset)

    def size(self, name: str) -> int:
        """Return the length of a file in bytes."""
        return os.stat(self.path / name).st_size

    def create(self, name: str, size: int) -> None:
        """Create a file of `size` preallocated zero bytes.

        If allocation fails, the file is removed and OSError (ENOSPC) is raised.
        """
        self._forget(name)
        flags = os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC
        descriptor = os.open(self.path / name, flags, 0o600)
        try:
            if size:
                os.posix_fallocate(descriptor, 0, size)
        except OSError:
            os.close(descriptor)
            os.unlink(self.path / name)
            raise
        with self._lock:
            self._open[name] = descriptor

    def write(self, name: str, offset: int, data: bytes) -> None:
        """Write all of `data` at `offset`."""
        descriptor = self._descriptor(name)
        view = memoryview(data)
        while view:
            written = os.pwrite(descriptor, view, offset)
            view = view[written:]
            offset += written

    def sync(self, name: str) -> None:
        """Flush the file's data to disk with fdatasync."""
        os.fdatasync(self._descriptor(name))

    def rename(self, old: str, new: str) -> None:
        """Rename a file atomically, replacing `new` if it exists."""
        try:
            os.rename(self.path / old, self.path / new)
        except IsADirectoryError:
            self._move_aside(new)
            os.rename(self.path / old, self.path / new)
        with self._lock:
            replaced = self._open.pop(new, None)
            if old in self._open:
                self._open[new] = self._open.pop(old)
        if replaced is not None:
            os.close(replaced)

    def _move_aside(self, name: str) -> None:
        """Rename a directory that has taken the place of a file. Its contents are not this server's to delete."""
        os.rename(self.path / name, self.path / f"{STRAY}{name}-{secrets.token_hex(4)}")

    def is_replaced(self, name: str) -> bool:
        """Return whether this object holds a file open that no longer has its name."""
        with self._lock:
            descriptor = self._open.get(name)
            try:
                return descriptor is not None and not os.path.samestat(os.fstat(descriptor), os.stat(self.path / name))
            except FileNotFoundError:
                return True

    def remove(self, name: str) -> None:
        """Delete a file if it exists. The name disappears at once, but a large file's space is freed gradually."""
        self._forget(name)
        try:
            descriptor = os.open(self.path / name, os.O_RDWR | os.O_CLOEXEC)
        except FileNotFoundError:
            return
        except IsADirectoryError:
            self._move_aside(name)
            return
        except OSError:  # a file that cannot be opened can still be deleted
            os.unlink(self.path / name)
            return
        os.unlink(self.path / name)
        if os.fstat(descriptor).st_size > _TRUNCATE_STEP_BYTES:
            try:
                threading.Thread(target=_shrink, args=(descriptor,), name="remove", daemon=True).start()
                return
            except RuntimeError:  # no thread can be started now, so free the space all at once
                pass
        os.close(descriptor)

    def sync_dir(self) -> None:
        """Flush the directory to disk with fsync.

        The directory stays open, so that a shortage of file descriptors cannot leave the durability of a rename in
        doubt.
        """
        descriptor = self.open_directory()
        os.fsync(descriptor)

    def open_directory(self) -> int:
        """Return the descriptor that `sync_dir` uses, opening it if necessary."""
        return self._descriptor(".", os.O_RDONLY)

    def free(self) -> int:
        """Return the number of bytes available to an unprivileged process."""
        stat = os.statvfs(self.path)
        return stat.f_bavail * stat.f_frsize

    def total(self) -> int:
        """Return the size of the file system in bytes."""
        stat = os.statvfs(self.path)
        return stat.f_blocks * stat.f_frsize

    def close(self) -> None:
        """Close all file descriptors that this object holds open."""
        for name in list(self._open):
            self._forget(name)
