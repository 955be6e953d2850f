# SPDX-License-Identifier: Apache-2.0
"""Linearizable reads with batched ReadIndex (dissertation §6.4). This module does no I/O.

One round of heartbeats serves every read that was waiting when the round began. On a follower, a round is one request
to the leader (`ReadIndexRequests`).

Invariants:
- A read is released only after a quorum has confirmed a heartbeat that was sent after the read arrived, and after
  everything committed at that time has been applied.
- Only one round is in flight at a time.

A leader lease (§6.4.1) avoids the round but depends on clocks. It is disabled unless `lease_reads` is set
(develop/consensus.md).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from holdfast.consensus.interfaces import Random

_NUMBERS = 1 << 53  # the number of distinct values that `Random.random` can return

Done = Callable[[bool], None]  # called with True when the read may proceed, or False when leadership is lost


class PendingReads:
    """The reads that are waiting for confirmation on one server."""

    def __init__(self) -> None:
        self._waiting: list[Done] = []
        self._round: tuple[int, int, list[Done]] | None = None  # (seq needed, read index, reads)
        self._confirmed: list[tuple[int, Done]] = []

    def add(self, done: Done) -> None:
        """Queue a read until the next round of heartbeats confirms the leader."""
        self._waiting.append(done)

    @property
    def wants_round(self) -> bool:
        """Return whether reads wait for a round of heartbeats to confirm the leader, and none is in flight."""
        return bool(self._waiting) and self._round is None

    @property
    def round_seq(self) -> int | None:
        """Return the number of the heartbeat that a quorum must acknowledge before the current reads proceed.

        Return None if no batch is waiting for that.
        """
        return self._round[0] if self._round else None

    def covered(self, index: int, done: Done) -> None:
        """Queue a read that needs no heartbeat round, as the leader lease is valid.

        Release it once `index` is applied.
        """
        self._confirmed.append((index, done))

    def start(self, seq: int, commit: int) -> None:
        """Group the waiting reads into one batch (a round) whose leader is being confirmed.

        They may proceed once message number `seq` is acknowledged and the log is applied up to index `commit`.
        """
        self._round = (seq, commit, self._waiting)
        self._waiting = []

    def confirm(self, index: int = 0) -> None:
        """Record that the leader is confirmed for the reads of the current round.

        Each read is released once its read index is applied. A follower passes the `index` that the leader sent.
        """
        if self._round is not None:
            _, commit, reads = self._round
            self._confirmed.extend((index or commit, done) for done in reads)
            self._round = None

    def release(self, applied: int) -> None:
        """Let reads proceed whose leader is confirmed, if the log entries that they must see are `applied` by now."""
        if not self._confirmed:
            return
        ready = [done for index, done in self._confirmed if index <= applied]
        self._confirmed = [item for item in self._confirmed if item[0] > applied]
        for done in ready:
            done(True)

    def fail(self) -> None:
        """Fail all pending reads, because leadership is lost or the state is temporarily unavailable."""
        reads = self._waiting + (self._round[2] if self._round else []) + [done for _, done in self._confirmed]
        self._waiting, self._round, self._confirmed = [], None, []
        for done in reads:
            done(False)


class ReadIndexRequests(PendingReads):
    """The pending reads of a follower. One request to the leader serves all reads that were waiting when it was sent.

    Invariant: only the response to the latest request counts, so a read is never released by a request that was sent
    before it arrived. Each process starts at a random request number, because responses to a previous process may still
    be in flight.
    """

    def __init__(self, random: Random) -> None:
        super().__init__()
        self._random = random
        self._number = 0  # number of the latest request, or 0 before the first
        self._asked_at = 0.0

    @property
    def idle(self) -> bool:
        """Return whether this follower has no linearizable reads in progress."""
        return not (self._waiting or self._round or self._confirmed)

    def ask(self, now: float) -> int:
        """Group the waiting reads into one ReadIndex request to the leader, and return that request's number."""
        self._number = (self._number or int(self._random.random() * _NUMBERS)) + 1
        self._asked_at = now
        self.start(self._number, 0)
        return self._number

    def repeat(self, now: float, after: float) -> None:
        """Queue the reads for a new ReadIndex request if the leader has not responded within `after` seconds."""
        if self._round is not None and now - self._asked_at >= after:
            self._waiting = self._round[2] + self._waiting
            self._round = None


class Lease:
    """A leader lease: the period during which no other server can have been elected.

    Times are seconds on the leader's clock. A `duration` of 0 disables the lease.

    Invariant: `until` is `duration` after the send time of a message that a quorum, including the leader, has
    acknowledged. A server that acknowledged it grants no vote for one minimum election timeout on its own clock
    (stickiness). That is longer than `duration` for any reasonable clock drift. A leadership transfer bypasses
    stickiness, so it ends the lease permanently.
    """

    def __init__(self, duration: float) -> None:
        self.duration = duration
        self.until = float("-inf")
        self._sent: deque[tuple[int, float]] = (
            deque()
        )  # (seq, time when it was first sent) for each unconfirmed sequence number

    def sent(self, seq: int, now: float) -> None:
        """Record when the leader first sent messages with sequence number `seq`.

        Once a quorum acknowledges them, the leader lease (the period in which no other server can be elected) counts
        from that time.
        """
        if self.duration:
            self._sent.append((seq, now))

    def confirm(self, seq: int) -> None:
        """Extend the leader lease, the period in which no other server can be elected and reads need no heartbeats.

        Call this when a quorum has acknowledged the leader's message number `seq` or a later one. The lease then runs
        for `duration` from when that message was sent.
        """
        sent = self._sent
        while sent and sent[0][0] <= seq:
            self.until = sent.popleft()[1] + self.duration

    def end(self) -> None:
        """Disable the leader lease for the rest of this term.

        Reads must then confirm leadership with heartbeats again.
        """
        self.duration, self.until = 0.0, float("-inf")
        self._sent.clear()

    def valid(self, now: float) -> bool:
        """Return whether the leader lease still runs, so that reads need no confirmation of leadership."""
        return now < self.until
