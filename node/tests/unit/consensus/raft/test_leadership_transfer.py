# SPDX-License-Identifier: Apache-2.0
"""Tests that a leader does not interfere with its successor, however long that takes to persist its new term."""

from __future__ import annotations

from functools import partial

import pytest

from tests.sim.world import World


@pytest.mark.parametrize("seed", range(10))
def test_the_old_leader_does_not_depose_its_successor(seed: int) -> None:
    world = World(seed)
    world.run(5.0)
    old = world.leader()
    assert old is not None
    term = old.raft.current_term
    heir = next(node for node in world.nodes.values() if node is not old)
    # The successor must persist its own vote before requesting others. Heartbeats reveal the new term to the old leader
    # sooner.
    heir.flush_delay = 0.03
    for number in range(50):
        world.write(old, "k", bytes([number]))
    world.run(5.5)
    old.run(lambda: old.raft.leadership.begin_transfer(heir.id, old.clock(), 2.0))
    world.run(8.0)
    leader = world.leader()
    assert leader is heir
    assert heir.raft.current_term == term + 1


@pytest.mark.slow
def test_failover_is_fast_when_the_leaders_connections_break() -> None:
    """A leader is elected as soon as the old lease must have expired, in simulated time. Split votes are rare."""
    took = []
    for seed in range(60):
        world = World(seed)
        world.run(5.0)
        old = world.leader()
        assert old is not None
        old.crash()
        for node in world.nodes.values():
            if node is not old:
                node.run(partial(node.raft.disconnected, old.id))
        while world.leader() is None:
            world.run(world.now + 0.01)
        took.append(world.now - 5.0)
    assert sorted(took)[30] < 0.47
    assert sum(seconds > 0.8 for seconds in took) <= 4


@pytest.mark.parametrize("named", [False, True])
def test_a_target_that_falls_silent_is_given_up(named: bool) -> None:
    """Writes are blocked during a transfer, so a transfer to an unresponsive server must be abandoned quickly."""
    world = World(4)
    world.run(5.0)
    old = world.leader()
    assert old is not None
    world.write(old, "k", b"1")
    world.run(6.0)
    wanted = max(node.id for node in world.nodes.values() if node is not old)
    old.raft.leadership.begin_transfer(wanted if named else None, old.clock(), 30.0)
    sleeper = old.raft.leadership.transfer_target
    assert sleeper == wanted or not named
    world.nodes[sleeper].paused = True
    world.run(7.5)
    leader = world.leader()
    assert leader is not None
    assert leader.id != sleeper
    assert (leader is old) == named
    assert leader.raft.leadership.transfer_target is None
