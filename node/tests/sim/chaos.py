# SPDX-License-Identifier: Apache-2.0
"""Random client requests and faults for the simulator."""

from __future__ import annotations

import random

from holdfast.consensus.raft import membership
from holdfast.consensus.types import FORMAT, Role
from holdfast.consensus.wal import replay, writer
from tests.sim.checks import Violation
from tests.sim.node import NEWER, Node
from tests.sim.operator import Operator
from tests.sim.world import KEYS, World, add_learner

UNLIMITED = 1 << 40
_NOT_REPEATED = (
    writer.HEAD,
    writer.ENTRY,
    writer.CUT,
    writer.RESET,
)  # the next segment's header repeats what the other record types hold


class Chaos:
    """A source of random events. `jumps` allows clock jumps, which must not be combined with lease reads."""

    def __init__(self, world: World, rng: random.Random, jumps: bool) -> None:
        self.world = world
        self.rng = rng
        self.jumps = jumps
        self.operator = Operator(world, rng)
        self.spares = [f"n{i}" for i in range(7, 12)]
        self.flapping = rng.random() < 0.2
        self.trouble = rng.choice([0.02, 0.05, 0.10])  # faults per event; a cluster that is always down proves little
        self.upgrades = rng.random() < 0.3
        world.on_stopped = self.restart_later

    def event(self) -> None:
        """Trigger one random event."""
        rng = self.rng
        for _ in range(rng.randint(0, 6)):
            self.client()
        if rng.random() < self.trouble:
            self.fault()
        if rng.random() < self.trouble * 0.15:
            self.disk_fault()
        if rng.random() < 0.3:
            self.read_everywhere()
        if rng.random() < (0.3 if self.flapping else 0.02):
            self.strike_leader()
        if rng.random() < 0.04:
            self.membership()
        if self.upgrades and rng.random() < 0.02:
            self.operator.upgrade(rng.choice(list(self.world.nodes.values())), self.restart_later)
        if self.upgrades and rng.random() < 0.1:
            for node in list(self.world.nodes.values()):
                if node.up and node.raft.leadership is not None:
                    self.world.note(node)

    def client(self) -> None:
        """Send one client request to one server."""
        world, rng = self.world, self.rng
        node = world.leader() if rng.random() < 0.8 else rng.choice(list(world.nodes.values()))
        if node is None or not node.up:
            return
        key = rng.choice(KEYS)
        if rng.random() < 0.25:
            world.read(node, key)
        else:
            check = rng.choice([None, None, node.machine.state.get(key, 0)])
            world.write(node, key, rng.choice([10, 10, 200, 1500]), check)

    def read_everywhere(self) -> None:
        """Read from every server. A deposed leader and its followers must not respond."""
        for node in list(self.world.nodes.values()):
            if node.up and not node.paused:
                self.world.read(node, self.rng.choice(KEYS))

    def strike_leader(self) -> None:
        """Isolate or kill the leader in the middle of a write and a configuration change."""
        world, rng = self.world, self.rng
        leader = world.leader()
        if leader is None:
            return
        others = [n for n in world.nodes if n != leader.id]
        if rng.random() < 0.5:
            kept = set(rng.sample(others, rng.randint(0, 1))) if others else set()
            cut = {(leader.id, o) for o in others if o not in kept} | {(o, leader.id) for o in others if o not in kept}
            world.cuts |= cut
            world.at(world.now + rng.uniform(0.3, 2.5), lambda: world.cuts.difference_update(cut))
            for _ in range(rng.randint(1, 4)):
                world.write(leader, rng.choice(KEYS), 20)
            self.membership()
        else:
            world.write(leader, rng.choice(KEYS), 20)
            world.at(world.now + rng.uniform(0.0, 0.006), rng.choice([leader.crash, leader.kill]))
            self.restart_later(leader, 1.5)

    def fault(self) -> None:
        """Inject one random fault."""
        world, rng = self.world, self.rng
        node = rng.choice(list(world.nodes.values()))
        kind = rng.random()
        if kind < 0.30:
            if node.up:
                node.disk.crash_after = rng.randint(0, 12)
                if rng.random() < 0.5:
                    rng.choice([node.crash, node.crash, node.kill])()
            self.restart_later(node)
        elif kind < 0.55:
            self._cut()
        elif kind < 0.65:
            node.paused = True
            if rng.random() < 0.3:
                world.at(world.now + 0.05, node.sleep_through)
            world.at(world.now + rng.uniform(0.1, 1.5), node.resume)
        elif kind < 0.72:
            if self.jumps:
                node.offset += rng.uniform(0, 0.6)
        elif kind < 0.80:
            node.sealed = not node.sealed
            if node.up:
                node.raft.eligible = not node.sealed
        elif kind < 0.87:
            self.reconnect(node)
        elif kind < 0.92:
            for other in list(world.nodes.values()):
                rng.choice([other.crash, other.kill])()
                self.restart_later(other, 1.0)
        elif kind < 0.96:
            leader = world.leader()
            if leader is not None:
                world.restore(leader)
        elif node.up:
            node.run(node.raft.request_snapshot)

    def disk_fault(self) -> None:
        """Make one server's disk fail, fill up or become corrupt, or wipe the server."""
        rng = self.rng
        node = rng.choice(list(self.world.nodes.values()))
        kind = rng.random()
        if kind < 0.4:
            node.disk.error_after = rng.randint(0, 8)
            self.restart_later(node)
        elif kind < 0.6:
            node.disk.copies = kind < 0.5
            node.disk.capacity = node.disk.capacity - node.disk.free() + rng.randint(0, 300_000)
            self.world.at(self.world.now + rng.uniform(0.5, 4.0), lambda: setattr(node.disk, "capacity", UNLIMITED))
        elif kind < 0.8:
            self.rot(node)
        else:
            self.lose(node)

    def _may_lose(self, node: Node) -> bool:
        """Return whether this server may lose its data: only a minority of voters, and no other server, may be
        rebuilding.

        No data is lost while a configuration change is pending, even in a log tail that will be truncated. The old and
        new quorums need different servers, and a newer entry held only by a learner can block every election (seed
        17906).
        """
        nodes = [n.raft for n in self.world.nodes.values()]
        index, latest = max(nodes, key=lambda raft: raft.commit).history.at(max(raft.commit for raft in nodes))
        settled = all(raft.history.latest_index <= index for raft in nodes)
        return not self.operator.busy and settled and latest.member(node.id) is not None and len(latest.voters) >= 3

    def rot(self, node: Node) -> None:
        """Corrupt a byte in a stopped server's write-ahead log, or truncate or delete its last segment.

        The server must refuse to start, and is then rebuilt.
        """
        if not self._may_lose(node):
            return
        node.crash()
        disk, rng = node.disk, self.rng
        # This settles the tail: what is read below is what the next start reads.
        log, _ = replay.recover(disk, 1 << 16, NEWER)
        # No start reads the segments that an interrupted repair has already replaced.
        names = [n for n in disk.list() if n.startswith("wal-") and n not in log.superseded]
        kind = rng.random()
        repeated = False  # whether the next segment's header repeats the damaged record
        if kind < 0.6:
            name = rng.choice(names)
            node.rotten.add(name)
            records = [(what, end) for _, what, _, end in replay._records(int(name[4:-4]), disk.read(name))]
            place = rng.randrange(records[-1][1])
            repeated = name != names[-1] and place >= max(end for what, end in records if what in _NOT_REPEATED)
            disk.rot(name, place)
        elif kind < 0.8:
            name = names[-1]
            node.rotten.add(name)
            disk.cut(name, rng.randrange(disk.size(name)))
        else:
            name = names[-1]
            node.rotten.add(name)
            disk.remove(name)
            disk.sync_dir()
        node.start()
        if not node.lost and not repeated:
            raise Violation(f"{node.id} starts on a damaged journal")
        self.operator.rejoin(node)

    def lose(self, node: Node) -> None:
        """Wipe a server without warning and let it join again."""
        if self._may_lose(node):
            self.operator.rejoin(node)

    def restart_later(self, node: Node, limit: float = 2.0) -> None:
        """Schedule a restart of the server, with or without a power cycle."""
        self.world.at(self.world.now + self.rng.uniform(0.05, limit), lambda: self._restart(node))

    def _restart(self, node: Node) -> None:
        if node.disk.crash_after is not None:
            node.crash()
        if not node.up and not node.lost:
            if self.rng.random() < 0.3:
                node.disk.power_loss()
            node.start()

    def reconnect(self, node: Node) -> None:
        """Break and re-establish all connections of a server."""
        for peer, other in list(self.world.nodes.items()):
            if peer != node.id and node.up and other.up:
                node.run(lambda peer=peer: node.raft.disconnected(peer))
                node.connected(peer)

    def _cut(self) -> None:
        world, rng = self.world, self.rng
        names = list(world.nodes)
        rng.shuffle(names)
        side = set(names[: rng.randint(1, max(1, len(names) // 2))])
        pairs = [(a, b) for a in names for b in names if (a in side) != (b in side)]
        one_way = rng.random() < 0.4
        new = {p for p in pairs if not one_way or (p[0] in side)}
        world.cuts |= new
        world.at(world.now + rng.uniform(0.1, 3.0), lambda: world.cuts.difference_update(new))

    def membership(self) -> None:
        """Change the configuration or transfer leadership, as an operator would."""
        world, rng = self.world, self.rng
        leader = world.leader()
        if leader is None:
            return
        latest = leader.raft.history.latest
        others = [m for m in latest.members if m.node_id != leader.id]
        kind = rng.random()
        if kind < 0.3 and self.spares and len(latest.members) < 6:
            node_id = self.spares.pop()
            node = world.add(node_id)
            if self.upgrades and rng.random() < 0.5:
                node.kill()
                node.newer = True
                node.start()
            world.change(leader, add_learner(node_id, reads=NEWER if node.newer else FORMAT))
        elif kind < 0.6:
            # Autopilot waits until they have everything; here they need only know that they are members.
            progress = leader.raft.leadership.progress
            learners = [m for m in others if m.role is Role.LEARNER and progress[m.node_id].match > 1]
            if learners:
                target = rng.choice(learners).node_id
                world.change(leader, lambda old: membership.with_role(old, target, Role.VOTER))
        elif kind < 0.7 and len(latest.voters) > 3:
            target = rng.choice(latest.members).node_id  # the leader itself, too
            self.operator.remove(target)
        elif kind < 0.8 and others:
            target = rng.choice(others).node_id
            if len(latest.voters) > 3:
                world.change(leader, lambda old: membership.with_role(old, target, Role.LEARNER))
        elif others:
            self.operator.transfer(leader)

    def heal(self) -> None:
        """Stop all faults, start the servers that are down, and rebuild the damaged ones."""
        world = self.world
        world.cuts.clear()
        world.drops.clear()
        world.holds.clear()
        world.loss = world.stragglers = world.echoes = 0.0
        world.delay = (0.0005, 0.004)
        for node in world.nodes.values():
            node.flush_delay = 0.002
            node.sealed = False
            node.disk.crash_after = node.disk.error_after = None
            node.disk.capacity = UNLIMITED
            if node.paused:
                node.resume()
            if not node.up and not node.lost:
                node.start()
            if node.up:
                node.raft.eligible = True
        for node in world.nodes.values():
            self.reconnect(node)
