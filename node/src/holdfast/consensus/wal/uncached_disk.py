# SPDX-License-Identifier: Apache-2.0
"""A `Disk` whose reads bypass the page cache, which may hold a good copy of what the disk has lost."""

from __future__ import annotations

import errno
import mmap
import os
import stat
from pathlib import Path

from holdfast.consensus.wal.disk import FileDisk

_ALIGNMENT = 64 * 1024  # direct reads must cover whole blocks; this is a multiple of every usual block size


class UncachedDisk(FileDisk):
    """A directory whose files are opened by name for every read, as the next start would open them."""

    def read(self, name: str, offset: int = 0, size: int | None = None) -> bytes:
        """Return `size` bytes of a file starting at `offset`, or the rest of the file if `size` is None."""
        path = self.path / name
        status = os.stat(path)
        if not stat.S_ISREG(status.st_mode):
            raise OSError(errno.EINVAL, "Not a regular file")
        if size is None:
            size = status.st_size - offset
        if size <= 0 or offset >= status.st_size:
            return b""
        try:
            return _read_directly(path, offset, size)
        except OSError as error:
            if error.errno not in (errno.EINVAL, errno.EOPNOTSUPP):
                raise
        return _read_after_eviction(path, offset, size)


def _read_directly(path: Path, offset: int, size: int) -> bytes:
    skipped = offset % _ALIGNMENT
    blocks = -(-(skipped + size) // _ALIGNMENT)
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_DIRECT)
    try:
        with mmap.mmap(-1, blocks * _ALIGNMENT, mmap.MAP_PRIVATE) as buffer:  # aligned to a page
            count = os.preadv(descriptor, [buffer], offset - skipped)
            return buffer[skipped : min(count, skipped + size)]
    finally:
        os.close(descriptor)


def _read_after_eviction(path: Path, offset: int, size: int) -> bytes:
    """Read from a file system without direct I/O, after asking the kernel to drop its copy of the file."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
        return os.pread(descriptor, size, offset)
    finally:
        os.close(descriptor)
