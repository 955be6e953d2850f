# SPDX-License-Identifier: Apache-2.0
"""Directed schedules in which leaders are partitioned, deposed, re-elected or paused."""

from __future__ import annotations

import random

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.types import Role
from tests.sim.checks import Violation
from tests.sim.stage import ANSWERS, Stage
from tests.sim.world import World


def figure_8(seed: int, rng: random.Random) -> World:
    """Replay Raft §5.4.2: an old-term entry reaches a majority, its leader dies, and a server with a newer last term
    wins.
    """
    stage = Stage(seed, rng, 3)
    world, old = stage.world, stage.leader
    middle, rival = stage.others(old.id)
    world.isolate({old.id})
    stage.write(old, rng.randint(2500, 4000))  # larger than a batch: it travels alone
    world.on_leader = lambda node: world.cut({node.id}, {middle, old.id}) if node.id == rival else None
    world.nodes[middle].raft.eligible = False
    if not stage.until(stage.leads(rival)):  # ... and its no-op stays with it
        return world
    world.on_leader = lambda _node: None
    stage.run(rng.uniform(0.01, 0.1))
    if rng.random() < 0.5:
        world.nodes[rival].crash()
    world.isolate({rival})
    world.join_up({old.id, middle})
    if not stage.until(lambda: old.raft.leadership is not None and old.raft.leadership.term > 2, 6):
        return world
    term = old.raft.current_term
    # Of the new term nothing gets through.
    world.drops.append(
        lambda source, _target, m: (
            source == old.id and isinstance(m, t.Append) and any(e.term == term for e in m.entries)
        )
    )
    stage.run(rng.uniform(0.02, 0.5))
    old.crash()
    world.join_up({rival, middle})
    if not world.nodes[rival].up:
        world.nodes[rival].start()
    stage.until(stage.leads(rival, middle))
    stage.run(rng.uniform(0.1, 0.5))
    return world


def re_elected(seed: int, rng: random.Random) -> World:
    """Depose a leader, overwrite its tail, and re-elect it while responses from its first term are still in flight."""
    stage = Stage(seed, rng, 5)
    world, first = stage.world, stage.leader
    friend, second, third, fourth = stage.others(first.id)
    stage.run(rng.uniform(0.5, 3.0))
    late = stage.hold(ANSWERS, first.id, {friend, second, third, fourth})
    stage.run(rng.uniform(0.1, 0.3))
    world.cut({first.id}, {second, third, fourth})
    world.cut({friend}, {second, third, fourth})
    for _ in range(rng.randint(8, 15)):
        stage.write(first, rng.randint(10, 300))
    stage.run(rng.uniform(0.05, 0.5))
    world.holds.clear()
    world.isolate({friend})
    for name in (third, fourth):
        world.nodes[name].raft.eligible = False
    if not stage.until(stage.leads(second)):
        return world
    for _ in range(rng.randint(0, 2)):
        stage.write(world.nodes[second])
    world.join_up({first.id, second, third, fourth})
    leader = world.nodes[second]
    if not stage.until(lambda: first.raft.log.last == leader.raft.log.last and first.raft.leader_id == second, 3):
        return world
    stage.run(0.1)
    if not stage.hand_over(leader, first.id):
        return world
    if rng.random() < 0.5:  # only one real copy; the late answers would make it a majority
        world.isolate({first.id, third})
        for _ in range(rng.randint(1, 4)):
            stage.write(first)
        world.release(late)
        stage.run(rng.uniform(0.05, 0.3))
        first.crash()
    else:  # no server has heard this leader since the election; late responses would confirm its reads
        stage.until(lambda: first.raft.leadership is None or first.raft.leadership.ready, 1)
        world.isolate({first.id})
        for name in (third, fourth):
            world.nodes[name].raft.eligible = True
        for _ in range(20):  # replay the responses, which must not count as new
            world.release(late)
            if stage.until(stage.leads(second, third, fourth), 0.2):
                break
        if stage.leads(second, third, fourth)():
            rival = world.leader()
            told = stage.acknowledged()
            if rival is not None:
                stage.write(rival)
            stage.until(lambda: stage.acknowledged() > told, 1)
            stage.read(first)
            world.release(late)
            stage.run(0.05)
    world.isolate({first.id})
    world.join_up({friend, second, fourth})
    for name in (third, fourth):
        world.nodes[name].raft.eligible = True
    stage.until(stage.leads(friend, second, fourth))
    stage.run(rng.uniform(0.1, 0.5))
    if not first.up:
        first.start()
    return world


def sleeping_leader(seed: int, rng: random.Random) -> World:
    """Pause a leader during its successor's election. On resuming, it receives old responses and read requests."""
    stage = Stage(seed, rng, 3, lease_reads=rng.random() < 0.4)
    world, old = stage.world, stage.leader
    others = stage.others(old.id)
    late = stage.hold(ANSWERS, old.id, set(others))
    stage.run(rng.uniform(0.04, 0.12))
    old.paused = True
    world.holds.clear()
    if not stage.until(stage.leads(*others)):
        return world
    new = next(world.nodes[n] for n in others if world.nodes[n].raft.leadership is not None)
    told = stage.acknowledged()
    stage.write(new)
    stage.until(lambda: stage.acknowledged() > told, 1)
    old.sleep_through()
    world.isolate({old.id})
    if rng.random() < 0.5:
        old.resume()
        world.release(late)
    else:
        world.release(late)
        old.resume()
    for _ in range(rng.randint(1, 4)):
        stage.read(old)
        stage.run(rng.uniform(0.0, 0.06))
    return world


def restoring_leader(seed: int, rng: random.Random) -> World:
    """Kill a leader after it acknowledges a restore and a later write.

    Read from the successor before it loads the file.
    """
    stage = Stage(seed, rng, 3)
    world, old = stage.world, stage.leader
    heir, other = stage.others(old.id)
    world.nodes[other].raft.eligible = False
    told = stage.acknowledged()

    def together() -> None:
        # The write travels with the restore, and the successor never learns that they are committed.
        for _ in range(rng.randint(1, 3)):
            stage.write(old)
        world.drops.append(
            lambda source, target, m: (
                (source, target) == (old.id, heir) and isinstance(m, t.Append) and m.commit >= old.raft.log.last
            )
        )

    world.restore(old, together)
    world.slowest = 0.03
    stage.until(lambda: stage.acknowledged() > told, 4)
    old.crash()
    world.slowest = 0.4
    stage.until(stage.leads(heir))
    for _ in range(30):
        stage.read(world.nodes[heir])
        stage.run(rng.uniform(0.002, 0.03))
    world.slowest = 0.3
    old.start()
    return world


def leases(seed: int, rng: random.Random) -> World:
    """Hide later terms from a leader that serves lease reads, while another server campaigns or is asked to take
    over.
    """
    stage = Stage(seed, rng, 3, lease_reads=True)
    world, old = stage.world, stage.leader
    _near, far = stage.others(old.id)
    term = old.raft.current_term
    world.drops.append(lambda _source, target, m: target == old.id and getattr(m, "term", 0) > term)
    if rng.random() < 0.6:
        world.cut({old.id}, {far}, back=False)  # `far` hears nothing and will campaign; `near` hears everything
        world.nodes[far].rate *= rng.uniform(1.0, 1.05)
    else:
        old.run(lambda: old.raft.leadership and old.raft.leadership.begin_transfer(far, old.clock(), 2.0))
    rival = world.nodes[far]
    told = stage.acknowledged()
    wrote = False
    for _ in range(rng.randint(150, 300)):
        if rival.raft.leadership is not None and not wrote:
            stage.write(rival)
            wrote = True
        if stage.acknowledged() > told or rng.random() < 0.05:
            stage.read(old)
        stage.run(0.005)
    return world


def disruption(seed: int, rng: random.Random) -> World:
    """Cut a server off from a healthy leader. It must not depose the leader, either then or after reconnecting."""
    stage = Stage(seed, rng, 3)
    world, leader = stage.world, stage.leader
    _near, far = stage.others(leader.id)
    term = leader.raft.current_term
    kind = rng.choice(["deaf", "away", "asleep"])
    if kind == "deaf":
        world.cut({leader.id}, {far}, back=False)
    elif kind == "away":
        world.isolate({far})
    else:
        world.nodes[far].paused = True
    for _ in range(rng.randint(4, 8)):
        stage.run(rng.uniform(0.2, 0.4))
        if kind == "deaf" and rng.random() < 0.5:
            stage.write(leader)
    world.cuts.clear()
    world.nodes[far].sleep_through()
    world.nodes[far].resume()
    stage.run(1.5)
    if leader.raft.leadership is None or leader.raft.current_term != term:
        raise Violation(f"disruption: {leader.id}, whom a majority heard all the time, was deposed by {far} ({kind})")
    return world


def overwritten(seed: int, rng: random.Random) -> World:
    """Give a leader a divergent tail after more than a batch of shared entries. It returns two leaders later."""
    stage = Stage(seed, rng, 3)
    world, old = stage.world, stage.leader
    second, third = stage.others(old.id)
    stage.drop((t.Ack,), target=old.id)  # it never hears what is committed, and so is asked to go back that far
    for _ in range(rng.randint(2, 4)):
        stage.write(old, rng.randint(1200, 1900))
    both = [world.nodes[n].raft.log for n in (second, third)]
    stage.until(lambda: all(log.last == old.raft.log.last for log in both), 0.5)
    world.isolate({old.id})
    world.drops.clear()
    for _ in range(rng.randint(2, 6)):
        stage.write(old)
    for _ in range(2):
        if not stage.until(stage.leads(second, third)):
            return world
        new = next(world.nodes[n] for n in (second, third) if world.nodes[n].raft.leadership is not None)
        for _ in range(rng.randint(0, 4)):
            stage.write(new)
        stage.hand_over(new, third if new.id == second else second)
    stage.run(rng.uniform(0.0, 0.3))
    world.cuts.clear()
    for _ in range(rng.randint(5, 30)):
        stage.read(old)  # it hears the leader before its own tail is gone
        stage.run(rng.uniform(0.0, 0.03))
    return world


def cut_proposal(seed: int, rng: random.Random) -> World:
    """Have a short-lived successor truncate a proposal from its leader's log.

    A server that still holds it then wins.
    """
    stage = Stage(seed, rng, 5)
    world, old = stage.world, stage.leader
    keeper, rival, third, fourth = stage.others(old.id)
    stage.drop((t.Ack,), target=old.id)
    world.cut({old.id, keeper}, {rival, third, fourth})
    for _ in range(rng.randint(1, 3)):
        stage.write(old)
    stage.run(rng.uniform(0.05, 0.2))
    world.isolate({keeper})
    for name in (third, fourth):
        world.nodes[name].raft.eligible = False
    world.on_leader = lambda node: world.cut({node.id}, {third, fourth}) if node.id == rival else None
    if not stage.until(stage.leads(rival)):
        return world
    world.join_up({old.id, rival})
    stage.run(rng.uniform(0.1, 0.5))
    world.drops.clear()
    world.isolate({old.id, rival})
    world.join_up({keeper, third, fourth})
    if stage.until(stage.leads(keeper), 6):
        for _ in range(rng.randint(1, 4)):
            stage.read(world.nodes[keeper])
            stage.run(rng.uniform(0.01, 0.2))
    return world


def outrun(seed: int, rng: random.Random) -> World:
    """Send a snapshot to a deposed leader whose log has proposals that its successors share and a change that they
    lack.
    """
    stage = Stage(seed, rng, 3, compact_bytes=3000, keep_bytes=rng.choice([0, 500]))
    world, old = stage.world, stage.leader
    others = stage.others(old.id)
    stage.drop((t.Ack,), target=old.id)
    for _ in range(rng.randint(1, 4)):
        stage.write(old)
    stage.run(rng.uniform(0.01, 0.06))
    world.isolate({old.id})
    world.drops.clear()
    if rng.random() < 0.7:
        world.change(old, lambda latest: membership.with_role(latest, others[0], Role.LEARNER))
    for _ in range(rng.randint(0, 3)):
        stage.write(old)
    if not stage.until(stage.leads(*others)):
        return world
    new = next(world.nodes[n] for n in others if world.nodes[n].raft.leadership is not None)
    for _ in range(20):
        stage.write(new, 600)
        stage.run(0.05)
        if new.raft.log.first > old.raft.log.last:
            break
    world.cuts.clear()
    stage.until(stage.agreed, 3)
    if rng.random() < 0.5:
        old.crash()  # what it knows of the configuration now comes from the snapshot
        old.start()
    return world
