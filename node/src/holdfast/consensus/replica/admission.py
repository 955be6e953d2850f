# SPDX-License-Identifier: Apache-2.0
"""Who is heard on the cluster port, of those whose certificate is good."""

from __future__ import annotations

from holdfast.consensus import types as t
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.transport.transport import Refusal


def refusal(raft: Raft, peer: str, key: str, since: int) -> Refusal | None:
    """Why `peer` is not heard, None when it is. Removal is revocation, also when the name is used again.

    `key`: the mark of its certificate's key, "" while unknown; `since`: the index at which it says that it was added, 0 for none.
    """
    removal = raft.removal_of(peer)
    if removal is not None:
        return "it was removed from the cluster", removal
    latest = raft.history.latest
    # A server that lags must hear a leader that it does not know yet, but not while it hears another one.
    informed = raft.is_leader or (raft.leader_id is not None and raft.election.sticky(raft.clock()))
    known = latest.member(peer)
    if known is not None and known.key and key and key != known.key and (informed or since <= known.since):
        return _replaced(raft, known, since)
    if known is not None or peer in latest.removed or peer == raft.leader_id:
        return None  # of those whose removal is not committed yet the next look decides
    if informed and latest.member(raft.node_id) is not None:
        return "it is not a member of the cluster", None
    return None


def _replaced(raft: Raft, known: t.Member, since: int) -> Refusal:
    """To who has the name of a member and another key. One that was a member before is told that it was removed."""
    index, committed = raft.history.at(raft.commit)
    told = 0 < since < known.since and committed.member(known.node_id) == known
    removal = t.Removed(index, raft.log.term_at(raft.commit)) if told else None
    return "another server has taken its place", removal
