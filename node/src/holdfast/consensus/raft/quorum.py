# SPDX-License-Identifier: Apache-2.0
"""Quorum arithmetic (Raft §5.3, §5.4.2)."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping


def majority(voters: Collection[str]) -> int:
    """Return the number of voters that form a majority."""
    return len(voters) // 2 + 1


def reached(voters: Collection[str], who: Collection[str]) -> bool:
    """Return whether `who` contains a majority of `voters`. IDs of non-voters are ignored."""
    return sum(1 for voter in voters if voter in who) >= majority(voters)


def nth(voters: Collection[str], numbers: Mapping[str, int]) -> int:
    """Return the highest value, such as a log index, that a majority of `voters` has reached.

    `numbers` maps each voter to its value; a missing voter counts as 0. Without voters, the result is 0.
    """
    ranked = sorted((numbers.get(voter, 0) for voter in voters), reverse=True)
    return ranked[majority(voters) - 1] if ranked else 0


def commit_index(
    matched: Mapping[str, int], voters: Collection[str], commit: int, term: int, term_at: Callable[[int], int]
) -> int:
    """Return the highest index that a quorum holds durably if it is from the leader's `term`, otherwise `commit`.

    `matched` maps each voter to its durable index. It includes the leader, whose index never exceeds what it has synced
    (B12). Entries from earlier terms are committed only together with an entry from this term (Raft §5.4.2).
    """
    candidate = nth(voters, matched)
    if candidate > commit and term_at(candidate) == term:
        return candidate
    return commit
