# SPDX-License-Identifier: Apache-2.0
"""Directed schedules with power cuts and corrupt files."""

from __future__ import annotations

import random

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.types import Role
from tests.sim.chaos import Chaos
from tests.sim.endurance import full, serve
from tests.sim.node import Node
from tests.sim.stage import Stage
from tests.sim.world import World, add_learner


def lonely(seed: int, rng: random.Random) -> World:
    """With one voter and a learner, cut the power repeatedly just after the voter becomes leader."""
    stage = Stage(seed, rng, 1)
    world, only = stage.world, stage.leader
    world.add("n7")
    world.change(only, add_learner("n7"))
    stage.until(stage.agreed, 3)

    def strike(_node: Node) -> None:
        for _ in range(rng.randint(1, 3)):
            stage.write(only, rng.randint(5, 100))
        if rng.random() < 0.7:
            world.at(world.now + rng.uniform(0.002, 0.01), only.crash)

    for _ in range(rng.randint(4, 10)):
        world.on_leader = strike
        only.flush_delay = rng.choice([0.002, 0.02])
        if only.up:
            only.crash()
        only.start()
        stage.until(lambda: not only.up, 1.2)
        world.on_leader = lambda _node: None
    only.flush_delay = 0.002
    if not only.up:
        only.start()
    stage.until(stage.leads(only.id), 3)
    for _ in range(3):
        stage.write(only)
    stage.run(0.3)
    return world


def rotten_snapshot(seed: int, rng: random.Random) -> World:
    """Corrupt the leader's snapshot while a lagging server needs it."""
    stage = Stage(seed, rng, 3)
    world, leader = stage.world, stage.leader
    far = stage.others(leader.id)[0]
    world.isolate({far})
    for _ in range(2):
        for _ in range(rng.randint(10, 25)):
            stage.write(leader, 600)
        stage.run(0.5)
    stage.until(lambda: leader.raft.snapshot is not None, 2)
    snapshot = leader.raft.snapshot
    if snapshot is None or leader.raft.leadership is None:
        return world
    leader.rotten.add(snapshot.file)
    leader.disk.rot(snapshot.file, rng.randrange(snapshot.size))
    world.cuts.clear()
    stage.run(rng.uniform(0.1, 2.0))
    for _ in range(12):  # further writes trigger the next snapshot
        if leader.raft.leadership is not None:
            stage.write(leader, 600)
        stage.run(0.1)
    return world


def power_cuts(seed: int, rng: random.Random) -> World:
    """With slow disks, cut the power on all servers just after a write is acknowledged."""
    stage = Stage(seed, rng, 3)
    world = stage.world
    for _ in range(rng.randint(2, 5)):
        for node in world.nodes.values():
            node.flush_delay = rng.choice([0.002, 0.02, 0.05])
        told = stage.acknowledged() + rng.randint(0, 3)
        for _ in range(20):
            leader = world.leader()
            if leader is not None:
                stage.write(leader, rng.choice([10, 700]))
            if stage.until(lambda told=told: stage.acknowledged() > told, 0.03):
                break
        for node in world.nodes.values():
            node.crash()
        for node in world.nodes.values():
            node.start()
        stage.until(lambda: world.leader() is not None, 3)
    return world


def rotten_journal(seed: int, rng: random.Random) -> World:
    """Corrupt a stopped server's write-ahead log at a random place. It must refuse to start, and is rebuilt."""
    stage = Stage(seed, rng, 3)
    chaos = Chaos(stage.world, rng, jumps=False)
    for _ in range(rng.randint(1, 30)):
        stage.write(stage.leader, rng.choice([10, 600]))
        stage.run(0.01)
    chaos.rot(stage.world.nodes[stage.others()[0]])
    stage.run(rng.uniform(0.0, 2.0))
    return stage.world


def dropped_file(seed: int, rng: random.Random) -> World:
    """Leave the only eligible leader without a restore file that the others have already applied and deleted."""
    stage = Stage(seed, rng, 3)
    world, old = stage.world, stage.leader
    late = stage.others(old.id)[0]
    rest = [world.nodes[n] for n in stage.others(late)]
    stage.drop((t.Chunk,), target=late)
    stage.drop((t.Pull,), late)
    world.slowest = 0.02
    world.restore(old)
    stage.run(rng.uniform(1.0, 2.0))
    for _ in range(3):  # the file goes with the first flush after the next snapshot
        stage.write(old)
        stage.run(0.1)
        for node in rest:
            node.run(node.raft.request_snapshot)
        stage.run(0.1)
    for node in rest:
        node.sealed, node.raft.eligible = True, False
    old.crash()
    old.start()
    stage.until(stage.leads(late), 5)
    for node in rest:
        node.sealed, node.raft.eligible = False, True
    world.drops.clear()
    return world


def full_leader(seed: int, rng: random.Random) -> World:
    """Fill the leader's disk permanently.

    It must hand over to a server that can write, which must keep the healthy members.
    """
    stage = Stage(seed, rng, rng.choice([3, 5]))
    world, small = stage.world, stage.leader
    full(small)
    for _ in range(30):
        stage.write(stage.leader, 1500)
    serve(world, rng, "the leader's disk is full")
    leader = stage.leader
    healthy = next(name for name in stage.others(leader.id) if name != small.id)
    world.change(leader, lambda old: membership.with_role(old, healthy, Role.LEARNER))
    stage.run(0.3)
    serve(world, rng, f"the disk of {small.id} is full, and {healthy} was to lose its vote")
    return world
