# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Files without a name, for secrets that must not reach a disk."""

from __future__ import annotations

import ctypes
import fcntl
import json
import os
import sys
import tempfile
import typing as t

CLOSE_ON_EXEC = 1  # MFD_CLOEXEC


def memory_file() -> t.BinaryIO:
    """Return an empty file that has no name, and ends with its last descriptor. On Linux, it is in memory.

    This calls the C library, because portable builds of Python lack `os.memfd_create`.
    """
    library = ctypes.CDLL(None, use_errno=True)
    if not hasattr(library, "memfd_create"):  # macOS, or glibc before 2.27
        directory = "/dev/shm" if sys.platform == "linux" else None
        return t.cast(t.BinaryIO, tempfile.TemporaryFile(dir=directory))
    descriptor = library.memfd_create(b"holdfast", CLOSE_ON_EXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return open(descriptor, "w+b")


class SharedLog:
    """A list of JSON values in memory, which a process shares with its forks. It keeps nothing until it is opened."""

    def __init__(self) -> None:
        self._file: t.BinaryIO | None = None

    @property
    def is_open(self) -> bool:
        return self._file is not None

    def open(self) -> None:
        self._file = memory_file()
        fcntl.fcntl(self._file, fcntl.F_SETFL, os.O_APPEND)

    def add(self, value: object) -> None:
        """Add a value. It is one appended line, so parallel writers need no lock."""
        if self._file:
            os.write(self._file.fileno(), json.dumps(value).encode() + b"\n")

    def values(self, start: int = 0) -> list[t.Any]:
        """Return the values from the position `start` on."""
        if not self._file:
            return []
        descriptor = self._file.fileno()
        *lines, _unfinished = os.pread(descriptor, os.fstat(descriptor).st_size, 0).split(b"\n")
        return [json.loads(line) for line in lines[start:]]
