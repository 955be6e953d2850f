# SPDX-License-Identifier: Apache-2.0
"""Directed schedules in which servers are removed, wiped and re-added, and configuration entries are truncated."""

from __future__ import annotations

import random

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.types import Configuration, Role
from tests.sim.checks import Violation
from tests.sim.node import Node
from tests.sim.operator import Operator
from tests.sim.pilot import DEAD, Pilot
from tests.sim.stage import Stage
from tests.sim.world import World, add_learner


def second_life(seed: int, rng: random.Random) -> World:
    """Wipe a server and rejoin it under the same ID, unknown to the leader, while its old responses are still in
    flight.
    """
    stage = Stage(seed, rng, 3, compact_bytes=rng.choice([6000, 100_000, 100_000]))  # a snapshot heals much
    world, leader = stage.world, stage.leader
    lost = world.nodes[stage.others(leader.id)[0]]
    late = stage.hold((t.Ack,), leader.id, {lost.id})
    for _ in range(rng.randint(2, 10)):
        stage.write(leader, rng.choice([10, 1500]))
    stage.run(rng.uniform(0.05, 0.3))
    world.holds.clear()
    world.stragglers = rng.choice([0.0, 0.05])
    operator = Operator(world, rng)
    if (
        rng.random() < 0.5
    ):  # what the lost server had acknowledged is on the leader alone, and that is cut off as soon as it is asked
        other = world.nodes[next(n for n in stage.names if n not in (leader.id, lost.id))]
        world.isolate({other.id})
        told = stage.acknowledged()
        stage.write(leader)
        world.release(late)
        late.clear()
        stage.until(lambda: stage.acknowledged() > told, 1)
        operator.rejoin(lost)
        world.isolate({leader.id})
        world.join_up({lost.id, other.id})
        stage.run(rng.uniform(0.5, 3.0))
        world.cuts.clear()
    else:
        operator.rejoin(lost, remove_first=rng.random() < 0.2)
    joined = lambda: lost.up and lost.life > 1  # noqa: E731
    if not stage.until(joined, 5):
        return world
    world.release(late)
    for _ in range(rng.randint(1, 5)):
        if (found := world.leader()) is not None:
            stage.write(found, rng.choice([10, 1500]))
        stage.run(rng.uniform(0.05, 0.3))
    world.stragglers = 0.0
    stage.until(lambda: operator.done == 1, 10)
    if operator.done != 1:
        raise Violation(f"liveness: {lost.id} was wiped and has not become a voter again")
    return world


def cut_configuration(seed: int, rng: random.Random) -> World:
    """Truncate a removal from its leader's log.

    Re-elected, it removes another server and is cut off from three of five.
    """
    stage = Stage(seed, rng, 5)
    world, old = stage.world, stage.leader
    friend, one, two, three = stage.others(old.id)
    world.isolate({old.id})
    world.change(old, lambda c: membership.remove(c, three))
    stage.run(rng.uniform(0.01, 0.2))
    if not stage.until(stage.leads(friend, one, two, three)):
        return world
    world.cuts.clear()
    if (
        not stage.until(stage.agreed, 3)
        or not stage.hand_over(stage.leader, old.id)
        or not stage.until(stage.agreed, 3)
    ):
        return world
    world.change(old, lambda c: membership.remove(c, two))
    world.isolate({old.id, friend})
    for _ in range(rng.randint(1, 3)):
        stage.write(old)
    stage.until(stage.leads(one, two, three), 4)
    stage.run(rng.uniform(0.1, 0.5))
    return world


def old_word(seed: int, rng: random.Random) -> World:
    """Remove, wipe and re-add a server. A peer that missed the addition then sends it a removal notice."""
    stage = Stage(seed, rng, rng.choice([4, 5]))
    world, leader = stage.world, stage.leader
    target, behind = (world.nodes[n] for n in stage.others(leader.id)[:2])
    world.change(leader, lambda c: membership.remove(c, target.id))
    stage.until(lambda: behind.raft.history.at(behind.raft.commit)[1].member(target.id) is None, 2)
    world.isolate({behind.id})
    target.kill()
    target.wipe()

    def join(ok: bool) -> None:
        if ok:
            leader.raft.leadership.restart(target.id, leader.clock())  # as Replica.add does
            target.lost = ""
            target.start()

    world.change(leader, add_learner(target.id), join)
    if not stage.until(lambda: target.up, 2):
        return world
    stage.run(rng.uniform(0.0, 0.3))
    world.join_up({behind.id, target.id})
    for _ in range(rng.randint(1, 3)):
        behind.connected(target.id)  # they have connected
        stage.run(rng.uniform(0.0, 0.2))
    world.cuts.clear()
    return world


def half_heard(seed: int, rng: random.Random) -> World:
    """Run `old_word`, but the re-added server has only the start of the log when it restarts and gets the notice."""
    stage = Stage(seed, rng, rng.choice([4, 5]))
    world, leader = stage.world, stage.leader
    target, behind = (world.nodes[n] for n in stage.others(leader.id)[:2])
    for _ in range(8):
        stage.write(leader, 600)
    world.change(leader, lambda c: membership.remove(c, target.id))
    if not stage.until(lambda: behind.raft.history.at(behind.raft.commit)[1].member(target.id) is None, 2):
        return world
    removal = behind.raft.history.latest_index
    world.isolate({behind.id})
    target.kill()
    target.wipe()
    world.change(leader, add_learner(target.id), lambda ok: _begin_again(leader, target) if ok else None)
    world.drops.append(
        lambda _s, d, m: d == target.id and isinstance(m, t.Append) and any(e.index >= removal for e in m.entries)
    )
    stage.until(lambda: target.up and target.raft.log.last > 3, 2)
    stage.run(rng.uniform(0.0, 0.3))
    world.isolate({target.id, behind.id})
    target.kill()
    target.start()
    stage.run(rng.uniform(0.5, 1.5))  # longer than a leader would be silent
    behind.connected(target.id)
    stage.run(rng.uniform(0.0, 0.5))
    world.drops.clear()
    world.cuts.clear()
    return world


def _begin_again(leader: Node, target: Node) -> None:
    if leader.raft.leadership is not None:
        leader.raft.leadership.restart(target.id, leader.clock())  # as Replica.add does
        target.lost = ""
        target.start()


def _demoted(old: Configuration, node_id: str) -> Configuration:
    return membership.with_role(old, node_id, Role.LEARNER)


def resigning(seed: int, rng: random.Random) -> World:
    """Isolate the leader when only the server being removed has that change.

    That server may lead, commit it, and must resign.
    """
    stage = Stage(seed, rng, rng.choice([4, 5]))
    world, old = stage.world, stage.leader
    target = stage.others(old.id)[0]
    change = rng.choice([membership.remove, _demoted])
    for other in stage.others(old.id, target):
        stage.drop((t.Append,), old.id, other)
    world.change(old, lambda latest: change(latest, target))
    heir = world.nodes[target]
    if not stage.until(lambda: bool(heir.raft.history.latest_index > heir.raft.commit), 1):
        return world
    stage.run(0.01)
    world.isolate({old.id})
    world.drops.clear()
    stage.until(stage.leads(target), 5)
    stage.run(rng.uniform(1.5, 4.0))
    return world


def tended(seed: int, rng: random.Random) -> World:
    """Run autopilot's cleanup with a minority of voters long dead, or with a majority dead before the leader
    notices.
    """
    hasty = rng.random() < 0.4
    stage = Stage(seed, rng, rng.choice([4, 5] if hasty else [3, 4, 5]))
    world = stage.world
    Pilot(world, Operator(world, rng), 0.5 if hasty else DEAD)
    stage.run(0.5)
    for name in stage.others(stage.leader.id)[: (len(stage.names) + 1) // 2 if hasty else (len(stage.names) - 1) // 2]:
        stage.run(0.0 if hasty else rng.uniform(0.0, 1.0))
        world.nodes[name].crash()
    stage.run(rng.uniform(2.0, 6.0))
    return world


def parted_change(seed: int, rng: random.Random) -> World:
    """Partition a leader, with some servers and clients, just after it starts a configuration change."""
    stage = Stage(seed, rng, rng.choice([2, 3, 4]))
    world, leader = stage.world, stage.leader
    guests = ["n7", "n8"]
    for name in guests:
        world.add(name)
        world.change(leader, add_learner(name))
        stage.until(stage.agreed, 3)
    target = rng.choice(stage.others(leader.id))
    change = rng.choice(
        [
            lambda old: membership.with_role(old, "n7", Role.VOTER),
            lambda old: membership.with_role(old, target, Role.LEARNER),
            lambda old: membership.remove(old, target),
        ]
    )
    everybody = [*stage.others(leader.id), *guests]
    if rng.random() < 0.3:
        for name in stage.others(leader.id):
            disk = world.nodes[name].disk
            disk.capacity -= disk.free()
    if rng.random() < 0.3:
        world.nodes[target].raft.eligible = False
        stage.run(0.1)
        Operator(world, rng).transfer(leader)
    wait = rng.choice([0.0, 0.0, 0.4])  # then the leader knows that it is alone before it begins
    world.at(world.now + wait, lambda: world.change(leader, change))
    world.at(world.now, lambda: world.isolate({leader.id, *rng.sample(everybody, rng.randint(1, len(everybody) - 1))}))
    if rng.random() < 0.5:
        world.restore(leader)
    for _ in range(rng.randint(4, 12)):
        stage.read(leader)
        stage.write(leader, rng.choice([10, 1500]))
        stage.run(rng.uniform(0.01, 0.2))
    stage.run(rng.choice([0.0, 1.2]))  # longer than a leader may go on without its voters
    return world
