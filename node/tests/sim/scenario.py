# SPDX-License-Identifier: Apache-2.0
"""The run for one seed: a few directed schedules, then random faults under load, recovery, and the final checks."""

from __future__ import annotations

import random
from dataclasses import replace

from tests.sim import history, repair
from tests.sim.chaos import Chaos
from tests.sim.checks import Violation
from tests.sim.endurance import endure
from tests.sim.node import Node
from tests.sim.pilot import Pilot
from tests.sim.recovery import Border, recover
from tests.sim.schedules import SCHEDULES
from tests.sim.stage import Stage
from tests.sim.swarm import guests
from tests.sim.world import KEYS, TIMING, World

EACH = 4  # directed schedules a seed
RECOVERY_EVERY = 3  # seeds per run with recoveries from quorum loss


def run(seed: int, faults_for: float = 10.0) -> World:
    """Run a seed's directed schedules and random faults, and return the last world.

    Raise Violation if a check fails.
    """
    for number in range(seed * EACH, (seed + 1) * EACH):
        run_schedule(number)
    world = run_chaos(seed, faults_for)
    if seed % RECOVERY_EVERY == 0:
        run_recovery(seed)
    run_repair(seed)
    return world


def run_schedule(number: int) -> World:
    """Run one directed schedule with random parameters, then let the cluster recover."""
    rng = random.Random(number * 104729 + 3)
    world = SCHEDULES[number % len(SCHEDULES)](number, rng)
    Chaos(world, rng, jumps=False).heal()
    settle(world)
    return world


def run_chaos(seed: int, faults_for: float) -> World:
    """Inject random faults, then let the cluster recover."""
    rng = random.Random(seed * 7919 + 1)
    lease = rng.random() < 0.3
    timing = replace(TIMING, lease_reads=lease, compact_bytes=rng.choice([6000, 30_000]))
    patience = rng.choice([(1.0,), (1.0,), (2.0, 1.0, 1.3)])
    world = World(seed, rng.choice([1, 3, 3, 3, 5]), timing, patience)
    world.loss = rng.choice([0, 0, 0.01, 0.1])
    world.duplicate = rng.choice([0, 0.02])
    world.stragglers = rng.choice([0, 0, 0.003, 0.02])
    world.echoes = rng.choice([0, 0.01, 0.05])
    slow = rng.choice([None, None, "disk", "net"])
    for node in world.nodes.values():
        node.rate = rng.uniform(0.98, 1.02)
        node.offset = rng.uniform(0, 1000)
        if slow == "disk" and rng.random() < 0.4:
            node.flush_delay = 0.05
    if slow == "net":
        world.delay = (0.001, 0.1)
    chaos = Chaos(world, rng, jumps=not lease)
    guests(world, chaos.operator, rng)
    if rng.random() < 0.5:
        Pilot(world, chaos.operator)
    _disturb(faults_for, rng, chaos)
    chaos.heal()
    if rng.random() < 0.4:
        endure(world, chaos, rng)
    if rng.random() < 0.4:  # power loss on all servers; each must keep its durable state (promises.py)
        for node in world.nodes.values():
            if node.up:
                node.crash()
                node.start()
    settle(world)
    return world


def _disturb(seconds: float, rng: random.Random, *sources: Chaos) -> None:
    """Run the world of the first source for `seconds`, with random events from all sources."""
    world = sources[0].world
    end = world.now + seconds
    while world.now < end:
        world.run(world.now + rng.expovariate(25))
        for chaos in sources:
            chaos.event()


def run_repair(seed: int) -> World:
    """Damage and repair the files of running servers, then repair intact ones under random faults."""
    rng = random.Random(seed * 32452843 + 7)
    stage = Stage(seed, rng, rng.choice([1, 3, 3]), compact_bytes=rng.choice([6000, 30_000]))
    world = stage.world
    chaos = Chaos(world, rng, jumps=False)
    chaos.upgrades = False
    for _ in range(3):
        repair.damage_and_repair(stage, chaos)
    for _ in range(8):
        _disturb(0.15, rng, chaos)
        repair.interrupt_repair(chaos, rng)
    chaos.heal()
    settle(world)
    return world


def run_recovery(seed: int) -> World:
    """Recover any one server of a cluster under faults, once or twice, while the other servers go on without it."""
    rng = random.Random(seed * 15485863 + 5)
    world = World(seed, rng.choice([3, 3, 5]), replace(TIMING, lease_reads=rng.random() < 0.3))
    chaos = Chaos(world, rng, jumps=False)
    chaos.upgrades = False
    guests(world, chaos.operator, rng)
    _disturb(rng.uniform(1.5, 4.0), rng, chaos)
    for _ in range(rng.choice([1, 1, 2])):
        survivor = rng.choice([node for node in chaos.world.nodes.values() if not node.lost and not node.rotten])
        recovered = recover(survivor, rng)
        if recovered is not None:
            chaos = _rebuild(chaos, recovered, survivor.id, rng)
    chaos.heal()
    settle(chaos.world)
    return chaos.world


def _rebuild(old: Chaos, world: World, survivor: str, rng: random.Random) -> Chaos:
    """Join servers under their old names to a recovered world, and let the old world reach it at some point."""
    chaos = Chaos(world, rng, jumps=False)
    chaos.upgrades, chaos.spares = False, list(old.spares)
    border = Border(old.world, world, survivor, rng)
    world.at(world.now + rng.uniform(0.0, 4.0), lambda: setattr(border, "open", True))
    for name in rng.sample(sorted(world.nodes.keys() - {survivor}), 2):
        _disturb(rng.uniform(0.2, 1.0), rng, chaos, old)
        chaos.operator.rejoin(world.nodes[name], remove_first=False)
    _disturb(2.0, rng, chaos, old)
    border.open = True
    for source in (old, chaos):
        source.heal()
    for _ in range(10):  # a fault may still be scheduled
        world.run(world.now + 0.5)
        if not border.unfenced():
            border.close()
            return chaos
    raise Violation(f"liveness: {border.unfenced()} of the old cluster are not fenced")


def settle(world: World) -> None:
    """Check that a leader emerges and all members catch up within 30 fault-free seconds. Then run the final checks."""
    for _ in range(60):
        world.run(world.now + 0.5)
        leader = world.leader()
        if leader is None or not leader.raft.leadership.ready:
            continue
        latest = leader.raft.history.latest
        nodes = [world.nodes[m.node_id] for m in latest.members]
        if not all(n.up and n.raft.applied == leader.raft.log.last and not n.raft._replacing for n in nodes):
            continue
        if any(n.raft.removed for n in nodes):  # a member that believes it was removed stays silent forever
            continue
        states = {tuple(sorted(n.machine.state.items())) for n in nodes}
        if len(states) != 1:
            raise Violation("members that applied the same entries have different states")
        gone = [world.nodes[n] for n in latest.removed if latest.member(n) is None]
        if all(n.raft.removed for n in gone if n.up and _was_member(n)):
            break
    else:
        raise Violation(f"liveness: no agreement after 30 s of calm: {_describe(world)}")
    for index, command in world.checks.acked.items():
        if world.checks.committed.get(index, (0, command))[1] != command or index > leader.raft.commit:
            raise Violation(f"acknowledged entry {index} is lost")
    for key in KEYS:
        world.read(leader, key)
    # Autopilot may begin something in the last moment.
    asked = {node.id: dict(node.witness.waiting) for node in nodes}
    commits, lives = {node.id: node.raft.commit for node in nodes}, {node.id: node.life for node in nodes}
    world.run(world.now + 0.5)
    for node in nodes:
        unanswered = asked[node.id].keys() & node.witness.waiting.keys()
        if node.up and unanswered:
            raise Violation(f"liveness: {node.id} never answers {sorted({asked[node.id][n] for n in unanswered})}")
    for node in nodes:
        said = node.promises.journal
        if node.life != lives[node.id]:  # wiped, to join again
            continue
        if node.up and said is not None and max(said.commit, said.snapshot[0]) < commits[node.id]:
            raise Violation(f"{node.id} would forget after a restart that entry {commits[node.id]} is committed")
    for node in gone:
        if node.up and node.raft.removed:
            node.crash()
            node.start()
            if not node.raft.removed:
                raise Violation(f"{node.id} was removed, and does not remember that after a restart")
    history.check(world.checks.history)


def _was_member(node: Node) -> bool:
    """Return whether the server's own log lists it as a member.

    One removed before it received its addition cannot know.
    """
    latest = node.raft.history.latest
    return latest.member(node.id) is not None or node.id in latest.removed


def _describe(world: World) -> str:
    rows = []
    for node in world.nodes.values():
        raft = node.raft
        rows.append(
            f"{node.id} up={node.up} lost={node.lost!r} term={raft.current_term} state={raft.state} "
            f"last={raft.log.last} first={raft.log.first} commit={raft.commit} applied={raft.applied} "
            f"busy={raft._replacing} removed={raft.removed} voters={sorted(raft.history.latest.voters)} "
            f"leader={raft.leader_id}"
        )
    return "\n  " + "\n  ".join(rows)
