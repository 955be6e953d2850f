# SPDX-License-Identifier: Apache-2.0
"""Mutants of reads and leases."""

from __future__ import annotations

from typing import Any

from holdfast.consensus.raft import leader, raft, reads
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.raft.reads import Lease, ReadIndexRequests
from holdfast.consensus.types import Timing
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("reads")
def reads_without_a_round(patch: Patch) -> None:
    patch.setattr(raft.Raft, "read_index", lambda self, done: done(self.leadership is not None))


@mutant("reads")
def rounds_confirmed_by_older_heartbeats(patch: Patch) -> None:
    plain = leader.PendingReads.start
    patch.setattr(leader.PendingReads, "start", lambda self, seq, commit: plain(self, max(0, seq - 3), commit))


@mutant("reads")
def reads_released_before_their_index_is_applied(patch: Patch) -> None:
    plain = leader.PendingReads.release
    patch.setattr(leader.PendingReads, "release", lambda self, _applied: plain(self, 1 << 60))


@mutant("reads")
def reads_before_the_no_op_is_committed(patch: Patch) -> None:
    init = leader.Leadership.__init__

    def early(self: Any, server: Any, now: float) -> None:
        init(self, server, now)
        self.noop_index = 0

    patch.setattr(leader.Leadership, "__init__", early)


@mutant("B6, reads")
def heartbeat_answers_of_older_terms_count(patch: Patch) -> None:
    def lax(self: Any, peer: str, m: Any, now: float) -> None:
        if m.term > self.current_term:
            self._follow(m.term, None)
        elif self.leadership is not None:
            self.leadership.on_heartbeat_ack(peer, m, now)

    patch.setattr(Raft, "_on_heartbeat_ack", lax)


@mutant("questions")
def answers_to_earlier_questions_count(patch: Patch) -> None:
    """Of an earlier term, too, or of an earlier process."""
    edit(
        patch, Raft, "_on_read_index_reply", "m.number != self.questions.round_seq", "self.questions.round_seq is None"
    )


@mutant("questions")
def every_process_numbers_its_questions_alike(patch: Patch) -> None:
    patch.setattr(reads, "_NUMBERS", 1)


@mutant("questions")
def reads_at_followers_released_before_their_index_is_applied(patch: Patch) -> None:
    edit(patch, Raft, "_ask", "questions.release(self.applied)", "questions.release(1 << 60)")


@mutant("questions, who counts")
def learners_that_ask_count(patch: Patch) -> None:
    reached = "quorum.reached(self.history.latest.voters, {self.node_id, peer})"
    edit(patch, Raft, "_on_read_index", reached, "quorum.majority(self.history.latest.voters) <= 2")


@mutant("questions")
def one_that_asks_is_always_enough(patch: Patch) -> None:
    reached = "quorum.reached(self.history.latest.voters, {self.node_id, peer})"
    edit(patch, Raft, "_on_read_index", f"and {reached}", "")


@mutant("questions")
def deposed_leaders_say_how_far_they_are(patch: Patch) -> None:
    edit(patch, Raft, "_on_read_index", "self.read_index(answer)", "answer(True)")


@mutant("questions")
def questions_are_answered_before_the_no_op_is_committed(patch: Patch) -> None:
    edit(patch, Raft, "_on_read_index", "and self.commit >= leading.noop_index", "")


@mutant("questions, B3")
def a_commit_index_is_believed_whatever_the_log_holds(patch: Patch) -> None:
    edit(patch, Raft, "_on_read_index_reply", "and self.log.term_at(m.index) == m.index_term", "")


@mutant("questions")
def lost_questions_are_not_repeated(patch: Patch) -> None:
    patch.setattr(ReadIndexRequests, "repeat", lambda _self, _now, _after: None)


@mutant("lease")
def leases_are_too_long(patch: Patch) -> None:
    patch.setattr(Timing, "lease", property(lambda self: self.election * 3 if self.lease_reads else 0.0))


@mutant("lease")
def leases_begin_with_the_answer(patch: Patch) -> None:
    plain = Lease.confirm

    def late(self: Any, seq: int) -> None:
        before = len(self._sent)
        plain(self, seq)
        if len(self._sent) != before:
            self.until = self.clock() + self.duration

    init = leader.Leadership.__init__

    def with_clock(self: Any, server: Any, now: float) -> None:
        init(self, server, now)
        self.lease.clock = server.clock

    patch.setattr(leader.Leadership, "__init__", with_clock)
    patch.setattr(Lease, "confirm", late)


@mutant("lease")
def leases_outlive_a_transfer(patch: Patch) -> None:
    patch.setattr(Lease, "end", lambda _self: None)
