# SPDX-License-Identifier: Apache-2.0
"""Recovery from quorum loss in the simulator: one server's disk begins a new world, and the old world goes on.

Each world has its own ground truth, because their logs differ from the recovery on. `Border` carries messages between
them, and checks that none has any effect except to fence a server of the old world.
"""

from __future__ import annotations

import random
from typing import Any

import msgpack

from holdfast.consensus import types as t
from holdfast.consensus.replica import admission, recovery
from holdfast.consensus.wal import replay
from tests.sim.chaos import UNLIMITED
from tests.sim.checks import WRITE, Violation
from tests.sim.disk import PowerLoss, SimDisk
from tests.sim.node import SEGMENT, Node
from tests.sim.witness import vouches
from tests.sim.world import KEYS, World

_LIVES = 100  # added to the life of a reused name, so that its key differs from every key of the old world


def recover(survivor: Node, rng: random.Random) -> World | None:
    """Cut a server's power and return a new world in which it is the only voter, or None if its data are refused."""
    old = survivor.world
    survivor.crash()
    disk = survivor.disk.copy(rng)
    disk.capacity = UNLIMITED
    before = replay.read(disk)
    survivor.promises.compare(before)
    state = _expected_state(disk, before)
    try:
        after = _recover_with_faults(disk, before, survivor, rng)
    except t.WalError:
        if state is not None and survivor.promises.journal is not None and survivor.promises.journal.last > 1:
            raise
        return None
    if state is None:
        raise Violation(f"{survivor.id} is recovered without the file of a RESTORE entry")
    survivor.lost = "its disk belongs to the recovered cluster"

    new = World(rng.randrange(1 << 30), 0, old.timing)
    new.now, new.numbers = old.now, old.numbers
    _inherit(new, old, after, state)
    for name, former in old.nodes.items():
        if former is survivor:
            node = new.nodes[name] = Node(new, name)
            node.disk, node.life = disk, survivor.life
            node.start()
        else:  # an empty host, which may join under the old name
            node = new.add(name)
            node.kill()
            node.life, node.lost = former.life + _LIVES, "not a member since the recovery"
    return new


def _expected_state(disk: SimDisk, log: t.Recovered) -> dict[str, int] | None:
    """Return the state after the last entry of `log`, committed or not, or None if a restore file is missing."""
    state = dict(msgpack.unpackb(disk.read(log.snapshot.file))) if log.snapshot else {}
    for entry in log.entries[1:]:
        if log.snapshot and entry.index <= log.snapshot.index:
            continue
        if entry.command[0] == t.REGULAR:
            key, value, expected, _ = msgpack.unpackb(entry.command[1:])
            if expected in (None, state.get(key, 0)):
                state[key] = value
        elif entry.command[0] == t.RESTORE:
            file = msgpack.unpackb(entry.command[1:])[0]
            if not disk.exists(file):
                return None
            state = dict(msgpack.unpackb(disk.read(file)))
    return state


def _recover_with_faults(disk: SimDisk, before: t.Recovered, survivor: Node, rng: random.Random) -> t.Recovered:
    """Repeat the recovery through kills, power cuts and disk errors until it succeeds, and return the resulting log."""
    while True:
        if rng.random() < 0.8:
            setattr(disk, rng.choice(["crash_after", "crash_after", "error_after"]), rng.randint(0, 12))
        try:
            recovery.make_only_voter(disk, SEGMENT, f"{survivor.id}:1", f"{survivor.id}/{survivor.life}")
            done = True
        except (PowerLoss, OSError):
            done = False
        disk.crash_after = disk.error_after = None
        if done or rng.random() < 0.7:
            disk.power_loss()
        after = replay.read(disk)
        if after.entries[: len(before.entries)] != before.entries:
            raise Violation(f"the recovery of {survivor.id} loses entries of its log")
        last = after.entries[-1]
        if last == before.entries[-1]:
            whole = not done and (after.term, after.removed) == (before.term, before.removed)
        else:
            members = t.Configuration.unpack(last.command[1:]).members
            alone = [(member.node_id, member.role) for member in members] == [(survivor.id, t.Role.VOTER)]
            whole = alone and (after.term, after.commit, after.removed) == (last.term, last.index, False)
            whole = whole and after.leader_commit <= last.index
        if not whole:
            raise Violation(f"the recovery of {survivor.id} is half done")
        if done:
            return after


def _inherit(new: World, old: World, log: t.Recovered, state: dict[str, int]) -> None:
    """Record as the new world's ground truth that the survivor's whole log is committed, and leads to `state`."""
    facts, checks, first = new.facts, new.checks, log.entries[0].index
    facts.chosen = {index: term for index, term in old.facts.chosen.items() if index <= first}
    facts.configurations = {index: found for index, found in old.facts.configurations.items() if index <= first}
    for entry in log.entries[1:]:
        facts.commit(entry)
        checks.committed[entry.index], checks.committed_in[entry.index] = (entry.term, entry.command), log.term
    for key in KEYS:
        checks.answer(checks.invoke(WRITE, key, state.get(key, 0)), True)


class Border:
    """The network between the servers of an old world and those of the world that was recovered from it.

    A message to a node ID also reaches the holder of that ID in the other world, as if both had one address.
    """

    def __init__(self, old: World, new: World, survivor: str, rng: random.Random) -> None:
        self.old, self.new, self.rng = old, new, rng
        self.open = False  # whether the two worlds can reach each other
        # The share of messages that use a connection which admission would reject by now.
        self._unchecked = rng.choice([0.0, 0.5])
        self._survivor = new.nodes[survivor]
        self._survivor_key = f"{survivor}/{self._survivor.life}"
        self._first_term = self._survivor.raft.current_term
        self._answers: list[t.Message] = []  # what the server that is handling a message has sent
        self._closed = False
        old.on_send = new.on_send = self._sent
        self._keep_time()
        self._dial()

    def unfenced(self) -> list[str]:
        """Return the running servers of the old world that know the survivor, and are not fenced yet."""
        survivor = self._survivor
        return [
            node.id
            for node in self.old.nodes.values()
            if node.up and survivor.up and not node.raft.removed and not survivor.raft.removed
            if (known := node.raft.history.latest.member(survivor.id)) and known.key == self._key(survivor)
        ]

    def close(self) -> None:
        """Stop the old world."""
        self._closed, self.open = True, False

    def _keep_time(self) -> None:
        if not self._closed:
            self.old.run(self.new.now)
            self.new.at(self.new.now + 0.002, self._keep_time)

    def _dial(self) -> None:
        """Let each old member connect to the addresses of the members that it knows."""
        for node in self.old.nodes.values() if self.open else ():
            for member in node.raft.history.latest.members if node.up and not node.raft.removed else ():
                if member.node_id != node.id and member.node_id in self.new.nodes:
                    self._connect(node, self.new.nodes[member.node_id])
        if not self._closed:
            self.new.at(self.new.now + 0.2, self._dial)

    def _key(self, node: Node) -> str:
        key = f"{node.id}/{node.life}"
        return key if node.world is self.old or key == self._survivor_key else f"new {key}"

    def _connect(self, one: Node, other: Node) -> bool:
        """Exchange hellos as the cluster port does, and return whether both servers accept the connection."""
        old = one if one.world is self.old else other
        if not (one.up and other.up) or old.raft.current_term == 0:  # an empty server belongs to neither cluster
            return False
        refusals = {}
        for node, peer in ((one, other), (other, one)):
            own = peer.raft.history.latest.member(peer.id)
            term = admission.announced_term(peer.raft)
            refusals[node] = admission.refusal(node.raft, peer.id, self._key(peer), own.since if own else 0, term)
        for node, peer in ((one, other), (other, one)):
            if (refusal := refusals[node]) and refusal[1] and not refusals[peer]:
                self._carry(node, peer, refusal[1])
        return not any(refusals.values())

    def _sent(self, source: Node, target: str, message: t.Message) -> None:
        self._answers.append(message)
        other = (self.new if source.world is self.old else self.old).nodes.get(target)
        if not self.open or other is None or not other.up or self.rng.random() < 0.7:
            return
        terms = getattr(message, "term", 0) > 0 and other.raft.current_term > 0
        if (terms and self.rng.random() < self._unchecked) or self._connect(source, other):
            self._carry(source, other, message)

    def _carry(self, source: Node, target: Node, message: t.Message) -> None:
        life, news = target.life, source.world is self.new and getattr(message, "term", 0) >= self._first_term

        def deliver() -> None:
            if target.life == life:
                self._receive(source.id, target, message, news)

        target.later(self.rng.uniform(0.001, 0.02), deliver)

    def _receive(self, peer: str, node: Node, message: t.Message, news: bool) -> None:
        """Deliver a message from the other world. `news` says whether it tells the old world of the recovery."""
        raft, before = node.raft, _position(node)
        fences = news and not raft.removed and raft.removal_of(peer) is None
        node.witness.fenced |= fences
        self._answers.clear()
        raft.receive(peer, message)
        if fences and not (raft.removed and raft.leadership is None):
            raise Violation(f"{node.id} hears from the recovered cluster and goes on")
        moved = node.world is self.new and _position(node) != before
        if any(map(vouches, self._answers)) or moved or raft.log.last != before[0]:
            raise Violation(f"{node.id} acts on {type(message).__name__} from {peer} of another incarnation")


def _position(node: Node) -> tuple[Any, ...]:
    raft = node.raft
    return raft.log.last, raft.commit, raft.current_term, raft.leader_id, raft.election.deadline, raft.removed
