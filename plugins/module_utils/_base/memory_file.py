# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Files without a name, for secrets that must not reach a disk."""

from __future__ import annotations

import ctypes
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
