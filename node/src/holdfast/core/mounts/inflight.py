# SPDX-License-Identifier: Apache-2.0
"""Tracking of writes in progress, so that deleting a mount or a cubbyhole can wait for them.

Otherwise the deletion could leave data behind.
"""

from __future__ import annotations

import asyncio

_MAX_RECENT_OWNERS = 10_000  # Number of recent writers to remember.


def logins_at(prefix: str, accessor: str) -> str:
    """Return the owner under which the logins to the mount `accessor` at the path `prefix` are counted."""
    return f"{accessor} {prefix}"


class InflightWrites:
    """Counts of the writes in progress for each owner.

    An owner is a mount's UUID, the ID of a token's cubbyhole, or a result of `logins_at`.
    """

    def __init__(self) -> None:
        self._counts: dict[str, int] = {}
        self._ended = asyncio.Event()
        self._latest: dict[str, None] = {}

    def begin(self, owner: str) -> None:
        """Register the start of a write to the mount or cubbyhole `owner`.

        Call `end` afterwards, even if the write fails.
        """
        self._counts[owner] = self._counts.get(owner, 0) + 1
        self._latest.pop(owner, None)  # Move the owner to the most recent position.
        self._latest[owner] = None
        if len(self._latest) > _MAX_RECENT_OWNERS:
            del self._latest[next(iter(self._latest))]

    def end(self, owner: str) -> None:
        """Register the end of a write to the mount or cubbyhole `owner`."""
        if self._counts[owner] == 1:
            del self._counts[owner]
            self._ended.set()
        else:
            self._counts[owner] -= 1

    async def over(self, owner: str) -> None:
        """Wait until no write to the mount or cubbyhole `owner` is in progress."""
        while owner in self._counts:
            self._ended.clear()
            await self._ended.wait()

    def wrote(self, owner: str) -> bool:
        """Return whether the mount or cubbyhole `owner` is being written to, or was written to recently."""
        return owner in self._latest or owner in self._counts
