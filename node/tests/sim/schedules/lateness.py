# SPDX-License-Identifier: Apache-2.0
"""Directed schedules about timing and late arrivals: restarts, leases, installations and old snapshots."""

from __future__ import annotations

import random

from holdfast.consensus import types as t
from tests.sim.checks import Violation
from tests.sim.node import Node
from tests.sim.stage import Stage
from tests.sim.world import World, add_learner


def hasty_boots(seed: int, rng: random.Random) -> World:
    """Cut one follower off from the leader and restart the other repeatedly. No new leader may be elected."""
    stage = Stage(seed, rng, 3, lease_reads=rng.random() < 0.5)
    world, leader = stage.world, stage.leader
    near, far = (world.nodes[n] for n in stage.others(leader.id))
    term = leader.raft.current_term
    world.cut({leader.id}, {far.id})
    for _ in range(rng.randint(3, 6)):
        stage.run(rng.uniform(0.3, 0.8))
        near.kill()
        near.start()
        stage.read(leader)
    world.cuts.clear()
    stage.run(1.0)
    if leader.raft.leadership is None or leader.raft.current_term != term:
        raise Violation(
            f"disruption: {leader.id}, whom a majority heard all the time, was deposed when {near.id} restarted"
        )
    return world


def loyal_learners(seed: int, rng: random.Random) -> World:
    """Isolate a leader that has a lease and longer timeouts, together with the learners. The voters elect another."""
    stage = Stage(seed, rng, 3, lease_reads=True)
    world = stage.world
    old = world.nodes[stage.others(stage.leader.id)[0]]
    old.raft.timing = world.timing.scaled(rng.choice([1.0, 1.5, 4.0]))
    if not stage.hand_over(stage.leader, old.id):
        return world
    learners = {f"n{number}" for number in range(7, 7 + rng.randint(2, 3))}
    for name in sorted(learners):
        world.add(name)
        world.change(old, add_learner(name))
        stage.until(stage.agreed, 3)
    world.isolate({old.id, *learners})
    if stage.until(stage.leads(*stage.others(old.id))):
        stage.write(stage.leader)
        for _ in range(10):
            stage.read(old)
            stage.run(rng.uniform(0.0, 0.1))
    return world


def newborn_leaders(seed: int, rng: random.Random) -> World:
    """Kill a leader after it acknowledges a write.

    Then read from or isolate its successors and their followers at once.
    """
    stage = Stage(seed, rng, 3 if seed % 2 else 5, lease_reads=True)
    world, old = stage.world, stage.leader
    for node in world.nodes.values():
        node.flush_delay = rng.choice([0.002, 0.03])
    told, last = stage.acknowledged(), old.raft.log.last
    world.drops.append(lambda source, _d, m: source == old.id and isinstance(m, t.Append) and m.commit > last)
    stage.write(old)  # nobody else hears that it is committed
    stage.until(lambda: stage.acknowledged() > told, 1)
    old.crash()
    world.drops.clear()
    deaf = stage.others(old.id)[0]  # it does not know that others are being asked for their votes, and asks too
    world.drops.append(lambda _s, target, m: target == deaf and isinstance(m, t.PreVote | t.Vote))
    born: list[Node] = []
    parted = rng.random() < 0.5

    def begin(node: Node) -> None:
        born.append(node)
        if parted:
            world.isolate({node.id})

    world.on_leader = begin
    for count in range(1, 4):
        if not stage.until(lambda count=count: len(born) >= count, 2):
            break
        for _ in range(10):
            for node in (born[-1], *(other for other in world.nodes.values() if other.raft.leader_id == born[-1].id)):
                stage.read(node)
            stage.run(rng.uniform(0.001, 0.01))
    world.on_leader = lambda _node: None
    old.start()
    return world


def late_files(seed: int, rng: random.Random) -> World:
    """Isolate a server with a divergent log tail while it slowly writes a snapshot. Then send it a newer one, twice."""
    stage = Stage(seed, rng, 3, compact_bytes=3000, keep_bytes=0)
    world, late = stage.world, stage.leader
    if rng.random() < 0.5:
        world.slowest = 6.0
        late.run(late.raft.request_snapshot)
        world.slowest = 0.02
    world.isolate({late.id})
    for _ in range(rng.randint(0, 60)):
        stage.write(late)
    if not stage.until(stage.leads(*stage.others(late.id))):
        return world
    for _ in range(rng.randint(10, 30)):
        stage.write(stage.leader, 600)
        stage.run(0.02)
    installs = stage.hold((t.Install,), late.id, set(stage.names))
    world.cuts.clear()
    stage.run(rng.uniform(0.3, 1.0))
    world.holds.clear()
    stage.until(stage.agreed, 3)
    for _ in range(rng.randint(1, 20)):
        if (leader := world.leader()) is not None:
            stage.write(leader, 600)
        stage.run(0.02)
    world.release(installs)
    stage.run(rng.uniform(0.0, 2.0))
    return world


def last_words(seed: int, rng: random.Random) -> World:
    """Drop the leader's last message without breaking a connection, as a full send buffer does. No writes follow."""
    stage = Stage(seed, rng, 3)
    world, leader = stage.world, stage.leader
    entries = rng.random() < 0.5  # the entry itself, or only that it is committed
    world.drops.append(
        lambda source, _d, m: source == leader.id and isinstance(m, t.Append) and entries is bool(m.entries)
    )
    stage.write(leader)
    if not entries:
        stage.until(lambda: bool(leader.raft.commit == leader.raft.log.last), 1)
    stage.run(rng.uniform(0.02, 0.04))
    world.drops.clear()
    if not stage.until(stage.agreed, 3):
        raise Violation(f"liveness: nobody asks {leader.id} for what it said last, and it does not say it again")
    return world


def tired_heir(seed: int, rng: random.Random) -> World:
    """Transfer leadership to a server that responds but whose disk hangs."""
    stage = Stage(seed, rng, rng.choice([3, 5]))
    leader = stage.leader
    heir = stage.world.nodes[stage.others(leader.id)[0]]
    heir.flush_delay = rng.uniform(3.0, 8.0)
    stage.write(leader)
    stage.run(rng.uniform(0.0, 0.1))
    if (leading := leader.raft.leadership) is not None:
        leader.run(lambda: leading.begin_transfer(heir.id, leader.clock(), rng.uniform(0.3, 1.0)))
    stage.run(2.0)
    heir.flush_delay = 0.002
    stage.until(lambda: heir._batch is None, 60)  # a flush that already hangs keeps hanging
    return stage.world
