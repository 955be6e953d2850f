# SPDX-License-Identifier: Apache-2.0
"""The simulated world: servers, network, time and clients. A seed fully determines a run."""

from __future__ import annotations

import contextlib
import heapq
import itertools
import random
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import msgpack

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.raft.pysyncobj_adapter import DISCARDED, SUCCESS
from holdfast.consensus.replica import admission
from holdfast.consensus.transport import codec
from holdfast.consensus.types import (
    FORMAT,
    REGULAR,
    RESTORE,
    Configuration,
    ConsensusError,
    Member,
    Message,
    RestoreFile,
    Role,
    Timing,
)
from tests.sim.checks import CAS, READ, WRITE, Checks, Violation
from tests.sim.node import NOTE, Node

KEYS = tuple(f"k{i}" for i in range(21))
TIMING = Timing(max_batch=2048, chunk=512, chunk_window=3, sync_bytes=700, compact_bytes=6000, keep_bytes=1500)

FREQUENT = (t.Append, t.Ack, t.Heartbeat, t.HeartbeatAck)
ANSWERS: dict[type, type] = {
    t.Append: t.Ack,
    t.Heartbeat: t.HeartbeatAck,
    t.PreVote: t.PreVoteReply,
    t.Vote: t.VoteReply,
    t.Chunk: t.ChunkAck,
    t.ReadIndex: t.ReadIndexReply,
}

Rule = Callable[[str, str, Message], bool]  # (source, target, message): True when it applies


class World:
    """The simulated servers, network and clock."""

    def __init__(
        self, seed: int, servers: int = 3, timing: Timing | None = None, patience: tuple[float, ...] = (1.0,)
    ) -> None:
        self.rng = random.Random(seed)
        self.now = 0.0
        self._events: list[tuple[float, int, Callable[[], None]]] = []
        self._order = itertools.count()
        self.numbers = itertools.count(1)
        self.checks = Checks()
        self.facts = self.checks.facts
        self.nodes: dict[str, Node] = {}
        self.cuts: set[tuple[str, str]] = set()
        self.loss = 0.0
        self.duplicate = 0.0
        self.stragglers = 0.0  # share of messages that come seconds late, over later connections
        self.echoes = 0.0  # share of messages with which an old one of the same kind comes again
        self._connections: set[frozenset[tuple[str, int, int]]] = set()  # of processes: (server, life, generation)
        self._past: dict[tuple[str, type], list[tuple[str, bytes, int]]] = {}
        self.delay = (0.0005, 0.004)
        self.slowest = 0.3  # seconds that a state file may take to write or load
        self.drops: list[Rule] = []  # messages that the network loses
        self.holds: list[tuple[Rule, list[tuple[str, str, bytes]]]] = []  # messages that it keeps for later
        self.on_leader: Callable[[Node], None] = lambda _node: None
        self.on_stopped: Callable[[Node], None] = lambda _node: None  # called when a server stops by itself
        self.on_send: Callable[[Node, str, Message], None] = lambda _source, _target, _message: None
        self.timing = replace(timing or TIMING)
        self._patience = patience  # the performance_multipliers that servers have
        self.removed: set[str] = set()
        self.backers: dict[tuple[str, int], set[str]] = {}  # (server, term) -> servers that granted its pre-vote
        self.heirs: set[tuple[str, int]] = set()  # (server, term) of those who were asked to take over
        self.sent = 0
        members = tuple(Member(f"n{i}", f"host{i}:1", Role.VOTER, key=f"n{i}/1", since=1) for i in range(servers))
        self.configuration = Configuration("cluster", members)
        for member in members:
            self.add(member.node_id, self.configuration)

    def add(self, node_id: str, configuration: Configuration | None = None) -> Node:
        """Add a new server."""
        node = self.nodes[node_id] = Node(self, node_id)
        node.bootstrap(configuration, "cluster")
        node.start()
        return node

    def timing_of(self, node_id: str) -> Timing:
        """Return the server's timing settings, which may differ between servers."""
        multiplier = self._patience[int(node_id[1:]) % len(self._patience)]
        return self.timing if multiplier == 1.0 else self.timing.scaled(multiplier)

    def at(self, time: float, action: Callable[[], None]) -> None:
        """Schedule `action` at the simulated `time`."""
        heapq.heappush(self._events, (time, next(self._order), action))

    def run(self, until: float) -> None:
        """Run all events that are due by `until`."""
        while self._events and self._events[0][0] <= until:
            time, _, action = heapq.heappop(self._events)
            self.now = max(self.now, time)
            action()
        self.now = until

    # --- the network ---

    def send(self, source: str, target: str, message: Message, data: bytes) -> None:
        """Send one message over the simulated network."""
        self.sent += 1
        self.nodes[source].promises.sent(target, message)
        self.on_send(self.nodes[source], target, message)
        if target not in self.nodes or (source, target) in self.cuts or self.rng.random() < self.loss:
            return
        for rule, kept in self.holds:
            if rule(source, target, message):
                kept.append((source, target, data))
                return
        if any(rule(source, target, message) for rule in self.drops):
            return
        if not self._connected(self.nodes[source], self.nodes[target]):
            return
        life = self.nodes[target].life
        copies = 2 if self.rng.random() < self.duplicate else 1
        for _ in range(copies):
            delay = self.rng.uniform(*self.delay)
            if self.rng.random() < 0.02:
                delay *= self.rng.uniform(1, 60)
            if self.rng.random() < self.stragglers:
                delay += self.rng.uniform(0.1, 3.0)
            self.at(self.now + delay, lambda: self._deliver(source, target, data, life))
        if self.echoes:
            self._echo(target, type(message))
            if type(message) in ANSWERS:
                self._echo(source, ANSWERS[type(message)])
            self._keep(source, target, message, data, life)

    def _echo(self, target: str, kind: type) -> None:
        """Sometimes redeliver an old message of the type that `target` is waiting for."""
        past, share = self._past.get((target, kind)), self.echoes * (1 if kind in FREQUENT else 10)
        if past and self.rng.random() < share:
            source, data, life = self.rng.choice(past)
            self.at(self.now + self.rng.uniform(*self.delay), lambda: self._deliver(source, target, data, life))

    def _keep(self, source: str, target: str, message: Message, data: bytes, life: int) -> None:
        past = self._past.setdefault((target, type(message)), [])
        if len(past) < 40:
            past.append((source, data, life))
        elif self.rng.random() < 0.2:
            past[self.rng.randrange(40)] = (source, data, life)

    def _deliver(self, source: str, target: str, data: bytes, life: int) -> None:
        if (source, target) not in self.cuts and self.nodes[target].life == life:  # a wiped server has new connections
            self.release([(source, target, data)])

    def _connected(self, one: Node, other: Node) -> bool:
        """Return whether two servers are connected or can connect.

        Each checks the other's certificate, like the cluster port.
        """
        processes = frozenset((node.id, node.life, node.generation) for node in (one, other))
        if processes not in self._connections and one.up and other.up:
            if not (self._hears(one, other) and self._hears(other, one)):
                return False
            self._connections.add(processes)
        return True

    def _hears(self, node: Node, peer: Node) -> bool:
        """Return whether `node` accepts messages from `peer`. `Raft.receive` notifies removed servers."""
        own = peer.raft.history.latest.member(peer.id)
        key, since = f"{peer.id}/{peer.life}", own.since if own else 0
        return node.raft.removal_of(peer.id) is not None or admission.refusal(node.raft, peer.id, key, since) is None

    def release(self, kept: list[tuple[str, str, bytes]]) -> None:
        """Deliver held messages, regardless of current partitions."""
        for source, target, data in kept:
            node = self.nodes.get(target)
            if node is not None and node.up:
                _receive(node, source, data)

    def cut(self, one: set[str], other: set[str], back: bool = True) -> None:
        """Block messages from `one` to `other` and, if `back`, in the reverse direction."""
        for a in one:
            for b in other - {a}:
                self.cuts.add((a, b))
                if back:
                    self.cuts.add((b, a))

    def join_up(self, names: set[str]) -> None:
        """Restore the links among these servers."""
        self.cuts = {(a, b) for a, b in self.cuts if not (a in names and b in names)}

    def isolate(self, names: set[str]) -> None:
        """Cut this group off from all other servers."""
        self.cut(names, set(self.nodes) - names)

    def leader(self) -> Node | None:
        """Return the running leader with the highest term, or None."""
        leaders = [n for n in self.nodes.values() if n.up and not n.paused and n.raft.leadership is not None]
        return max(leaders, key=lambda n: n.raft.current_term, default=None)

    # --- what clients do ---

    def write(self, node: Node, key: str, value: bytes | int = 10, check: int | None = None) -> int:
        """Submit a write and return its number, which clients see as the value.

        `value` is the padding or its length. If `check` is given, write only if the key has that value.
        """
        padding = self.rng.randbytes(value) if isinstance(value, int) else value
        number = next(self.numbers)
        command = bytes([REGULAR]) + msgpack.packb([key, number, check, padding])
        operation = self.checks.invoke(WRITE if check is None else CAS, key, number, check)

        def done(result: Any, reason: int) -> None:
            if reason == SUCCESS:
                index, operation.found = result
                if operation.found:
                    self.checks.acknowledged(index, command)
                self.checks.answer(operation, True)
            else:
                self.checks.answer(operation, False if reason == DISCARDED else None)

        def go() -> None:
            try:
                if not node.raft.roomy() or not node.raft.has_space(len(command)):
                    self.checks.answer(operation, False)
                    return
                node.raft.propose(command, done)
            except ConsensusError:
                self.checks.answer(operation, False)

        node.run(go)
        return number

    def read(self, node: Node, key: str = "k0") -> None:
        """Submit a linearizable read to a server."""
        wanted = self.checks.max_acked
        operation = self.checks.invoke(READ, key)

        def done(ok: bool) -> None:
            if not ok:
                self.checks.answer(operation, False)
                return
            self.checks.reads += 1
            operation.value = node.machine.state.get(key, 0)
            self.checks.answer(operation, True)
            if node.raft.applied < wanted:
                raise Violation(
                    f"stale read: {node.id} answers as of {node.raft.applied}, {wanted} was acknowledged before"
                )

        def go() -> None:
            (node.raft.ask_index if node.raft.leadership is None else node.raft.read_index)(done)

        node.run(go)

    def note(self, node: Node) -> None:
        """Propose an entry of the kind that only the newer version knows."""

        def go() -> None:
            if NOTE in node.raft.kinds:
                with contextlib.suppress(ConsensusError):
                    node.raft.propose(bytes([NOTE]) + b"note", lambda _result, _reason: None)

        node.run(go)

    def change(
        self,
        node: Node,
        change: Callable[[Configuration], Configuration],
        done: Callable[[bool], None] = lambda _ok: None,
    ) -> None:
        """Submit a configuration change. Call `done(True)` once it is committed or if it was already in effect."""

        def go() -> None:
            try:
                if not node.raft.propose_change(
                    lambda old: self._dated(node, old, change(old)), lambda _result, reason: done(reason == SUCCESS)
                ):
                    node.raft.read_index(done)
            except ConsensusError:
                done(False)

        node.run(go)

    def _dated(self, leader: Node, old: Configuration, new: Configuration) -> Configuration:
        """Return `new` with the key of each added member and the log index at which it joined, as `Replica.add` records
        them.
        """

        def dated(member: Member) -> Member:
            if member.key or member.node_id not in self.nodes:
                return member
            key, known = f"{member.node_id}/{self.nodes[member.node_id].life}", old.member(member.node_id)
            same = known is not None and known.key == key
            return replace(member, key=key, since=known.since if known and same else leader.raft.log.last + 1)

        return replace(new, members=tuple(map(dated, new.members)))

    def restore(self, node: Node, together: Callable[[], None] = lambda: None) -> None:
        """Distribute a restore file and log the RESTORE entry once a majority holds it, as replica.py does.

        Clients see this as a write to every key. `together()` is called right after the proposal, in the same step.
        """
        number = next(self.numbers)
        state = {f"r{self.rng.randint(0, 999)}": number for _ in range(self.rng.randint(1, 200))}
        state |= {key: number for key in KEYS if self.rng.random() < 0.5}

        def propose(file: RestoreFile) -> None:
            operations = [self.checks.invoke(WRITE, key, state.get(key, 0)) for key in KEYS]

            def done(_result: Any, reason: int) -> None:
                self.checks.restores += reason == SUCCESS
                outcome = True if reason == SUCCESS else False if reason == DISCARDED else None
                for operation in operations:
                    self.checks.answer(operation, outcome)

            try:
                node.raft.propose(bytes([RESTORE]) + msgpack.packb([file.file, file.sha256, file.size]), done)
            except ConsensusError:
                done(None, DISCARDED)
                return
            together()

        def go() -> None:
            leading = node.raft.leadership
            if leading is None or leading.restore is not None:
                return
            try:
                name, size, sha = node.machine.write("restore", state)
            except OSError:
                return
            file = RestoreFile(name, sha, size)
            leading.distribute(file)

            def poll() -> None:
                if node.raft.leadership is not leading:
                    return
                if leading.restore_held():
                    propose(file)
                else:
                    node.later(0.05, poll)

            poll()

        node.run(go)


def _receive(node: Node, source: str, data: bytes) -> None:
    node.run(lambda: node.raft.receive(source, codec.decode(data)), message=True)


def add_learner(node_id: str, address: str = "", reads: int = FORMAT) -> Callable[[Configuration], Configuration]:
    """Return a configuration change that adds a learner."""
    return lambda old: membership.add(old, Member(node_id, address or f"{node_id}:1", Role.LEARNER, reads))
