# SPDX-License-Identifier: Apache-2.0
"""Permanent faults: one server stays broken, and the majority must keep serving clients."""

from __future__ import annotations

import random
from collections.abc import Callable

from tests.sim.chaos import UNLIMITED, Chaos
from tests.sim.checks import Violation
from tests.sim.node import Node
from tests.sim.world import KEYS, World

_PATIENCE = 15.0  # seconds: a leader with a full disk tries to hand over every eight


def full(node: Node) -> None:
    """Fill the server's disk."""
    node.disk.capacity = node.disk.capacity - node.disk.free() + 100


def _dead(node: Node) -> None:
    node.world.on_stopped = lambda _node: None
    node.crash()


def _away(node: Node) -> None:
    node.world.isolate({node.id})


def _sealed(node: Node) -> None:
    node.sealed = True
    node.raft.eligible = False


BROKEN: tuple[Callable[[Node], None], ...] = (full, full, _dead, _away, _sealed)


def endure(world: World, chaos: Chaos, rng: random.Random) -> None:
    """Break one voter, check that clients are still served, and then repair it. Raise Violation otherwise."""
    node = rng.choice(list(world.nodes.values()))
    if not node.up or not chaos._may_lose(node):
        return
    fault = rng.choice(BROKEN)
    fault(node)
    for _ in range(2):  # also after leadership has moved
        serve(world, rng, f"{node.id} is {fault.__name__.strip('_')}")
        leader = world.leader()
        if leader is not None:
            chaos.operator.transfer(leader)
    if rng.random() < 0.3:  # long enough for autopilot to consider it dead
        world.run(world.now + 4.0)
    world.on_stopped = chaos.restart_later
    node.disk.capacity = UNLIMITED
    chaos.heal()


def serve(world: World, rng: random.Random, why: str) -> None:
    """Let time pass until a write and a read are answered. Raises Violation when that takes too long."""
    checks, end = world.checks, world.now + _PATIENCE
    written, read = len(checks.acked), checks.reads
    while len(checks.acked) == written or checks.reads == read:
        if world.now > end:
            raise Violation(f"liveness: no client is served for {_PATIENCE:.0f} s while {why}")
        leader = world.leader()
        if leader is not None:
            world.write(leader, rng.choice(KEYS))
            world.read(leader, rng.choice(KEYS))
        world.run(world.now + 0.1)
