# SPDX-License-Identifier: Apache-2.0
"""Whether an entry can still be taken: the disk's free space, less its reserve and what has been granted since it was asked; and
whether the state has room in memory.

The last of the room is kept for what makes room (storage/space_freeing.py), and for what a leader sends that has room itself.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from holdfast.consensus.wal.disk import FileDisk
from holdfast.eventloop import clock

log = logging.getLogger("holdfast.raft")

_ASK = 0.5  # seconds between two looks at the disk
_ASK_AGAIN = 0.05  # before a write is refused although there is room on the disk
_RESERVE = 64 * 1024 * 1024  # bytes that stay free, or a twentieth of the disk if that is less
_OVERHEAD = 256  # bytes of an entry beside what it holds
KEPT = 2 * 1024 * 1024  # bytes of the log for some thousand deletions
_SETTLES = 5.0  # seconds for which the room for the next snapshot may be missing: an old one goes bit by bit


def spare(free: int, total: int) -> int:
    """Bytes of a disk that may be used, of those that are free; below 0 when there are none."""
    return free - min(_RESERVE, total // 20)


class DiskSpace:
    """`capacity(spare)`: bytes that the log can take when `spare` bytes of the disk may be used.

    `snapshot()`: bytes that the next snapshot will take, 0 while one is being written. Without room for it nothing that is deleted
    would ever leave the disk. `majority()`: whether a majority of the voters has room, as far as this server has to know. `memory()`:
    whether the state may grow. `reserved()`: whether the reserve is there (shortage.py) and the last snapshot was written; else a
    quota is used up of which the disk does not tell.
    """

    def __init__(
        self,
        disk: FileDisk,
        capacity: Callable[[int], int],
        snapshot: Callable[[], int] = lambda: 0,
        majority: Callable[[], bool] = lambda: True,
        memory: Callable[[], bool] = lambda: True,
        reserved: Callable[[], bool] = lambda: True,
    ) -> None:
        self._disk = disk
        self._capacity = capacity
        self._snapshot = snapshot
        self._majority = majority
        self._memory = memory
        self._reserved = reserved
        self.full = "the disk is"  # what has no room, when that is so
        self._left = 0
        self._granted = self._waiting = 0  # bytes since Raft's last step, and between the two before
        self._open = self._roomy = False
        self._fitted_at = clock.now()
        self._was_there = True
        self.asked = float("-inf")  # when the disk was last looked at; -inf: look now

    def __call__(self, size: int) -> bool:
        """True when clients may write an entry of `size` bytes; it counts as logged from now on. Size 0 only asks."""
        first = not self._granted  # since the last step: what comes with it is of the same batch
        if clock.now() - self.asked > _ASK or (first and self._open and not self._reserved()):
            self._look()
        if self._open and self._take(size, KEPT):
            return True
        if size == 0 or not self._open or clock.now() - self.asked < _ASK_AGAIN:
            return False
        self._look()  # what was granted has been written meanwhile, and the next segment is there
        return self._open and self._take(size, KEPT)

    def last(self, size: int) -> bool:
        """The same, of the last room too."""
        if clock.now() - self.asked > _ASK:
            self._look()
        return self._take(size, 0)

    def roomy(self) -> bool:
        """Whether this server itself has room for what clients write."""
        if clock.now() - self.asked > _ASK:
            self._look()
        return self._roomy and self._left > KEPT

    def stepped(self) -> None:
        """Raft has taken a step: what was granted before the last one is in the log."""
        self._waiting, self._granted = self._granted, 0

    def _take(self, size: int, kept: int) -> bool:
        if size == 0:
            return self._left > kept
        size += _OVERHEAD
        if size > self._left - kept:
            return False
        self._left -= size
        self._granted += size
        return True

    def _look(self) -> None:
        now = self.asked = clock.now()
        try:
            usable = spare(self._disk.free(), self._disk.total())
            # What was granted a moment ago is not in the log yet. It counts, else fast writers could fill the segment beyond what
            # the disk has room to continue, which is fatal.
            self._left = self._capacity(max(0, usable)) - self._granted - self._waiting
        except OSError:
            usable, self._left = -1, 0
        if usable >= self._snapshot():
            self._fitted_at = now
        on_disk = usable >= 0 and now - self._fitted_at <= _SETTLES and self._left > KEPT and self._reserved()
        self._roomy = on_disk and self._memory()
        self._open = self._roomy and self._majority()
        if self._roomy and not self._open:
            self.full = "the disks or the memory of too many voters are"
        else:
            self.full = "the memory is" if on_disk and not self._roomy else "the disk is"
        self._note(self._open)

    def _note(self, there_is: bool) -> None:
        if there_is != self._was_there:
            self._was_there = there_is
            if there_is:
                log.warning("there is room again: entries are accepted")
            else:
                log.error("%s nearly full: no entries are accepted until there is room", self.full)
