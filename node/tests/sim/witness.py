# SPDX-License-Identifier: Apache-2.0
"""An external observer that checks, after every step, that a server's actions are justified by the messages it
received.

Client histories reveal a bug only if a client happens to be affected. The witness collects evidence independently of
the code under test:

- A leader needs the votes of a majority of the voters; other votes do not count.
- A read needs their responses to messages sent after the read was requested.
- A commit needs their durable copies.
- A configuration needs its entry in the log.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from holdfast.consensus import types as t
from holdfast.consensus.raft.pysyncobj_adapter import SUCCESS
from holdfast.consensus.raft.quorum import majority
from tests.sim.facts import Facts, Violation, change_fault

if TYPE_CHECKING:
    from tests.sim.node import Node

_LATE = 0.05  # seconds by which a server may act later than its deadlines say: it takes a step every 10 ms


def vouches(message: t.Message) -> bool:
    """Return whether a message could help to elect a leader, commit an entry or confirm a read."""
    if isinstance(message, t.ReadIndexReply):
        return message.index > 0
    return not isinstance(message, t.Removed | t.Pull | t.Chunk)


class Witness:
    """The observer of one process. A restart creates a new one, and `promises.py` checks across restarts."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.facts: Facts = node.world.checks.facts
        raft = self.raft = node.raft
        self.waiting: dict[int, str] = {}  # calls that have not been answered
        self._calls = 0
        self._leading: Any = None
        self._since = 0.0
        self._sent: dict[int, float] = {}  # sequence number -> when the first message with it left
        self.heard: dict[str, float] = {}  # server -> its last answer in this term
        self.present: dict[str, float] = {}  # the same, excluding responses from before the server was re-added
        self.full: set[str] = set()  # servers that last reported a full disk
        self._sealed: set[str] = set()  # ... that they may not lead
        self._confirmed: dict[str, float] = {}  # server -> when the newest message that it answered was sent
        self._questions: dict[tuple[str, int], float] = {}  # (server, number) -> since when answers count for it
        self._members: dict[str, float] = {}  # server -> since when the leader knows it
        self._in_office = 0.0  # when this leader was last seen to have a vote
        self._transfer_until = float("inf")
        self._handed_over = False
        base = self.facts.configuration_index(raft.snapshot.index) if raft.snapshot else 0
        logged = [e.index for e in raft.log[1:] if e.command[0] == t.MEMBERSHIP and e.index > base]
        self._configurations = [base, *logged]  # by the snapshot and the log
        self._electorates: list[tuple[float, frozenset[str]]] = []  # since when which voters count, in this term
        self._snapshot: Any = None
        # The leader, the configuration and whether requests are served, as told to the layers above.
        self._shown: tuple[str | None, int, bool] = (None, 0, False)
        self.told = True  # the layers above have heard that something changed
        self.fenced = False  # it has heard that the cluster was recovered without it
        self._wrap()

    # --- incoming and outgoing messages ---

    def _wrap(self) -> None:
        raft, log = self.raft, self.raft.log
        receive, propose, change = raft.receive, raft.propose, raft.propose_change
        read_index, ask_index = raft.read_index, raft.ask_index
        add, cut, reset = log.add, log.deleteEntriesFrom, log.reset

        def receiving(peer: str, message: t.Message) -> None:
            if isinstance(message, t.Ack | t.HeartbeatAck) and raft.leadership is not None:
                self._answer(peer, message)
            elif isinstance(message, t.ReadIndex):
                self._questions.setdefault((peer, message.number), self.node.clock() - self._lease())
            receive(peer, message)

        def reading(done: Callable[[bool], None]) -> None:
            asked, top, lease = self.node.clock(), self.facts.top, self._lease()
            answered = self._call("a read", done)

            @functools.wraps(done)
            def judged(ok: bool) -> None:
                if ok:
                    self._check_read(asked, top, lease)
                answered(ok)

            read_index(judged)

        def asking(done: Callable[[bool], None]) -> None:
            top, answered = self.facts.top, self._call("a read", done)

            @functools.wraps(done)
            def judged(ok: bool) -> None:
                if ok:
                    self._check_state(top)
                answered(ok)

            ask_index(judged)

        def proposing(command: bytes, callback: Callable[..., None]) -> None:
            answered = self._call("a proposal", callback)
            try:
                propose(command, answered)
            except t.ConsensusError:
                del self.waiting[self._calls]
                raise
            if raft.leadership.transfer_target is not None:
                raise Violation(f"{self.node.id} takes proposals while it hands over")

        def changing(wanted: Any, callback: Callable[..., None]) -> bool:
            made: bool = change(wanted, callback)
            if not made and (raft.history.latest_index > raft.commit or not self._own_term_committed()):
                raise Violation(f"{self.node.id} says of an uncommitted change that it is so already")
            return made

        def adding(command: bytes, index: int, term: int) -> None:
            if command[0] == t.MEMBERSHIP:
                new = t.Configuration.unpack(command[1:])
                self._check_change(new, term)
                self._electorates.append((self.node.clock(), new.voters))
                self._configurations.append(index)
            add(command, index, term)

        def cutting(position: int) -> None:
            first = log.first + position
            self._configurations = [index for index in self._configurations if index < first]
            cut(position)

        def resetting(snapshot: t.Snapshot) -> None:
            self._configurations = [self.facts.configuration_index(snapshot.index)]
            reset(snapshot)

        raft.receive, raft.propose, raft.propose_change = receiving, proposing, changing
        raft.read_index, raft.ask_index = reading, asking
        log.add, log.deleteEntriesFrom, log.reset = adding, cutting, resetting

    def _call(self, what: str, done: Callable[..., None]) -> Callable[..., None]:
        """Wrap `done` and record the call as pending until it is invoked."""
        self._calls += 1
        number = self._calls
        self.waiting[number] = what

        @functools.wraps(done)
        def answered(*answer: Any) -> None:
            if self.waiting.pop(number, None) is None:
                raise Violation(f"{self.node.id} answers {what} twice")
            if self.fenced and (answer == (True,) or answer[1:] == (SUCCESS,)):
                raise Violation(f"{self.node.id} is fenced, and acknowledges {what}")
            done(*answer)

        return answered

    def sends(self, peer: str, message: t.Message) -> None:
        """Record an outgoing message."""
        raft = self.raft
        if raft.leadership is not self._leading:
            self._begin()
        if self.fenced and vouches(message):
            raise Violation(f"{self.node.id} is fenced, and sends {type(message).__name__}")
        if isinstance(message, t.Append | t.Heartbeat | t.Install):
            self._sent.setdefault(message.seq, self.node.clock())
        elif isinstance(message, t.ReadIndexReply) and message.index:
            if self._leading is None:
                raise Violation(f"{self.node.id} says how far it is, and does not lead")
            self._check_majority(self._questions[peer, message.number], {peer})
        elif isinstance(message, t.TimeoutNow):
            self._handed_over = True
            heir = self.node.world.nodes[peer]
            if peer not in raft.history.latest.voters:
                raise Violation(f"{self.node.id} hands over to {peer}, which is no voter")
            if not heir.lost and heir.raft.current_term <= raft.current_term and heir.raft.log.last < raft.log.last:
                raise Violation(f"{self.node.id} hands over to {peer}, which lacks entries")

    def _answer(self, peer: str, message: t.Ack | t.HeartbeatAck) -> None:
        if self._leading is not self.raft.leadership:
            self._begin()
        if message.term == self.raft.current_term and message.seq in self._sent:
            self.heard[peer] = self.node.clock()
            progress = self.raft.leadership.progress.get(peer)
            earlier = progress is not None and message.seq < progress.from_seq  # from before the peer was re-added
            if not earlier:
                self.present[peer] = self.node.clock()
            if isinstance(message, t.HeartbeatAck) and not earlier:
                (self.full.discard if message.writable else self.full.add)(peer)
                (self._sealed.discard if message.eligible else self._sealed.add)(peer)
            self._confirmed[peer] = max(self._sent[message.seq], self._confirmed.get(peer, float("-inf")))

    # --- checks of the server's actions ---

    def _check_read(self, asked: float, top: int, lease: float) -> None:
        """Check that a read may be served. `lease` is how long a response stayed valid when the read was requested."""
        self._check_state(top)
        self._check_majority(asked - lease, set())

    def _lease(self) -> float:
        """Return how long a response stays valid for a read requested now."""
        return 0.0 if self._handed_over else self.raft.timing.lease

    def _check_state(self, top: int) -> None:
        if self.raft.applied < top:
            raise Violation(f"stale read: {self.node.id} answers as of {self.raft.applied}, {top} was committed before")

    def _check_majority(self, since: float, asker: set[str]) -> None:
        """Check that a quorum has confirmed this leader since `since`. The request itself counts for `asker`."""
        answered = {peer for peer, sent in self._confirmed.items() if sent >= since} | {self.node.id} | asker
        # Any configuration since then may have been in force when they answered: the next leader needs one of them all
        # the same.
        later = [until for until, _ in self._electorates[1:]] + [float("inf")]
        electorates = [voters for (_, voters), until in zip(self._electorates, later, strict=True) if until >= since]
        if not any(len(voters & answered) >= majority(voters) for voters in electorates):
            which = " or ".join(str(sorted(voters)) for voters in electorates)
            raise Violation(f"stale read: {self.node.id} answers without a majority of {which}: {answered}")

    def _own_term_committed(self) -> bool:
        raft = self.raft
        return bool(raft.commit >= raft.log.first and raft.log.term_at(raft.commit) == raft.current_term)

    def _check_change(self, new: t.Configuration, term: int) -> None:
        raft = self.raft
        if raft.leadership is None or term != raft.current_term:
            return
        if not self._own_term_committed():
            raise Violation(f"{self.node.id} changes the configuration before an entry of its term is committed")
        if self._configurations[-1] > raft.commit:
            raise Violation(f"{self.node.id} changes the configuration before the last change is committed")
        old = self.facts.configurations[self._configurations[-1]]
        fault = change_fault(old, new)
        now, limit = self.node.clock(), raft.timing.heartbeat * 3 + _LATE
        here = {v for v in new.voters if v == self.node.id or now - self.heard.get(v, float("-inf")) < limit}
        if new.voters != old.voters and len(here) < majority(new.voters):
            fault = f"only {sorted(here)} of {sorted(new.voters)} could commit it"
        if fault:
            raise Violation(f"{self.node.id} changes the configuration: {fault}")

    def stepped(self) -> None:
        """Check the invariants that must hold after every step."""
        raft = self.raft
        if raft.stopped:
            return
        leading, latest = raft.leadership, raft.history.latest_index
        if leading is not self._leading:
            self._begin()
        if latest != self._configurations[-1]:
            raise Violation(
                f"{self.node.id} follows the configuration {latest}, its log says {self._configurations[-1]}"
            )
        if raft.snapshot is not self._snapshot:
            self._snapshot = raft.snapshot
            self.facts.snapshot(self.node.id, raft.snapshot)
        shown = (raft.leader_id, latest, leading is not None and leading.ready)
        if shown != self._shown:
            if not self.told:
                raise Violation(f"nobody is told that {self._shown} became {shown} on {self.node.id}")
            self._shown = shown
        self.told = False

    def ticked(self) -> None:
        """Check a leader's time-dependent invariants. This is called every 10 ms."""
        raft, leading, now = self.raft, self.raft.leadership, self.node.clock()
        voters = raft.history.latest.voters
        limit = raft.timing.quorum + _LATE
        for gone in self._members.keys() - voters:
            del self._members[gone]
            if raft.history.latest.member(gone) is None:  # one that was demoted still answers
                self.heard.pop(gone, None)
        for voter in voters:
            self._members.setdefault(voter, now)
        alive = {v for v in voters if v == self.node.id or now - self.heard.get(v, self._members[v]) < limit}
        if len(alive) < majority(voters):
            raise Violation(f"{self.node.id} leads although only {sorted(alive)} of {sorted(voters)} answer")
        if leading.ready and raft.log.term_at(raft.applied) != leading.term:
            raise Violation(f"{self.node.id} serves before it has applied an entry of its term")
        if self.full:
            roomy = alive - self.full - (set() if raft.roomy() else {self.node.id})
            if leading.has_room(now, own=raft.roomy()) and len(roomy) < majority(voters):
                raise Violation(f"{self.node.id} takes writes although only {roomy} of {sorted(voters)} have room")
        if self.node.id in voters or raft.history.latest_index > raft.commit:
            self._in_office = now
        elif now - self._in_office > 3 * raft.timing.quorum + _LATE:  # it may have tried two successors in turn
            raise Violation(f"{self.node.id} goes on leading, and has no vote any more")
        target = leading.transfer_target
        if target is not None and (
            now > self._transfer_until + _LATE or now - self.heard.get(target, self._since) > limit
        ):
            raise Violation(f"liveness: {self.node.id} does not give up handing over to {target}")

    def _begin(self) -> None:
        """Discard the evidence of the previous term."""
        leading = self._leading = self.raft.leadership
        self._sent, self.heard, self.present, self._confirmed, self._members = {}, {}, {}, {}, {}
        self.full, self._sealed = set(), set()
        self._handed_over = False
        self._electorates = [(float("-inf"), self.raft.history.latest.voters)]
        if leading is None:
            return
        self._since = self._in_office = self.node.clock()
        begin, held = leading.begin_transfer, leading.restore_held

        def begin_transfer(target: str | None, now: float, timeout: float) -> str | None:
            self._transfer_until = now + timeout
            aim: str | None = begin(target, now, timeout)
            fit = self.raft.history.latest.voters & self.heard.keys() - self._sealed
            if aim is not None and aim not in fit:
                raise Violation(f"{self.node.id} begins to hand over to {aim}, which cannot lead")
            return aim

        def restore_held() -> bool:
            if not held():
                return False
            voters, nodes = self.raft.history.latest.voters, self.node.world.nodes
            holders = [v for v in voters if nodes[v].lost or leading.restore.file in nodes[v].disk.list()]
            if len(holders) < majority(voters):
                raise Violation(f"{self.node.id} takes a restore for held that only {holders} of {sorted(voters)} hold")
            return True

        leading.begin_transfer, leading.restore_held = begin_transfer, restore_held
