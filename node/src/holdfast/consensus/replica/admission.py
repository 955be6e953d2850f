# SPDX-License-Identifier: Apache-2.0
"""Admission rules for peers that present a valid certificate on the cluster port."""

from __future__ import annotations

from holdfast.consensus import types as t
from holdfast.consensus.raft import incarnation
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.transport.transport import Refusal


def announced_term(raft: Raft) -> int:
    """Return the term for this server's hello.

    A fenced server has stored a term of the incarnation that replaced its own, and must not pass for a member of that.
    """
    return raft.log.term_at(raft.log.last) if raft.removed else raft.current_term


def refusal(raft: Raft, peer: str, key: str, since: int, term: int = 0) -> Refusal | None:
    """Return the reason to reject `peer`, or None to accept it.

    Removal from the cluster revokes access, even if the node ID is reused later. `key` is the fingerprint of the peer's
    certificate key, or "" if it is not known yet. `since` is the log index at which the peer claims to have been added,
    or 0. `term` comes from its hello, or is 0.
    """
    # Rejecting the connection also keeps out what carries no term: reads, file transfers and forwarded requests.
    if incarnation.precedes(term, raft.current_term):
        return "the cluster was recovered from quorum loss without it: wipe it", raft.recovery_notice()
    removal = raft.removal_of(peer)
    if removal is not None:
        return "it was removed from the cluster", removal
    latest = raft.history.latest
    # A lagging server must accept a leader that it does not know yet, but not while it is in contact with another
    # leader.
    informed = raft.is_leader or (raft.leader_id is not None and raft.election.sticky(raft.clock()))
    known = latest.member(peer)
    if known is not None and known.key and key and key != known.key and (informed or since <= known.since):
        return _replaced(raft, known, since)
    if known is not None or peer in latest.removed or peer == raft.leader_id:
        return None  # if its removal is not committed yet, a later check decides
    if informed and latest.member(raft.node_id) is not None:
        return "it is not a member of the cluster", None
    return None


def _replaced(raft: Raft, known: t.Member, since: int) -> Refusal:
    """Reject a peer that uses a member's ID with a different key. A former member is also told of its removal."""
    index, committed = raft.history.at(raft.commit)
    told = 0 < since < known.since and committed.member(known.node_id) == known
    removal = t.Removed(index, raft.log.term_at(raft.commit)) if told else None
    return "another server now has its node ID", removal
