# SPDX-License-Identifier: Apache-2.0
"""The ground truth of the cluster: votes, committed entries and the state at each index.

`witness.py` records these as they happen and checks every server's claims against them.
"""

from __future__ import annotations

from holdfast.consensus.types import MEMBERSHIP, Configuration, Entry, Role, Snapshot


class Violation(AssertionError):
    """A checked guarantee was violated."""


class Facts:
    """The ground truth of one simulated world."""

    def __init__(self) -> None:
        self.chosen: dict[int, int] = {}  # index -> term of every committed entry
        self.top = 1  # the last of them
        self.configurations: dict[int, Configuration] = {}  # the committed ones by their index
        self.states: dict[int, str] = {}  # index -> sha256 of the state that a snapshot shows there
        self.refused: set[int] = set()  # numbers of the writes reported to clients as having no effect
        self.effective: set[int] = set()  # ... and of those that had one

    def commit(self, entry: Entry) -> None:
        """Record that a leader has committed the next entry."""
        self.chosen[entry.index] = entry.term
        self.top = entry.index
        if entry.command[0] == MEMBERSHIP:
            self.configurations[entry.index] = Configuration.unpack(entry.command[1:])

    def configuration_index(self, index: int) -> int:
        """Return the index of the configuration in effect at a committed `index`, or 0 if there is none."""
        return max((known for known in self.configurations if known <= index), default=0)

    def member(self, node_id: str) -> bool:
        """Return whether the last committed configuration includes this server."""
        latest = self.configurations.get(max(self.configurations, default=0))
        return latest is not None and latest.member(node_id) is not None

    def snapshot(self, node_id: str, snapshot: Snapshot) -> None:
        """Check that a server's snapshot has the term, state and configuration of its index."""
        index = self.configuration_index(snapshot.index)
        if snapshot.configuration_index != index or snapshot.configuration != self.configurations.get(index):
            raise Violation(f"the snapshot {snapshot.index} of {node_id} has not the configuration {index}")
        if self.chosen.get(snapshot.index) != snapshot.term:
            raise Violation(f"the snapshot {snapshot.index} of {node_id} has the term {snapshot.term}")
        if self.states.setdefault(snapshot.index, snapshot.sha256) != snapshot.sha256:
            raise Violation(f"the snapshot {snapshot.index} of {node_id} has another state")


def change_fault(old: Configuration, new: Configuration) -> str | None:
    """Return the reason why `new` must not follow `old`, or None if it may."""
    if len(old.voters ^ new.voters) > 1:
        return "more than one voter changes"
    if any(m.role is Role.VOTER and old.member(m.node_id) is None for m in new.members):
        return "a server that nobody knew votes at once"
    return None
