# SPDX-License-Identifier: Apache-2.0
"""Minimal regression tests for consensus bugs that the simulator found."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable
from dataclasses import replace

import pytest

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.transport import codec
from holdfast.consensus.types import Entry, Member, Role
from holdfast.consensus.wal import replay, writer
from tests.sim.disk import PowerLoss, SimDisk
from tests.sim.node import SEGMENT, Node
from tests.sim.operator import Operator
from tests.sim.pilot import DEAD, Pilot
from tests.sim.stage import Stage


@pytest.mark.parametrize("failure", ["the process dies before fdatasync", "fdatasync fails"])
def test_what_recovery_reads_survives_the_next_power_loss(failure: str) -> None:
    """Recovered entries are acknowledged as durable right after startup, even if they were only in the page cache."""
    for luck in range(30):
        disk = SimDisk(random.Random(luck))
        writer.create(disk, "cl", "n1", SEGMENT)
        log, _ = replay.recover(disk, SEGMENT)
        entry = Entry(b"\x00" + bytes(2000), 2, 1)
        log.entry(entry)
        batch = log.take()
        if failure == "fdatasync fails":
            disk.error_after = 1  # the write is good
            with pytest.raises(OSError, match="Input/output"):
                log.write(batch)
        else:
            disk.crash_after = 1
            with pytest.raises(PowerLoss):
                log.write(batch)
            disk.crash_after = None
        _, recovered = replay.recover(disk, SEGMENT)
        assert recovered.entries[-1] == entry
        disk.power_loss()
        assert replay.recover(disk, SEGMENT)[1].entries[-1] == entry


def test_a_stale_segment_header_is_not_trusted() -> None:
    """One power cut loses a segment's name but keeps its header; the next keeps the name but not the new header.

    Trusting the old header would roll back the term and vote.
    """
    begun = 0
    for luck in range(300):
        rng = random.Random(luck)
        disk = SimDisk(rng)
        writer.create(disk, "cl", "n1", 8192, [Entry(b"\x00" + bytes(7500), 2, 0)])
        for term in (1, 2, 3, 4):
            log, recovered = replay.recover(disk, 8192)
            assert recovered.term == term - 1
            log.meta(term, "n1")
            log.write(log.take())
            log.prepare()
            disk.sync_dir()
            log.entry(Entry(b"\x00" + bytes(1000), recovered.entries[-1].index + 1, term))
            disk.crash_after = rng.randint(0, 3)  # while the next segment is begun
            with contextlib.suppress(PowerLoss):
                log.write(log.take())
            begun += disk.unsettled
            disk.power_loss()
    assert begun > 100


def test_a_truncated_proposal_may_still_take_effect() -> None:
    """With five servers, one that still holds the truncated proposal can win a later election, so it must not be
    reported as failed.
    """
    stage = Stage(3, random.Random(3), 5)
    world, old = stage.world, stage.leader
    keeper, rival, third, fourth = stage.others(old.id)
    stage.drop((t.Ack,), target=old.id)
    world.cut({old.id, keeper}, {rival, third, fourth})
    stage.write(old)
    operation = world.checks.history[-1]
    stage.run(0.1)
    assert world.nodes[keeper].raft.log.last == old.raft.log.last
    world.isolate({keeper})
    for name in (third, fourth):
        world.nodes[name].raft.eligible = False
    world.on_leader = lambda node: world.cut({node.id}, {third, fourth}) if node.id == rival else None
    assert stage.until(stage.leads(rival))
    world.join_up({old.id, rival})
    assert stage.until(lambda: operation.returned is not None, 2)
    assert operation.ok is None
    world.drops.clear()
    world.isolate({old.id, rival})
    world.join_up({keeper, third, fourth})
    assert stage.until(stage.leads(keeper), 6)
    assert stage.until(lambda: world.nodes[keeper].machine.state.get(operation.key) == operation.value, 2)


def test_a_lease_respects_servers_with_a_smaller_performance_multiplier() -> None:
    """Each server has its own configuration, and a change of it reaches them one after the other."""
    stage = Stage(10, random.Random(10), 3, lease_reads=True)
    world = stage.world
    slow = world.nodes[stage.others(stage.leader.id)[0]]
    slow.raft.timing = world.timing.scaled(5.0)
    assert stage.hand_over(stage.leader, slow.id)
    assert stage.until(stage.agreed, 5)
    others = stage.others(slow.id)
    world.isolate({slow.id})
    assert stage.until(stage.leads(*others), 5)
    told = stage.acknowledged()
    stage.write(next(world.nodes[n] for n in others if world.nodes[n].raft.leadership is not None))
    assert stage.until(lambda: stage.acknowledged() > told, 2)
    stage.read(slow)  # raises Violation when it answers


def _dropped(stage: Stage, *nodes: Node) -> Callable[[], bool]:
    return lambda: not any(name.startswith("restore-") for node in nodes for name in node.disk.list())


def test_a_server_missing_a_restore_file_leads_if_no_other_can() -> None:
    """Only this server has the last entry, and only a leader can send it the state (seeds 30894 and 33355)."""
    stage = Stage(15, random.Random(15), 3)
    world, first = stage.world, stage.leader
    waiting, other = (world.nodes[n] for n in stage.others(first.id))
    world.drops.append(lambda s, d, m: (isinstance(m, t.Chunk) and d == waiting.id) or isinstance(m, t.Pull))
    world.restore(first)
    assert stage.until(lambda: world.checks.restores == 1, 10)
    assert stage.until(_dropped(stage, first, other), 10)
    assert waiting.raft.applied < first.raft.applied
    other.kill()
    told = stage.acknowledged()
    stage.write(first)
    assert stage.until(lambda: stage.acknowledged() > told, 2)
    first.kill()
    world.drops.clear()
    other.start()
    assert stage.until(lambda: stage.leads(other.id)() and stage.agreed(), 20)


@pytest.mark.parametrize("seed", [12, 14, 15])
@pytest.mark.slow
def test_a_snapshot_and_a_restore_file_do_not_push_each_other_out(seed: int) -> None:
    """A server that missed a restore is offered the file by one peer and a snapshot by the leader.

    It takes them in turn.
    """
    stage = Stage(seed, random.Random(seed), 3, chunk=16)
    world, leader = stage.world, stage.leader
    late, holder = (world.nodes[n] for n in stage.others(leader.id))
    holder.raft._snapshot_after = float("inf")  # it cannot write one, and so keeps the file
    late.kill()
    world.restore(leader)
    assert stage.until(lambda: world.checks.restores == 1, 30)
    assert stage.until(_dropped(stage, leader), 30)
    assert not _dropped(stage, holder)()
    late.start()
    before = world.sent
    assert stage.until(lambda: stage.agreed() or world.sent - before > 3000, 30)
    assert world.sent - before < 3000


def test_servers_missing_a_restore_file_do_not_trade_leadership_forever() -> None:
    stage = Stage(16, random.Random(16), 5)
    world, first = stage.world, stage.leader
    names = stage.others(first.id)
    waiting, others = sorted(names)[2:], [world.nodes[n] for n in sorted(names)[:2]]
    world.drops.append(lambda s, d, m: (isinstance(m, t.Chunk) and d in waiting) or isinstance(m, t.Pull))
    world.restore(first)
    assert stage.until(lambda: world.checks.restores == 1, 10)
    assert stage.until(_dropped(stage, first, *others), 10)
    for node in others:
        node.kill()
    told = stage.acknowledged()
    stage.write(first)
    assert stage.until(lambda: stage.acknowledged() > told, 2)
    first.kill()
    world.drops.clear()
    for node in others:
        node.start()
    assert stage.until(stage.agreed, 30)


def test_a_large_state_is_written_when_the_log_has_grown_to_an_eighth_of_it() -> None:
    stage = Stage(17, random.Random(17), 1)
    leader = stage.leader
    leader.run(leader.raft.request_snapshot)
    assert stage.until(lambda: leader.raft.snapshot is not None, 2)
    leader.raft.snapshot = large = replace(leader.raft.snapshot, size=80_000)  # compact_bytes is 6000
    for _ in range(6):
        stage.write(leader, 1500)
    stage.run(1.0)
    assert leader.raft.snapshot is large
    stage.write(leader, 1500)
    assert stage.until(lambda: leader.raft.snapshot is not large, 2)


@pytest.mark.parametrize("late", [t.Heartbeat(2, 1000), t.Append(2, 1000, 1, 0, 1, [])])
def test_the_answer_to_a_message_of_an_earlier_term_confirms_no_read(late: t.Message) -> None:
    """A re-elected leader must not mistake the old sequence number for a current one (seed 52)."""
    stage = Stage(26, random.Random(26), 3)
    world, leader = stage.world, stage.leader
    heir, other = stage.others(leader.id)
    assert stage.hand_over(leader, heir)
    assert stage.until(stage.agreed, 3)
    assert stage.hand_over(world.nodes[heir], leader.id)
    assert stage.until(stage.agreed, 3)
    world.cut({leader.id}, {heir, other}, back=False)
    stage.run(0.1)
    before = world.checks.reads
    stage.read(leader)
    world.release([(leader.id, other, codec.encode(late))])
    stage.run(0.2)
    assert world.checks.reads == before


@pytest.mark.slow
@pytest.mark.parametrize("alone", [1, 3])
def test_a_quarter_of_an_hour_without_a_leader(alone: int) -> None:
    """The exponential backoff between elections must not overflow, which would stop Raft."""
    stage = Stage(7, random.Random(7), 3)
    gone = [stage.leader.id, *stage.others(stage.leader.id)][:alone]
    for name in gone:
        stage.world.isolate({name})
    stage.run(15 * 60)
    stage.world.cuts.clear()
    assert stage.until(stage.agreed)
    stage.write(stage.leader)
    assert stage.until(lambda: stage.acknowledged() > 0)


@pytest.mark.parametrize("voters", [1, 3])
def test_a_suspended_leader_does_not_declare_servers_dead(voters: int) -> None:
    """Time spent suspended must not count as silence, or autopilot would remove healthy servers."""
    rng = random.Random(5)
    stage = Stage(5, rng, voters)
    world, leader = stage.world, stage.leader
    world.add("n7")
    world.change(leader, lambda old: membership.add(old, Member("n7", "n7", Role.NON_VOTER)))
    assert stage.until(stage.agreed, 3)
    pilot = Pilot(world, Operator(world, rng))
    stage.run(0.5)
    for node in world.nodes.values():  # the machine of all of them
        node.paused = True
        world.at(world.now + 0.05, node.sleep_through)
        world.at(world.now + 2 * DEAD + (0 if node is leader else 0.5), node.resume)
    stage.run(4 * DEAD)
    assert pilot.removed == 0
    world.nodes["n7"].crash()
    stage.run(3 * DEAD)
    assert pilot.removed == 1
