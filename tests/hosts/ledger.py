# SPDX-License-Identifier: GPL-3.0-or-later
"""A record of what the detector's clients observed, used to compute outages and the keys that must exist."""

from __future__ import annotations

import itertools
import threading
import time
import typing as t


class Write(t.NamedTuple):
    """An acknowledged write; times are time.monotonic()."""

    key: str
    server: str
    began: float
    ended: float


class Span(t.NamedTuple):
    """The start and end time of an operation."""

    began: float
    ended: float


class Ledger:
    """A record of writes and failures, which several threads update."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._writes: list[Write] = []
        self._wrong: list[str] = []
        self._out: dict[str, float] = {}  # When each server was last sealed or unreachable.
        self._said: dict[str, str] = {}
        self._looks: list[tuple[float, frozenset[str]]] = []

    def written(self, write: Write) -> None:
        with self._lock:
            self._writes.append(write)

    def unread(self, key: str) -> None:
        """Record that a server acknowledged this key but did not return it."""
        with self._lock:
            self._wrong.append(key)

    def refused(self, server: str, said: str, sealed: bool) -> None:
        """Record a failed request.

        `sealed` means that the server could not have served it, because it was sealed or down.
        """
        with self._lock:
            self._said[server] = said
            if sealed:
                self._out[server] = time.monotonic()

    def looked(self, away: t.Iterable[str]) -> None:
        """Record the servers that were sealed or down during one round of polling."""
        with self._lock:
            self._looks.append((time.monotonic(), frozenset(away)))

    def away(self, since: float) -> frozenset[str]:
        """Return the largest set of servers that were unavailable at once after `since`."""
        with self._lock:
            return max((away for when, away in self._looks if when >= since), key=len, default=frozenset())

    def last_write(self, server: str) -> float:
        """Return the start time of the server's last acknowledged write."""
        with self._lock:
            return next((write.began for write in reversed(self._writes) if write.server == server), 0.0)

    def writes(self, span: Span) -> list[Write]:
        """Return the writes that were acknowledged during `span`."""
        with self._lock:
            return [write for write in self._writes if span.began <= write.ended <= span.ended]

    def last_answer(self, server: str) -> str:
        with self._lock:
            return self._said.get(server, "it was never asked")

    def gaps(self, since: float, unsealed: bool = False) -> list[Span]:
        """Return the gaps between acknowledged writes on any server that end after `since`.

        The longest gap is the outage.

        With `unsealed`, ignore the time before all servers were running and unsealed.
        """
        with self._lock:
            ended = sorted(write.ended for write in self._writes)
            least = max([since, *self._out.values()]) if unsealed else 0.0
        return [
            Span(max(before, least), after) for before, after in itertools.pairwise(ended) if after > max(since, least)
        ]

    def expected(self, saved: Span, restored: Span) -> tuple[set[str], set[str]]:
        """Return the keys that the cluster must have now, and those that it must not have.

        It must have every write acknowledged before its snapshot or after the restore, and none made between the two.
        """
        with self._lock:
            writes = list(self._writes)
        present = {write.key for write in writes if write.ended < saved.began or write.began > restored.ended}
        absent = {write.key for write in writes if write.began > saved.ended and write.ended < restored.began}
        return present, absent

    def unreadable(self) -> set[str]:
        """Return the keys that a server acknowledged but did not return at once."""
        with self._lock:
            return set(self._wrong)

    def __len__(self) -> int:
        with self._lock:
            return len(self._writes)
