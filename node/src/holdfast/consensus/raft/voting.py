# SPDX-License-Identifier: Apache-2.0
"""Elections: campaigning, granting and counting votes, and accepting a leadership transfer (Raft §5.2, §5.4).

Upstream pysyncobj grants and counts the votes. This module filters what reaches it, to enforce leader stickiness,
pre-vote and one vote per voter (develop/consensus.md: B8). A vote request, a vote and the candidate's own vote take
effect only once the term is durable.
"""

from __future__ import annotations

import logging
from typing import Any

from holdfast.consensus import types as t
from holdfast.consensus.raft import incarnation, quorum
from holdfast.consensus.raft.election import up_to_date
from holdfast.consensus.raft.pysyncobj_adapter import CANDIDATE, FOLLOWER, Peer
from holdfast.consensus.raft.state import RaftState

logger = logging.getLogger("holdfast.raft")

_EXHAUSTED_RETRY_S = 60.0  # between two log lines of a server that has no term left to campaign in
FRUITLESS_PULLS = 2  # after this many requests for a restore file without progress, assume that no server has it


class Voting(RaftState):
    """The layer of a Raft server that runs elections."""

    def on_stock_send(self, peer: str, message: dict[str, Any]) -> None:
        """Send a granted vote or a leadership transfer on behalf of pysyncobj."""
        if message["type"] == "response_vote":
            self._vote_given = True
            self._when_durable(peer, t.VoteReply(self.current_term, True))
        elif message["type"] == "timeout_now":
            self.network.send(peer, t.TimeoutNow(self.current_term))
        else:
            raise AssertionError(f"pysyncobj sent a Raft message of the unexpected type {message['type']}")

    def campaign_now(self) -> None:
        """Campaign without waiting for the election timeout. A new single-server cluster uses this."""
        self.election.deadline = float("-inf")

    def _accept_leader(self, peer: str, term: int, now: float) -> bool:
        if term < self.current_term:
            return False
        if self.leadership is not None and term == self.current_term:
            if (
                peer not in self.history.latest.voters
            ):  # a non-voter cannot have been elected, so its claim must not stop a valid leader
                raise ValueError(f"{peer} claims to lead term {term} without being a voter")
            self.fail(f"two leaders in term {term}: {self.node_id} and {peer}")
            return False
        self._follow(term, peer)
        self.election.heard(now)
        return True

    def _campaign(self, now: float, transfer: bool = False) -> None:
        voters = self.history.latest.voters
        self.election.reset(now)
        if not self.eligible or self.removed or not self._may_lead() or now < self.hold_off_until:
            return
        # A server that waits for a restore file that no server has any more may be the only one with the latest
        # entries. It must lead until the others have them, so that one of those can then offer it a snapshot (`_pull`).
        if self._replacing and (self._restoring is None or self._pulls <= FRUITLESS_PULLS):
            return
        if self.state != FOLLOWER:
            self.set_state(FOLLOWER)
        self._follow(self.current_term, None)
        if incarnation.precedes(self.current_term, self.current_term + 1):  # that term would fence all other servers
            logger.error(
                "no leader can be elected, because the cluster has used up its election terms: stop all servers and "
                "run `holdfast operator raft recover` on the one with the longest log"
            )
            self.hold_off_until = now + _EXHAUSTED_RETRY_S
            return
        if transfer:
            self._elect(now, True)
            return
        self.election.pre_term = self.current_term + 1
        self.election.pre_votes = {self.node_id}
        if quorum.reached(voters, self.election.pre_votes):
            self._elect(now, False)
            return
        self.election.again(now)
        for voter in sorted(voters - {self.node_id}):
            self.network.send(voter, t.PreVote(self.election.pre_term, self.log.last, self.log.term_at(self.log.last)))

    def _may_lead(self) -> bool:
        """Return whether this server is a voter, or was one before a change that is not known to be committed.

        A former voter may be the only server that has the change, and so the only one that can commit it (dissertation
        §4.2.2). A wiped server that is catching up must not take the vote of an earlier holder of its ID for its own:
        that one may have been the only voter.
        """
        history = self.history
        own = history.latest.member(self.node_id)
        if own is not None and own.key and self.key and own.key != self.key:
            return False
        return self.node_id in history.latest.voters or (
            history.latest_index > self.commit and self.node_id in history.at(self.commit)[1].voters
        )

    def _elect(self, now: float, transfer: bool) -> None:
        self.election.reset(now)
        self.election.pre_votes, self.election.pre_term = set(), 0
        self.election.votes = set()
        self.set_state(CANDIDATE)
        self.set_term(self.current_term + 1, self.node_id)
        self.votes_count = 0
        last, last_term = self.log.last, self.log.term_at(self.log.last)
        for voter in sorted(self.history.latest.voters - {self.node_id}):
            self._when_durable(voter, t.Vote(self.current_term, last, last_term, transfer))
        self._when_durable(self.node_id, None)

    def _count_vote(self, voter: str) -> None:
        voters = self.history.latest.voters
        if voter not in voters or voter in self.election.votes:
            return
        self.election.votes.add(voter)
        if self.node_id in voters:
            self.stock_receive(Peer(voter), {"type": "response_vote", "term": self.current_term})
            return
        while self.state == CANDIDATE and quorum.reached(voters, self.election.votes):
            # pysyncobj assumes that the candidate is a voter, so it requires one vote too many.
            self.stock_receive(Peer(voter), {"type": "response_vote", "term": self.current_term})

    def _knows_no_members(self) -> bool:
        """Return whether this server's cluster configuration is empty, in which case it must not vote.

        It is then either joining or was wiped, and a wiped server may have forgotten a vote or an acknowledgement.
        """
        return not self.history.latest.members

    def _on_pre_vote(self, peer: str, m: t.PreVote, now: float) -> None:
        granted = (
            m.term > self.current_term
            and not self._knows_no_members()
            and self.leadership is None
            and not self.election.sticky(now)
            and up_to_date(m.last_term, m.last_index, self.log.term_at(self.log.last), self.log.last)
        )
        if granted:
            self.election.defer(now)
        self.network.send(peer, t.PreVoteReply(self.current_term, m.term, granted))

    def _on_pre_vote_reply(self, peer: str, m: t.PreVoteReply, now: float) -> None:
        if m.term > self.current_term:
            self._follow(m.term, None)
            return
        if m.granted and m.proposed == self.election.pre_term == self.current_term + 1 and self.leadership is None:
            self.election.pre_votes.add(peer)
            if quorum.reached(self.history.latest.voters, self.election.pre_votes):
                self._elect(now, False)

    def _on_vote(self, peer: str, m: t.Vote, now: float) -> None:
        # A leader transfers leadership only to voters, whose configuration is never older than its own.
        stranger = self.leadership is not None and peer not in self.history.latest.voters
        if (
            self._knows_no_members()
            or stranger
            or (not m.transfer and (self.election.sticky(now) or self.leadership is not None))
        ):
            self.network.send(peer, t.VoteReply(self.current_term, False))
            return
        self._vote_given = False
        if m.term > self.current_term:
            self._follow(m.term, None)
        self.stock_receive(
            Peer(peer),
            {"type": "request_vote", "term": m.term, "last_log_term": m.last_term, "last_log_index": m.last_index},
        )
        if self._vote_given:
            self.election.reset(now)
        else:
            self.network.send(peer, t.VoteReply(self.current_term, False))

    def _on_vote_reply(self, peer: str, m: t.VoteReply, now: float) -> None:
        if m.term > self.current_term:
            self._follow(m.term, None)
        elif m.granted and m.term == self.current_term and self.state == CANDIDATE:
            self._count_vote(peer)

    def _on_timeout_now(self, peer: str, m: t.TimeoutNow, now: float) -> None:
        if m.term == self.current_term and peer == self.leader_id:
            self.hold_off_until = float("-inf")
            self.election.forget_leader()
            self._campaign(now, transfer=True)
