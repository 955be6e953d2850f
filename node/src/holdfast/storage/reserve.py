# SPDX-License-Identifier: Apache-2.0
"""A reserve file that holds disk space, and is deleted when a write that frees space finds the disk full."""

from __future__ import annotations

import os
from pathlib import Path

from holdfast.consensus.wal.resource_errors import lacks_room

_FILE = "holdfast.reserve"


def keep_room(path: Path, size: int) -> bool:
    """Reserve `size` bytes in directory `path`. Return False if there is not enough space. Raises OSError."""
    file = path / _FILE
    held = file.stat().st_size if file.exists() else 0
    if held >= size:
        return True
    try:
        descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
    except OSError as error:
        if lacks_room(error):
            return False
        raise
    try:
        os.posix_fallocate(descriptor, 0, size)
    except OSError as error:
        os.ftruncate(descriptor, held)
        return not lacks_room(error)  # any other error means that the file system cannot preallocate
    finally:
        os.close(descriptor)
    return True


def give_room(path: Path) -> bool:
    """Delete the reserve file in `path` to free its space. Return False if it could not be deleted."""
    try:
        (path / _FILE).unlink()
    except OSError:
        return False
    return True
