# SPDX-License-Identifier: Apache-2.0
"""A reserve file that holds disk space, and is deleted when a write that frees space finds the disk full."""

from __future__ import annotations

import os
from pathlib import Path

from holdfast.consensus.wal.resource_errors import is_disk_full

_FILE = "holdfast.reserve"


def ensure_reserve(path: Path, size: int) -> bool:
    """Reserve `size` bytes in directory `path`. Return False if there is not enough space. Raises OSError."""
    file = path / _FILE
    held = file.stat().st_size if file.exists() else 0
    if held >= size:
        return True
    try:
        descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
    except OSError as error:
        if is_disk_full(error):
            return False
        raise
    try:
        os.posix_fallocate(descriptor, 0, size)
    except OSError as error:
        os.ftruncate(descriptor, held)
        return not is_disk_full(error)  # any other error means that the file system cannot preallocate
    finally:
        os.close(descriptor)
    return True


def release_reserve(path: Path) -> bool:
    """Delete the reserve file in `path` to free its space. Return False if it could not be deleted."""
    try:
        (path / _FILE).unlink()
    except OSError:
        return False
    return True
