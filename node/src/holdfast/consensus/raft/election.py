# SPDX-License-Identifier: Apache-2.0
"""Election timing, pre-vote and leader stickiness (Raft §5.2, dissertation §4.2.3, §9.6). Fixes faults B7 and B8.

This module does no I/O. Invariants:
- Votes are a set of voter IDs.
- A server that heard from a leader within the minimum election timeout grants no vote or pre-vote, unless that leader
  requested the election.
- A restarted server waits for the same time before it grants one.
"""

from __future__ import annotations

from holdfast.consensus.interfaces import Random

_BACKOFF_ROUNDS = 3  # pre-vote rounds until the backoff reaches a full election timeout


class Election:
    """One server's election timer and the votes that it has collected."""

    def __init__(self, now: float, timeout: float, random: Random) -> None:
        self.timeout = timeout
        self._random = random
        self.votes: set[str] = set()
        self.pre_votes: set[str] = set()
        self.pre_term = 0
        self._rounds = 0  # pre-vote rounds since the last contact with a leader
        self._heard = now  # startup counts as contact, because a leader's lease may still rely on this server
        self.deadline = 0.0
        self.reset(now)

    def reset(self, now: float) -> None:
        """Restart the election timer with a new random timeout."""
        self.deadline = now + self.timeout * (1.0 + self._random.random())

    def again(self, now: float) -> None:
        """Schedule this server's next attempt to start an election (a pre-vote round), with exponential backoff.

        The first retry is early, because a server that heard from the leader slightly later refuses now but agrees a
        moment later. Later retries leave more time for distant servers.
        """
        self._rounds = min(self._rounds + 1, _BACKOFF_ROUNDS)  # capped, because a server may be isolated for months
        self.deadline = now + 2.0 ** (self._rounds - _BACKOFF_ROUNDS) * self.timeout * (1.0 + self._random.random())

    def soon(self, now: float) -> None:
        """Shorten the election timer, because the leader is probably gone.

        The election then starts just after the minimum election timeout since the leader's last message. Before that,
        the leader's lease may still be valid and other servers refuse to vote.
        """
        self._rounds = 0
        end = max(now, self._heard + self.timeout) + self.timeout * (0.025 + 0.2 * self._random.random())
        self.deadline = min(self.deadline, end)

    def defer(self, now: float) -> None:
        """Postpone the election, because another server is about to campaign and the vote would be split."""
        self.deadline = max(self.deadline, now + self.timeout * (0.25 + 0.25 * self._random.random()))

    def heard(self, now: float) -> None:
        """Record that a message from the current leader has arrived, and restart the election timer."""
        self._heard = now
        self._rounds = 0
        self.pre_votes.clear()
        self.pre_term = 0
        self.reset(now)

    def forget_leader(self) -> None:
        """Allow this server to grant votes at once.

        This is called after the leader transferred leadership or this server stepped down.
        """
        self._heard = float("-inf")

    def sticky(self, now: float) -> bool:
        """Return whether a leader was heard from within the minimum election timeout.

        If so, this server refuses to vote.
        """
        return now - self._heard < self.timeout

    def silent(self, now: float) -> bool:
        """Return whether the leader has been silent for longer than the maximum election timeout."""
        return float("-inf") < self._heard < now - 2 * self.timeout

    def expired(self, now: float) -> bool:
        """Return whether the election timeout has passed, so that this server should start an election."""
        return now >= self.deadline


def up_to_date(last_term: int, last_index: int, own_term: int, own_index: int) -> bool:
    """Return whether a candidate's log is at least as up to date as this server's (Raft §5.4.1)."""
    return (last_term, last_index) >= (own_term, own_index)
