# SPDX-License-Identifier: Apache-2.0
"""Building blocks for directed schedules: waiting for conditions, choosing the leader, and dropping or delaying
messages.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import replace

from holdfast.consensus import types as t
from tests.sim.checks import Violation
from tests.sim.node import Node
from tests.sim.world import KEYS, TIMING, World


class Stage:
    """A small world with a first leader and a few writes that everybody has."""

    def __init__(self, seed: int, rng: random.Random, servers: int, **timing: object) -> None:
        self.rng = rng
        self.world = World(seed, servers, replace(TIMING, **timing))
        for node in self.world.nodes.values():
            node.rate = rng.uniform(0.98, 1.02)
            node.offset = rng.uniform(0, 1000)
        self.names = list(self.world.nodes)
        self.until(self._ready, 10)
        for _ in range(rng.randint(1, 5)):
            self.write(self.leader)
        self.until(self.agreed, 3)

    @property
    def leader(self) -> Node:
        """Return the current leader, which must exist."""
        found = self.world.leader()
        if found is None:
            raise Violation("liveness: nobody leads")
        return found

    def _ready(self) -> bool:
        leader = self.world.leader()
        return leader is not None and leader.raft.leadership.ready

    def agreed(self) -> bool:
        """Return whether every running server has applied all entries."""
        return self._ready() and all(
            n.raft.applied == self.leader.raft.log.last for n in self.world.nodes.values() if n.up
        )

    def run(self, seconds: float) -> None:
        """Let time pass."""
        self.world.run(self.world.now + seconds)

    def until(self, condition: Callable[[], bool], limit: float = 4.0) -> bool:
        """Run until `condition()` holds, for at most `limit` seconds. Return whether it became true."""
        end = self.world.now + limit
        while not condition():
            if self.world.now >= end:
                return False
            self.run(0.003)
        return True

    def leads(self, *names: str) -> Callable[[], bool]:
        """Return a predicate that tests whether one of these servers leads."""
        nodes = [self.world.nodes[n] for n in names]
        return lambda: any(n.up and n.raft.leadership is not None for n in nodes)

    def write(self, node: Node, size: int = 10) -> None:
        """Write to a random key on this server."""
        self.world.write(node, self.rng.choice(KEYS), size)

    def read(self, node: Node) -> None:
        """Read a random key from this server."""
        if node.up:
            self.world.read(node, self.rng.choice(KEYS))

    def acknowledged(self) -> int:
        """Return the number of acknowledged writes."""
        return len(self.world.checks.acked)

    def others(self, *names: str) -> list[str]:
        """Return the other servers in random order."""
        rest = [n for n in self.names if n not in names]
        self.rng.shuffle(rest)
        return rest

    def drop(self, kinds: tuple[type, ...], source: str = "", target: str = "") -> None:
        """Drop messages of these types from now on, optionally only from `source` or to `target`."""
        self.world.drops.append(lambda s, d, m: isinstance(m, kinds) and source in ("", s) and target in ("", d))

    def hold(self, kinds: tuple[type, ...], target: str, sources: set[str]) -> list[tuple[str, str, bytes]]:
        """Hold back messages of these types to `target` until `World.release` delivers them."""
        kept: list[tuple[str, str, bytes]] = []
        self.world.holds.append((lambda s, d, m: isinstance(m, kinds) and d == target and s in sources, kept))
        return kept

    def hand_over(self, source: Node, target: str) -> bool:
        """Transfer leadership to `target`."""

        def ask() -> None:
            if source.raft.leadership is not None and source.raft.leadership.transfer_target is None:
                source.raft.leadership.begin_transfer(target, source.clock(), 2.0)

        def moved() -> bool:
            if source.raft.leadership is not None:
                source.run(ask)
            return self.leads(target)()

        return self.until(moved, 5)


ANSWERS = (t.Ack, t.HeartbeatAck)
