# SPDX-License-Identifier: Apache-2.0
"""A shortage: room on the disk, or a descriptor, that is lacking now and may be there again in a moment. It breaks nothing.

On some file systems what is allocated cannot be written again without new room: those that copy on write, above all with snapshots
of their own. So a reserve is set apart beside the journal, and given up for the first write that is refused.
"""

from __future__ import annotations

import errno
from collections.abc import Callable
from typing import TypeVar

from holdfast.consensus.interfaces import Disk

T = TypeVar("T")

RESERVE = "reserve"  # a file beside the journal; what it holds means nothing
_ROOM = frozenset((errno.ENOSPC, errno.EDQUOT, errno.EFBIG))
_OTHERS = frozenset((errno.EMFILE, errno.ENFILE, errno.ENOMEM))


class ResourceExhaustedError(OSError):
    """Nothing was promised and nothing lost: the same can be tried again."""


def lacks_room(error: OSError) -> bool:
    """Whether a disk or a quota is full. Of a failed sync this says nothing: what it has lost is lost."""
    return error.errno in _ROOM


def is_shortage(error: OSError) -> bool:
    """Whether the same call may succeed later. Not to be asked of a failed sync."""
    return lacks_room(error) or error.errno in _OTHERS


def with_reserve(disk: Disk, action: Callable[[], T]) -> T:
    """Run `action`, which syncs nothing and can be repeated; for want of room once more without the reserve. Raises ShortageError."""
    try:
        try:
            return action()
        except OSError as error:
            if not lacks_room(error) or not disk.exists(RESERVE):
                raise
            disk.remove(RESERVE)
            return action()
    except OSError as error:
        if not is_shortage(error):
            raise
        raise ResourceExhaustedError(error.errno, error.strerror) from None
