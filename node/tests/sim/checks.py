# SPDX-License-Identifier: Apache-2.0
"""Cluster-wide safety invariants, and the history of client operations."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from holdfast.consensus.types import Entry
from tests.sim.facts import Facts, Violation

if TYPE_CHECKING:
    from tests.sim.node import Node

__all__ = ["CAS", "READ", "WRITE", "Checks", "Operation", "Violation"]

WRITE, CAS, READ = "write", "cas", "read"


@dataclass(slots=True)
class Operation:
    """One client call on one key.

    `invoked`, `returned`: event counters that order the operations.
    `ok`: True if it took effect, False if it definitely did not, None if unknown.
    `found`: False if a check-and-set found a different value.
    `value`: the value written or read; 0 means no value.
    """

    kind: str
    key: str
    value: int
    invoked: int
    expected: int | None = None
    returned: int | None = None
    ok: bool | None = None
    found: bool = True


class Checks:
    """Election safety, leader completeness, log matching and state machine safety, as they happen."""

    def __init__(self) -> None:
        self.leaders: dict[int, str] = {}
        self.committed: dict[int, tuple[int, bytes]] = {}
        self.logged: dict[
            tuple[int, int], tuple[int, bytes]
        ] = {}  # (index, term) -> the term before it, and the command
        self.committed_in: dict[int, int] = {}  # the lowest term of a server that applied it: it was committed by then
        self.last_committed = 1
        self.acked: dict[int, bytes] = {}
        self.max_acked = 1
        self.reads = 0
        self.restores = 0
        self.history: list[Operation] = []
        self.events = 0
        self.facts = Facts()
        # recorded here because a server treats an exception from `applied` as its own failure and stops
        self.broken = ""

    def tick(self) -> int:
        """Advance the event counter and return it."""
        self.events += 1
        return self.events

    def invoke(self, kind: str, key: str, value: int = 0, expected: int | None = None) -> Operation:
        """Record the start of a client operation."""
        operation = Operation(kind, key, value, self.tick(), expected)
        self.history.append(operation)
        return operation

    def answer(self, operation: Operation, ok: bool | None) -> None:
        """Record the outcome of a client operation."""
        operation.returned, operation.ok = self.tick(), ok
        if ok is False and operation.kind != READ and operation.value:
            self.facts.refused.add(operation.value)
            if operation.value in self.facts.effective:
                raise Violation(f"a client is told that write {operation.value} failed, which took effect")

    def effect(self, number: int) -> None:
        """Record that a write changed a server's state."""
        self.facts.effective.add(number)
        if number in self.facts.refused:
            self.broken = f"a client was told that write {number} failed, and it takes effect"
            raise Violation(self.broken)

    def leader(self, term: int, node: Node) -> None:
        """Check that a new leader is the only one of its term and has every committed entry."""
        other = self.leaders.setdefault(term, node.id)
        if other != node.id:
            raise Violation(f"election safety: {other} and {node.id} lead term {term}")
        log = node.raft.log
        for index, (entry_term, command) in self.committed.items():
            if index <= log.first or term < self.committed_in[index]:
                continue  # a late winner of an older term need not have it, and can commit nothing
            if index > log.last:
                raise Violation(f"leader completeness: {node.id} leads term {term} without committed entry {index}")
            entry = log.get(index)
            if (entry.term, entry.command) != (entry_term, command):
                raise Violation(f"leader completeness: {node.id} leads term {term} with another entry {index}")

    def appended(self, node: Node, before: int, entry: Entry) -> None:
        """Check log matching: entries with the same index and term have the same command and previous term
        (`before`).
        """
        known = self.logged.setdefault((entry.index, entry.term), (before, entry.command))
        if known != (before, entry.command):
            raise Violation(f"log matching: {node.id} appends another entry {entry.index} of term {entry.term}")

    def cut(self, node: Node, index: int) -> None:
        """Check that truncating the log from `index` removes no committed entry."""
        log = node.raft.log
        for entry in log[index - log.first :]:
            if self.committed.get(entry.index) == (entry.term, entry.command):
                raise Violation(f"{node.id} cuts committed entry {entry.index}")

    def applied(self, node: Node, entry: Entry) -> None:
        """Check that every server applies the same entry at this index."""
        known = self.committed.setdefault(entry.index, (entry.term, entry.command))
        self.committed_in[entry.index] = min(node.raft.current_term, self.committed_in.get(entry.index, 1 << 62))
        self.last_committed = max(self.last_committed, entry.index)
        if known != (entry.term, entry.command):
            self.broken = f"state machine safety: {node.id} applies another entry {entry.index}"
            raise Violation(self.broken)

    def acknowledged(self, index: int, command: bytes) -> None:
        """Record that a write was acknowledged to a client."""
        self.acked[index] = command
        self.max_acked = max(self.max_acked, index)
        if index in self.committed and self.committed[index][1] != command:
            raise Violation(f"acknowledged entry {index} is another one in the log")
