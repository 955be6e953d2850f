# SPDX-License-Identifier: Apache-2.0
"""The follower's side of log matching (Raft §5.3). Fixes faults B1, B2 and B3 of upstream pysyncobj.

This module does no I/O. Invariants:
- The log is truncated only from the first entry that really conflicts (same index, different term), and a committed
  entry is never removed.
- An acknowledgement covers exactly what was compared with the leader's log, and nothing beyond it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from holdfast.consensus.types import Entry


@dataclass(frozen=True, slots=True)
class Accept:
    """An accepted append: truncate the log from `cut` (unless it is None), then append `new`.

    The log then matches the leader's up to index `verified`.
    """

    cut: int | None
    new: Sequence[Entry]
    verified: int


@dataclass(frozen=True, slots=True)
class Reject:
    """A rejected append: the logs differ at its previous index. The leader should retry at or below `hint`."""

    hint: int


def reconcile(
    first: int,
    last: int,
    commit: int,
    term_at: Callable[[int], int],
    prev_index: int,
    prev_term: int,
    entries: Sequence[Entry],
) -> Accept | Reject:
    """Compare an append request with the local log, which holds the indexes `first` to `last`.

    `first` is the sentinel, which is committed and covered by the snapshot. Entries at or below it are therefore equal
    to the leader's. `term_at(i)` returns the term for first <= i <= last.

    Raises AssertionError if the append would remove a committed entry. The caller must then stop the server.
    """
    if prev_index > last:
        return Reject(last)
    if prev_index < first:
        skip = first - prev_index
        if len(entries) <= skip:
            return Accept(None, (), min(first, prev_index + len(entries)))
        entries = entries[skip:]
        prev_index = first
    elif term_at(prev_index) != prev_term:
        # Skip the whole conflicting term in one go (Raft §5.3, end), but never below what is committed here.
        conflict, hint = term_at(prev_index), prev_index - 1
        while hint > first and hint > commit and term_at(hint) == conflict:
            hint -= 1
        return Reject(max(hint, min(commit, prev_index - 1)))
    verified = prev_index + len(entries)
    for position, entry in enumerate(entries):
        if entry.index > last:
            return Accept(None, entries[position:], verified)
        if term_at(entry.index) != entry.term:
            if entry.index <= commit:
                raise AssertionError(
                    f"the leader's Raft log conflicts with committed entry {entry.index} of this server"
                )
            return Accept(entry.index, entries[position:], verified)
    return Accept(None, (), verified)
