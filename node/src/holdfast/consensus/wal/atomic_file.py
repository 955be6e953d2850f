# SPDX-License-Identifier: Apache-2.0
"""Creation of a file that gets its name only once it is complete and durable."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from functools import partial

from holdfast.consensus.interfaces import Disk
from holdfast.consensus.wal.resource_errors import with_reserve


class NotPublishedError(OSError):
    """A failure to create a file, after which the directory is as it was. No sync has failed."""


def publish(disk: Disk, name: str, pieces: Iterable[bytes], size: int) -> None:
    """Create a durable file of at least `size` bytes that begins with `pieces`, replacing any file of that name.

    Raises NotPublishedError. After any other OSError, it is unknown what the disk holds.
    """
    temporary = "new-" + name
    try:
        with_reserve(disk, partial(disk.create, temporary, size))
        offset = 0
        for piece in pieces:
            with_reserve(disk, partial(disk.write, temporary, offset, piece))
            offset += len(piece)
    except OSError as error:
        raise _abandon(disk, temporary, error) from None
    disk.sync(temporary)
    try:
        disk.rename(temporary, name)
    except OSError as error:
        if not disk.exists(temporary):  # the rename may have taken effect
            raise
        raise _abandon(disk, temporary, error) from None
    disk.sync_dir()


def _abandon(disk: Disk, temporary: str, error: OSError) -> NotPublishedError:
    with contextlib.suppress(OSError):
        disk.remove(temporary)
    return NotPublishedError(error.errno, error.strerror)
