# SPDX-License-Identifier: Apache-2.0
"""Admission control for log entries, based on free disk space and memory.

An entry is accepted if it fits in the free space, minus a reserve and the bytes granted since the last check, and if
the state still fits in memory. The last free bytes are kept for writes that free space (storage/space_freeing.py) and
for entries from a leader that still has space itself.
"""

from __future__ import annotations

import logging
from collections.abc import Callable

from holdfast.consensus.wal.disk import FileDisk
from holdfast.eventloop import clock

log = logging.getLogger("holdfast.raft")

_CHECK_INTERVAL_S = 0.5  # between two checks of the disk
_RECHECK_INTERVAL_S = 0.05  # minimum age of the last check before a write that does not fit triggers another
_RESERVE_BYTES = 64 * 1024 * 1024  # bytes that stay free, or a twentieth of the disk if that is less
_ENTRY_OVERHEAD_BYTES = 256  # bytes per entry in addition to its payload
DELETION_RESERVE_BYTES = 2 * 1024 * 1024  # bytes of log kept free for a few thousand deletions
# How long space for the next snapshot may be missing, because an old one is deleted gradually.
_SNAPSHOT_SPACE_GRACE_S = 5.0


def spare(free: int, total: int) -> int:
    """Return how many of the disk's `free` bytes may be used after keeping a safety margin.

    The result can be negative.
    """
    return free - min(_RESERVE_BYTES, total // 20)


class DiskSpace:
    """A tracker that decides whether there is space for another log entry.

    It is configured with these callbacks:
    - `capacity(spare)`: the bytes that the log can accept if `spare` bytes of the disk are usable.
    - `snapshot()`: the size of the next snapshot, or 0 while one is being written. Without space for a snapshot,
      deleted data would never leave the disk.
    - `majority()`: whether a quorum of voters has free space. Only a leader needs to know this.
    - `memory()`: whether the state may grow.
    - `reserved()`: whether the reserve file exists (resource_errors.py) and the last snapshot succeeded. If not, a
      quota is exhausted that the file system's free space does not show.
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
        self.full = "the disk is"  # subject of the "... nearly full" message
        self._left = 0
        self._granted = self._waiting = 0  # bytes granted since the last Raft step, and in the step before
        self._open = self._roomy = False
        self._fitted_at = clock.now()
        self._was_there = True
        self.asked = float("-inf")  # time of the last disk check; -inf forces a check

    def __call__(self, size: int) -> bool:
        """Return whether a client may write an entry of `size` bytes, and if so count it as logged.

        A size of 0 only checks for space.
        """
        first = not self._granted  # first grant since the last step; later ones join the same batch
        if clock.now() - self.asked > _CHECK_INTERVAL_S or (first and self._open and not self._reserved()):
            self._check_space()
        if self._open and self._take(size, DELETION_RESERVE_BYTES):
            return True
        if size == 0 or not self._open or clock.now() - self.asked < _RECHECK_INTERVAL_S:
            return False
        self._check_space()  # earlier grants may have been written by now, and the next segment may exist
        return self._open and self._take(size, DELETION_RESERVE_BYTES)

    def last(self, size: int) -> bool:
        """Claim disk space for a log entry of `size` bytes, and return whether it fits.

        Unlike an ordinary client write, this may use the last free bytes, which are kept for deletions.
        """
        if clock.now() - self.asked > _CHECK_INTERVAL_S:
            self._check_space()
        return self._take(size, 0)

    def roomy(self) -> bool:
        """Return whether this server itself has space for client writes."""
        if clock.now() - self.asked > _CHECK_INTERVAL_S:
            self._check_space()
        return self._roomy and self._left > DELETION_RESERVE_BYTES

    def stepped(self) -> None:
        """Update the disk space accounting after a Raft step.

        Writes that were admitted before the previous step are in the write-ahead log by now, so they no longer count as
        pending.
        """
        self._waiting, self._granted = self._granted, 0

    def _take(self, size: int, kept: int) -> bool:
        if size == 0:
            return self._left > kept
        size += _ENTRY_OVERHEAD_BYTES
        if size > self._left - kept:
            return False
        self._left -= size
        self._granted += size
        return True

    def _check_space(self) -> None:
        now = self.asked = clock.now()
        try:
            usable = spare(self._disk.free(), self._disk.total())
            # Recent grants are not in the log yet but must be counted. Otherwise fast writers could fill the segment
            # when the disk has no space for the next one, which is fatal.
            self._left = self._capacity(max(0, usable)) - self._granted - self._waiting
        except OSError:
            usable, self._left = -1, 0
        if usable >= self._snapshot():
            self._fitted_at = now
        on_disk = (
            usable >= 0
            and now - self._fitted_at <= _SNAPSHOT_SPACE_GRACE_S
            and self._left > DELETION_RESERVE_BYTES
            and self._reserved()
        )
        self._roomy = on_disk and self._memory()
        self._open = self._roomy and self._majority()
        if self._roomy and not self._open:
            self.full = "the disks or the memory of too many voters are"
        else:
            self.full = "the memory is" if on_disk and not self._roomy else "the disk is"
        self._log_change(self._open)

    def _log_change(self, there_is: bool) -> None:
        if there_is != self._was_there:
            self._was_there = there_is
            if there_is:
                log.warning("there is free space again: writes are accepted")
            else:
                log.error("%s nearly full: writes are refused until space is freed", self.full)
