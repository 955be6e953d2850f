# SPDX-License-Identifier: Apache-2.0
"""The leader's record of one follower's replication progress. Fixes faults B1, B6 and B10.

This module does no I/O. Invariants:
- `match` never decreases within a term.
- An acknowledgement never moves `next` back while appends are in flight.
- A rejection counts only for the probe that it responds to, so late or duplicate rejections cannot rewind progress.
"""

from __future__ import annotations

from collections import deque
from enum import Enum

from holdfast.consensus.types import STALE, Timing


class Mode(Enum):
    """The way in which the leader replicates to a follower.

    - PROBE: send one append at a time until the logs match.
    - REPLICATE: pipeline the appends.
    - SNAPSHOT: wait until the follower has installed a state file.
    """

    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


class Progress:
    """The replication state of one follower, which determines what to send next.

    Times are seconds on the leader's clock.
    """

    def __init__(self, last_index: int, now: float) -> None:
        # In SNAPSHOT mode, no append is sent until the follower has installed the leader's state file.
        self.mode = Mode.PROBE
        # Index of the next entry to send; always above `match`. A probe compares the entry before it.
        self.next = last_index + 1
        # The follower's log is durable and equal to the leader's up to this index. It never decreases, and the commit
        # index is computed from it.
        self.match = 0
        # Last index of each append in flight, in ascending order and all above `match`. Only meaningful in REPLICATE
        # mode.
        self.inflight: deque[int] = deque()
        # When entries or a probe were last sent; -inf means send now.
        self.sent_at = float("-inf")
        # When `match` last advanced, or `inflight` became non-empty. A long stall means that appends were lost.
        self.moved_at = now
        # Time of the last response in this term. A new leader assumes that all followers are alive, so this starts at
        # the current time.
        self.acked_at = now
        # Whether any response has arrived in this term. `acked_at` cannot show that.
        self.answered = False
        # When the connection last broke, or the appends in flight were considered lost.
        self.lost_at = float("-inf")
        # The highest acknowledged sequence number, never above the leader's own. It confirms reads and the lease.
        self.acked_seq = 0
        # When the last heartbeat was sent.
        self.heartbeat_at = float("-inf")
        # The commit index last sent to the follower. It is lowered to the follower's applied index, because that
        # message may have been lost.
        self.commit_sent = 0
        # When any append was last sent, including one that only carries the commit index.
        self.appended_at = float("-inf")
        # The end of the follower's log, from its last heartbeat response. It may not be durable or match the leader's
        # log, so use it only for health checks and never to commit.
        self.last_index = 0
        self.last_term = 0
        # The follower's applied index, from the same response.
        self.applied = 0
        # Whether the follower is unsealed and so may become leader.
        self.eligible = False
        # Whether the follower's disk has space for entries.
        self.writable = True
        # When the follower became healthy, or None while it is unhealthy. Maintained by storage/raft/autopilot.py.
        self.stable_since: float | None = None
        # Responses with lower sequence numbers are ignored. They are types.STALE, or come from before the follower
        # rejoined.
        self.from_seq = STALE + 1
        # Catch-up is measured in rounds (dissertation §4.2.1). A round ends when the follower matches everything that
        # had been sent when it began. This is the index that ends the round, or 0 between rounds.
        self._round_end = last_index
        self._round_began = now
        # Duration of the last round in seconds; inf until the first one ends.
        self._round_took = float("inf")
        # The commit index at time `_apply_began`. Both are reset once the follower has applied it.
        self._apply_end = last_index
        self._apply_began = float("-inf")

    def seen(self, now: float, seq: int) -> None:
        """Record that the follower responded at time `now` to the leader's message number `seq`."""
        self.acked_at = now
        self.answered = True
        self.acked_seq = max(self.acked_seq, seq)

    def reachable(self, now: float, limit: float) -> bool:
        """Return whether the follower responded within `limit` seconds and the connection has not broken since."""
        return self.answered and now - self.acked_at < limit and self.acked_at > self.lost_at

    def on_match(self, index: int, now: float) -> None:
        """Record that the follower's log is durable and equal to the leader's up to `index`."""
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
        """Record the highest log index that the follower has `applied`.

        This measures how long it lags behind the leader's `commit`.
        """
        self.applied = applied
        if applied >= self._apply_end:
            self._apply_end, self._apply_began = commit, now

    def on_reject(self, prev: int, hint: int) -> None:
        """Move back the next index to send, because the follower's log did not match the leader's at index `prev`.

        `hint` is the index at which the follower suggests retrying. A late or duplicate rejection is ignored.
        """
        if prev <= self.match:
            return
        if self.mode is Mode.PROBE and prev != self.next - 1:
            return
        self.mode = Mode.PROBE if self.mode is not Mode.SNAPSHOT else self.mode
        self.inflight.clear()
        self.next = max(self.match + 1, min(hint, prev - 1) + 1)
        self.sent_at = float("-inf")

    def behind(self, last_index: int, commit: int, now: float) -> float:
        """Return how many seconds the follower lags behind the leader, in receiving log entries or in applying them.

        The greater of the two counts. Applying can lag more, because the follower may have to load a snapshot first.
        """
        state = now - self._apply_began if self.applied < commit else 0.0
        if self.match >= last_index:
            return state
        log = max(self._round_took, now - self._round_began) if self._round_end else self._round_took
        return max(log, state)

    def lost(self, now: float) -> None:
        """Treat the unacknowledged Append messages to this follower as lost, so that their entries are sent again."""
        self.lost_at = now
        self.inflight.clear()
        if self.mode is Mode.REPLICATE:
            self.mode = Mode.PROBE
            self.next = self.match + 1
        self.sent_at = float("-inf")

    def due(self, last_index: int, now: float, timing: Timing) -> bool:
        """Return whether the leader should send this follower an Append message now."""
        if self.mode is Mode.SNAPSHOT:
            return False
        if self.mode is Mode.PROBE:
            return now - self.sent_at >= timing.resend
        if self.inflight and now - max(self.moved_at, self.sent_at) >= timing.resend * 2:
            self.lost(now)
            return True
        return self.next <= last_index and len(self.inflight) < timing.max_inflight

    def commit_due(self, commit: int, last_index: int, now: float, timing: Timing) -> bool:
        """Return whether to send this follower an empty Append, only to tell it the leader's new commit index."""
        return (
            self.mode is Mode.REPLICATE
            and self.commit_sent < commit
            and self.next > last_index
            and now - self.appended_at >= timing.commit_delay
        )

    def sent(self, last: int, now: float) -> None:
        """Record that the leader sent this follower the log entries up to index `last`.

        Without entries, `last` is `next` - 1.
        """
        self.sent_at = now
        if self.mode is Mode.REPLICATE and last >= self.next:
            if not self.inflight:
                self.moved_at = now
            self.inflight.append(last)
            self.next = last + 1
            if not self._round_end:
                self._round_end, self._round_began = last, now
