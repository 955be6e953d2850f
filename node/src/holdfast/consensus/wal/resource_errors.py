# SPDX-License-Identifier: Apache-2.0
"""Handling of temporary resource shortages: disk space, file descriptors and memory.

A shortage damages nothing, and the call can be retried. Copy-on-write file systems, especially those with snapshots,
need free space even to overwrite allocated blocks. A reserve file is therefore kept next to the write-ahead log and is
deleted when a write first fails for lack of space.
"""

from __future__ import annotations

import errno
from collections.abc import Callable
from typing import TypeVar

from holdfast.consensus.interfaces import Disk

T = TypeVar("T")

RESERVE = "reserve"  # name of the reserve file; its content is irrelevant
_NO_SPACE_ERRNOS = frozenset((errno.ENOSPC, errno.EDQUOT, errno.EFBIG))
_OTHER_SHORTAGE_ERRNOS = frozenset((errno.EMFILE, errno.ENFILE, errno.ENOMEM))


class ResourceExhaustedError(OSError):
    """A temporary resource shortage. Nothing was acknowledged or lost, so the call can be retried."""


def is_disk_full(error: OSError) -> bool:
    """Return whether the error means that a disk or quota is full.

    Do not use this to retry a failed sync, which may have lost data.
    """
    return error.errno in _NO_SPACE_ERRNOS


def is_shortage(error: OSError) -> bool:
    """Return whether `error` is a temporary lack of disk space, file descriptors or memory.

    Do not use this to retry a failed sync, which may have lost data.
    """
    return is_disk_full(error) or error.errno in _OTHER_SHORTAGE_ERRNOS


def with_reserve(disk: Disk, action: Callable[[], T]) -> T:
    """Run `action`. If the disk is full, delete the reserve file and retry once.

    `action` must be repeatable and must not sync. Raises ResourceExhaustedError if a resource is still short.
    """
    try:
        try:
            return action()
        except OSError as error:
            if not is_disk_full(error) or not disk.exists(RESERVE):
                raise
            disk.remove(RESERVE)
            return action()
    except OSError as error:
        if not is_shortage(error):
            raise
        raise ResourceExhaustedError(error.errno, error.strerror) from None
