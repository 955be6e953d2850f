# SPDX-License-Identifier: Apache-2.0
"""Room in a directory that no other program takes: it is given up when something that makes room finds none."""

from __future__ import annotations

import os
from pathlib import Path

from holdfast.consensus.wal.resource_errors import lacks_room

_FILE = "holdfast.reserve"


def keep_room(path: Path, size: int) -> bool:
    """Have `size` bytes set apart in `path`; False: there is no room for that. Raises OSError."""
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
        return not lacks_room(error)  # else this file system sets nothing apart
    finally:
        os.close(descriptor)
    return True


def give_room(path: Path) -> bool:
    """Use what was set apart in `path`; False: it is used already."""
    try:
        (path / _FILE).unlink()
    except OSError:
        return False
    return True
