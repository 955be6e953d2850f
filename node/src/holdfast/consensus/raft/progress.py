# SPDX-License-Identifier: Apache-2.0
"""What the leader knows of one other server: repairs faults B1, B6 and B10. Pure.

Invariants: `match` never shrinks within a term; an acknowledgement never moves `next` back while appends are under way; a
rejection counts only for the probe it answers, so that late or repeated ones cannot rewind.
"""

from __future__ import annotations

from collections import deque
from enum import Enum

from holdfast.consensus.types import STALE, Timing


class Mode(Enum):
    """PROBE: one append at a time until logs match. REPLICATE: pipelined. SNAPSHOT: waits for a state file."""

    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


class Progress:
    """What the leader knows about a server, and what is due to it. Times are the leader's clock in seconds."""

    def __init__(self, last_index: int, now: float) -> None:
        # SNAPSHOT: no append goes out until the server has installed a state file that the leader sends.
        self.mode = Mode.PROBE
        # Index of the next entry to send; always above `match`. PROBE: the entry before it is what is compared.
        self.next = last_index + 1
        # Up to here the server's log is durable and equal to the leader's; never shrinks. What commit counts.
        self.match = 0
        # Last index of each append under way, ascending, all above `match`; means something in REPLICATE only.
        self.inflight: deque[int] = deque()
        # When entries or a probe were sent last; -inf: send now.
        self.sent_at = float("-inf")
        # When `match` advanced last, or `inflight` began to fill; no progress for long means that appends were lost.
        self.moved_at = now
        # The last answer of this term. A new leader gives everybody the benefit of the doubt, so it begins as now.
        self.acked_at = now
        # Whether any answer of this term has come, which `acked_at` does not tell.
        self.answered = False
        # When the connection broke last, or appends under way were given up.
        self.lost_at = float("-inf")
        # The highest sequence number that was answered, never above the leader's own; confirms reads and lease.
        self.acked_seq = 0
        # When the last heartbeat was sent.
        self.heartbeat_at = float("-inf")
        # The commit index that the server has been told; lowered to what it has applied, for that message may be lost.
        self.commit_sent = 0
        # The last append of any kind, those that only carry the commit index too.
        self.appended_at = float("-inf")
        # The end of its log as its last heartbeat answer said: perhaps not durable, perhaps not the leader's.
        # For health only, never for commit.
        self.last_index = 0
        self.last_term = 0
        # What it has applied, by the same answer.
        self.applied = 0
        # Whether it may lead: it is unsealed.
        self.eligible = False
        # Whether its disk has room for entries.
        self.writable = True
        # Since when it has been healthy, None while it is not; kept by autopilot (storage/raft/autopilot.py).
        self.stable_since: float | None = None
        # Answers to messages with lower sequence numbers are those of an earlier life of the server, or types.STALE: ignored.
        self.from_seq = STALE + 1
        # Catching up goes in rounds (dissertation §4.2.1): a round ends when what was sent as it began is matched.
        # The index that ends the round; 0: none is under way.
        self._round_end = last_index
        self._round_began = now
        # Seconds that the last round took; inf before the first has ended.
        self._round_took = float("inf")
        # The commit index at `_apply_began`; once that is applied, the next mark is set.
        self._apply_end = last_index
        self._apply_began = float("-inf")

    def seen(self, now: float, seq: int) -> None:
        """Any answer of this term came."""
        self.acked_at = now
        self.answered = True
        self.acked_seq = max(self.acked_seq, seq)

    def reachable(self, now: float, limit: float) -> bool:
        """True when the server has answered within `limit` seconds, and the connection has not broken since."""
        return self.answered and now - self.acked_at < limit and self.acked_at > self.lost_at

    def on_match(self, index: int, now: float) -> None:
        """The server's log is durable and equal to the leader's up to `index`."""
        if index > self.match:
            self.match = index
            self.moved_at = now
        if self.match >= self._round_end > 0:
            self._round_took = now - self._round_began
            self._round_end = 0
        while self.inflight and self.inflight[0] <= self.match:
            self.inflight.popleft()
        self.next = max(self.next, self.match + 1)
        if self.mode is not Mode.REPLICATE:
            self.mode = Mode.REPLICATE
            self.inflight.clear()
            self.next = self.match + 1
            self.moved_at = now

    def on_applied(self, applied: int, commit: int, now: float) -> None:
        """The server has applied everything up to `applied`; the leader has committed `commit`."""
        self.applied = applied
        if applied >= self._apply_end:
            self._apply_end, self._apply_began = commit, now

    def on_reject(self, prev: int, hint: int) -> None:
        """The server does not have `prev`. A rejection below `match` is an old one and means nothing."""
        if prev <= self.match:
            return
        if self.mode is Mode.PROBE and prev != self.next - 1:
            return
        self.mode = Mode.PROBE if self.mode is not Mode.SNAPSHOT else self.mode
        self.inflight.clear()
        self.next = max(self.match + 1, min(hint, prev - 1) + 1)
        self.sent_at = float("-inf")

    def behind(self, last_index: int, commit: int, now: float) -> float:
        """How many seconds the server lags: its log, or its state if that lags more (it may have to load a file first)."""
        state = now - self._apply_began if self.applied < commit else 0.0
        if self.match >= last_index:
            return state
        log = max(self._round_took, now - self._round_began) if self._round_end else self._round_took
        return max(log, state)

    def lost(self, now: float) -> None:
        """The connection broke: what was under way may be gone."""
        self.lost_at = now
        self.inflight.clear()
        if self.mode is Mode.REPLICATE:
            self.mode = Mode.PROBE
            self.next = self.match + 1
        self.sent_at = float("-inf")

    def due(self, last_index: int, now: float, timing: Timing) -> bool:
        """True when an append should go out now."""
        if self.mode is Mode.SNAPSHOT:
            return False
        if self.mode is Mode.PROBE:
            return now - self.sent_at >= timing.resend
        if self.inflight and now - max(self.moved_at, self.sent_at) >= timing.resend * 2:
            self.lost(now)
            return True
        return self.next <= last_index and len(self.inflight) < timing.max_inflight

    def commit_due(self, commit: int, last_index: int, now: float, timing: Timing) -> bool:
        """True when the server should be told the commit index by itself: no append has carried it for a while."""
        return (
            self.mode is Mode.REPLICATE
            and self.commit_sent < commit
            and self.next > last_index
            and now - self.appended_at >= timing.commit_delay
        )

    def sent(self, last: int, now: float) -> None:
        """An append whose last entry is `last` went out (`last` = next - 1: an empty one)."""
        self.sent_at = now
        if self.mode is Mode.REPLICATE and last >= self.next:
            if not self.inflight:
                self.moved_at = now
            self.inflight.append(last)
            self.next = last + 1
            if not self._round_end:
                self._round_end, self._round_began = last, now
