# SPDX-License-Identifier: Apache-2.0
"""Checks that everything a server claims would survive a power cut at that moment.

A model of the write-ahead log follows every flush. No message, commit or file may claim more than the model holds. At
random disk calls, a copy of the disk loses power and is recovered. The result must match the model, plus at most a part
of the running flush. The run itself continues.
"""

from __future__ import annotations

import hashlib
import random
import zlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import msgpack

from holdfast.consensus import types as t
from holdfast.consensus.raft import quorum
from holdfast.consensus.wal import replay, writer
from tests.sim.checks import Violation
from tests.sim.disk import SimDisk

if TYPE_CHECKING:
    from tests.sim.node import Node

_SEGMENT, _ANY_FORMAT = 1 << 13, 1 << 30
_OFTEN, _SELDOM = (
    0.08,
    0.004,
)  # fraction of disk calls at which a copy loses power: near directory changes, and elsewhere


class Journal:
    """A model of the write-ahead log's contents."""

    def __init__(self) -> None:
        self.entries: dict[int, tuple[int, int]] = {}  # index to (term, CRC of the command)
        self.last, self.last_term = 1, 0
        self.term = 0
        self.voted_for: str | None = None
        self.snapshot: tuple[int, str, str] = (0, "", "")  # index, file, sha256
        self.removed = False
        self.commit = self.leader_commit = 1
        self.votes: dict[int, str | None] = {}  # in every term so far

    @staticmethod
    def of(recovered: t.Recovered) -> Journal:
        """Build a model from the result of recovery."""
        said = Journal()
        said.entries = {e.index: (e.term, zlib.crc32(e.command)) for e in recovered.entries[1:]}
        said.last, said.last_term = recovered.entries[-1].index, recovered.entries[-1].term
        said.term, said.voted_for, said.removed = recovered.term, recovered.voted_for, recovered.removed
        said.votes = {said.term: said.voted_for}
        said.commit, said.leader_commit = recovered.commit, recovered.leader_commit
        if (snapshot := recovered.snapshot) is not None:
            said.snapshot = (snapshot.index, snapshot.file, snapshot.sha256)
        return said

    def copy(self) -> Journal:
        """Return an independent copy."""
        other = Journal()
        other.__dict__.update(self.__dict__)
        other.entries = dict(self.entries)
        return other

    def add(self, kind: int, payload: bytes) -> None:
        """Apply one record."""
        if kind == writer.ENTRY:
            self.last, self.last_term = writer.ENTRY_HEAD.unpack_from(payload)
            self.entries[self.last] = (self.last_term, zlib.crc32(memoryview(payload)[writer.ENTRY_HEAD.size :]))
        elif kind == writer.META:
            self.term, self.voted_for = msgpack.unpackb(payload)
            self.votes = {**self.votes, self.term: self.voted_for}
        elif kind == writer.CUT:
            index, self.last_term = writer.ENTRY_HEAD.unpack_from(payload)
            for gone in range(index, self.last + 1):
                self.entries.pop(gone, None)
            self.last = index - 1
        elif kind in (writer.SNAP, writer.RESET):
            index, term, file, _size, sha256 = msgpack.unpackb(payload)[:5]
            self.snapshot = (index, file, sha256)
            if kind == writer.RESET:
                self.entries, self.last, self.last_term = {}, index, term
        elif kind == writer.COMMIT:
            (self.commit,) = writer.U64.unpack(payload)
        elif kind == writer.LEADER_COMMIT:
            (self.leader_commit,) = writer.U64.unpack(payload)
        elif kind == writer.REMOVED:
            self.removed = True

    def holds(self, index: int, term: int) -> bool:
        """Return whether the entry is in the log or covered by the snapshot."""
        return index <= self.snapshot[0] or self.entries.get(index, (-1, 0))[0] == term

    def same(self, other: Journal) -> bool:
        """Return whether `other` agrees on everything after the snapshot and has at least the same commit index."""
        mine, theirs = (
            (j.last, j.last_term, j.term, j.voted_for, j.snapshot, j.removed, j.leader_commit) for j in (self, other)
        )
        behind = range(self.snapshot[0] + 1, self.last + 1)
        return (
            mine == theirs
            and self.commit <= other.commit
            and all(self.entries.get(i) == other.entries.get(i) for i in behind)
        )


class Promises:
    """The durability checks for one server, until it is wiped."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.journal: Journal | None = None  # what is durable; None before the first start
        self.over = False  # the power is off, so the process's remaining actions have no effect
        self._rng = random.Random(node.id)
        self._writing: writer.Batch | None = None

    def compare(self, recovered: t.Recovered) -> Journal:
        """Check that a log read from the disk has exactly what was durable, and return its model."""
        found = Journal.of(recovered)
        self._compare(found, "has lost or found records")
        return found

    def started(self, recovered: t.Recovered) -> None:
        """Record the recovered log, which is durable from now on."""
        found = self.compare(recovered)
        found.votes = {**(self.journal.votes if self.journal else {}), **found.votes}
        self.journal, self._writing = found, None
        self.node.disk.before_call = self._look

    def watch(self, raft: Any) -> None:
        """Hook into the server's flushes and commits."""
        write, raise_commit = raft.log.wal.write, raft.raise_commit

        def watched_write(batch: writer.Batch) -> None:
            self._writing = batch
            write(batch)
            self._flushed(batch)

        def watched_commit(index: int) -> None:
            self._committed(index)
            raise_commit(index)

        raft.log.wal.write, raft.raise_commit = watched_write, watched_commit

    def _flushed(self, batch: writer.Batch) -> None:
        journal, disk = self.journal, self.node.disk
        assert journal is not None
        for kind, payload in batch.records:
            before = journal.snapshot[0]
            journal.add(kind, payload)
            if journal.snapshot[0] < before:
                raise Violation(
                    f"{self.node.id} goes back from the snapshot at {before} to one at {journal.snapshot[0]}"
                )
            if kind in (writer.SNAP, writer.RESET) and disk.volatile(journal.snapshot[1]):
                raise Violation(f"{self.node.id}: the journal names {journal.snapshot[1]}, which is not durable")
            if kind == writer.RESET and journal.last < journal.commit:
                raise Violation(f"{self.node.id} goes back to entry {journal.last}, and {journal.commit} is committed")
        self._writing = None
        volatile = [name for name in disk.list() if name.startswith("wal-") and disk.volatile(name)]
        if volatile:
            raise Violation(f"{self.node.id}: a flush has ended, and {', '.join(volatile)} is not durable")

    def _committed(self, index: int) -> None:
        """Check that a leader commits only what a quorum has on disk, and a follower only what a leader has
        committed.
        """
        if self.over:
            return
        node, raft, facts = self.node, self.node.raft, self.node.world.facts
        term = raft.log.term_at(index)
        if raft.leadership is None or index <= facts.top:
            if facts.chosen.get(index) != term:
                chosen = facts.chosen.get(index, "none")
                raise Violation(f"{node.id} takes entry {index} of term {term} for committed, and {chosen} is")
            return
        voters = raft.history.latest.voters
        holders = {v for v in voters if (other := node.world.nodes.get(v)) is None or other.promises.hold(index, term)}
        if not quorum.reached(voters, holders):
            raise Violation(f"{node.id} commits entry {index}, which only {sorted(holders)} of {sorted(voters)} hold")
        for chosen in range(facts.top + 1, index + 1):
            facts.commit(raft.log.get(chosen))

    def hold(self, index: int, term: int) -> bool:
        """Return whether the entry is durable here. A wiped server is assumed to have held it."""
        return self.node.life > 1 or (self.journal is not None and self.journal.holds(index, term))

    def sent(self, target: str, message: t.Message) -> None:
        """Check that an outgoing message's claims are true and durable."""
        check = _SENT.get(type(message))
        if check is not None and self.journal is not None and not check(self, self.journal, target, message):
            raise Violation(f"{self.node.id} sends {target} what is not so, or not durable: {message}")

    def _ack(self, said: Journal, _target: str, m: t.Ack) -> bool:
        return not m.ok or m.index <= said.last or m.term != self.node.raft.current_term

    def _file(self, _said: Journal, _target: str, m: t.ChunkAck) -> bool:
        disk, part = self.node.disk, f"part-{m.file}"
        if m.complete:
            return not disk.volatile(m.file)
        return m.offset == 0 or (part in disk.list() and m.offset <= disk.size(part))

    def _pre_vote(self, _said: Journal, target: str, m: t.PreVoteReply) -> bool:
        if m.granted:
            self.node.world.backers.setdefault((target, m.proposed), set()).add(self.node.id)
        return True

    def _timeout_now(self, _said: Journal, target: str, m: t.TimeoutNow) -> bool:
        self.node.world.heirs.add((target, m.term + 1))
        return True

    def _vote(self, said: Journal, target: str, m: t.VoteReply) -> bool:
        return not m.granted or said.votes.get(m.term) == target

    def _candidate(self, said: Journal, _target: str, m: t.Vote) -> bool:
        """Return whether the candidate durably voted for itself, and was asked to take over or won the pre-vote."""
        node, raft = self.node, self.node.raft
        if said.votes.get(m.term) != node.id:
            return False
        if m.transfer:
            return (node.id, m.term) in node.world.heirs
        backers = node.world.backers.get((node.id, m.term), set()) | {node.id}
        _, asked = raft.history.at(m.last_index)  # the next change may have come before the message leaves
        return m.term != raft.current_term or quorum.reached(asked.voters, backers)

    def elected(self) -> None:
        """Check that a quorum has durably voted for this new leader and that no other server holds a lease."""
        node, raft, nodes = self.node, self.node.raft, self.node.world.nodes
        voters = raft.history.latest.voters
        given = {v for v in voters if v not in nodes or nodes[v].promises.voted(raft.current_term, node.id)}
        if not quorum.reached(voters, given):
            raise Violation(
                f"{node.id} leads term {raft.current_term} by the votes of {sorted(given)} of {sorted(voters)}"
            )
        for other in nodes.values():
            leading = other.raft.leadership if other.up and other is not node else None
            if leading is not None and leading.lease.valid(other.clock()):
                raise Violation(f"lease: {node.id} is elected while {other.id} relies on its lease")

    def voted(self, term: int, candidate: str) -> bool:
        """Return whether this server's vote is durable. A wiped server is assumed to have voted."""
        return self.node.life > 1 or (self.journal is not None and self.journal.votes.get(term) == candidate)

    def _look(self) -> None:
        """Before a disk call, sometimes crash a copy of this server by a kill or power cut, and recover it twice."""
        disk = self.node.disk
        several = self._writing is not None and sum(kind == writer.ENTRY for kind, _ in self._writing.records) > 1
        share = _OFTEN if several or disk.unsettled else _SELDOM
        if self.journal is None or self.node.rotten or self._rng.random() >= share:
            return
        left = disk.copy(self._rng)
        if self._rng.random() < 0.7:
            left.power_loss()
        try:
            log, recovered = replay.recover(left, _SEGMENT, _ANY_FORMAT)
            found = self._found(left, recovered)
            self._compare(found, "would lose or find records")
            # The server acts on what it recovered, so a power cut must not change that. Its next write must end the
            # log.
            lost = next(
                (p for k, p in (self._writing.records if self._writing else ()) if k == writer.ENTRY), bytes(40)
            )
            log.entry(t.Entry(bytes([t.NO_OP]) * (len(lost) - writer.ENTRY_HEAD.size), found.last + 1, found.term + 1))
            batch = log.take()
            if self._rng.random() < 0.7:
                log.write(batch)
                for record in batch.records:
                    found.add(*record)
            left.power_loss()
            if not self._found(left, replay.recover(left, _SEGMENT, _ANY_FORMAT)[1]).same(found):
                raise Violation(f"{self.node.id}: what it would do after a start now would not last")
        except (t.WalError, FileNotFoundError) as error:
            raise Violation(f"{self.node.id} would not start after a power cut now: {error}") from error

    def _found(self, disk: SimDisk, recovered: t.Recovered) -> Journal:
        if recovered.commit > recovered.entries[-1].index:
            raise Violation(f"{self.node.id} would take entries for committed that it does not have")
        for name in disk.list():  # in the simulation names of state files end with their hash
            kind, _, sha256 = name.removesuffix(".state").rpartition("-")
            named = kind.startswith(("snap", "restore")) and len(sha256) == 16 and name not in self.node.rotten
            if named and not hashlib.sha256(disk.read(name)).hexdigest().startswith(sha256):
                raise Violation(f"{self.node.id}: {name} would pass for whole, and is not")
        snapshot = recovered.snapshot
        if snapshot and hashlib.sha256(disk.read(snapshot.file)).hexdigest() != snapshot.sha256:
            raise Violation(f"{self.node.id}: {snapshot.file} would be damaged")
        return Journal.of(recovered)

    def _compare(self, found: Journal, what: str) -> None:
        if self.journal is None:
            return
        allowed = self.journal
        if allowed.same(found):
            return
        allowed = allowed.copy()
        for kind, payload in self._writing.records if self._writing is not None else ():
            allowed.add(kind, payload)
            if allowed.same(found):
                return
        raise Violation(
            f"{self.node.id} {what} by a power cut: durable is entry {self.journal.last} in term {self.journal.term}, "
            f"found entry {found.last} in term {found.term}"
        )


_SENT: dict[type, Callable[[Promises, Journal, str, Any], bool]] = {
    t.Ack: Promises._ack,
    t.ChunkAck: Promises._file,
    t.PreVoteReply: Promises._pre_vote,
    t.TimeoutNow: Promises._timeout_now,
    t.VoteReply: Promises._vote,
    t.Vote: Promises._candidate,
}
