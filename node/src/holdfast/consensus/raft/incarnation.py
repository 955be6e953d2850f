# SPDX-License-Identifier: Apache-2.0
"""Incarnations: the periods of a cluster's history between recoveries from quorum loss. This module does no I/O.

Each incarnation has its own range of 2**20 terms. Elections stay within that range, and only a recovery moves to the
next one, so a term tells whether its sender has seen a recovery (develop/consensus.md: Recovery from quorum loss).
"""

from __future__ import annotations

TERMS = 1 << 20  # terms per incarnation; with `MAX_TERM_JUMP`, a new server can join after 4,095 recoveries


def precedes(term: int, other: int) -> bool:
    """Return whether `term` is from an earlier incarnation than `other`.

    Term 0 belongs to no incarnation. It is the term of a joining server that has not heard from a leader yet.
    """
    return term > 0 and term // TERMS < other // TERMS


def next_start(term: int) -> int:
    """Return the first term of the incarnation that follows the one of `term`."""
    return (term // TERMS + 1) * TERMS
