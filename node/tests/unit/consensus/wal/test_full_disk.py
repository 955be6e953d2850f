# SPDX-License-Identifier: Apache-2.0
"""Tests of leadership transfer away from a full disk, and of how the remaining space is reserved."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.consensus.wal import disk_space
from holdfast.consensus.wal.disk_space import DELETION_RESERVE_BYTES, DiskSpace
from tests.sim.node import Node
from tests.sim.world import World


def led() -> tuple[World, Node, list[Node]]:
    world = World(3)
    world.run(3.0)
    leader = world.leader()
    assert leader is not None
    world.write(leader, "k", b"1")
    world.run(3.5)
    return world, leader, [node for node in world.nodes.values() if node is not leader]


def fill(node: Node) -> None:
    node.disk.capacity = node.disk.capacity - node.disk.free()


def test_a_leader_with_a_full_disk_hands_over_to_a_voter_with_free_space() -> None:
    world, old, _ = led()
    fill(old)
    world.run(6.0)
    new = world.leader()
    assert new is not None
    assert new is not old
    before = len(world.checks.acked)
    world.write(new, "k", b"2")
    world.run(7.0)
    assert len(world.checks.acked) == before + 1


@pytest.mark.parametrize("why", ["the others are full", "who has room is sealed", "one other is full"])
def test_the_leader_stays_if_no_other_voter_could_do_better(why: str) -> None:
    world, old, others = led()
    term = old.raft.current_term
    if why == "who has room is sealed":
        for node in others:
            node.raft.eligible = False
    else:
        fill(others[0])
        if why == "the others are full":
            fill(others[1])
    world.run(5.0)
    fill(old)
    world.run(20.0)
    assert world.leader() is old
    assert old.raft.current_term == term
    assert old.raft.leadership.transfer_target is None


def test_a_silent_server_does_not_count_as_full() -> None:
    """After all hosts were paused, no peer has been heard from. That must not cause writes to be refused."""
    world, leader, others = led()
    leading, now = leader.raft.leadership, world.now
    assert not leading.lacks_room(now)
    assert not leading.lacks_room(now + 60)
    fill(others[0])
    world.run(now + 1)
    assert not leading.lacks_room(world.now)
    others[1].kill()
    world.run(world.now + leader.raft.timing.quorum)
    assert leading.lacks_room(world.now)


class Disk:
    """A fake 10 GiB disk whose free space the test sets."""

    def __init__(self) -> None:
        self.left = 5 << 30

    def free(self) -> int:
        return self.left

    def total(self) -> int:
        return 10 << 30


@pytest.fixture
def now(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    time = SimpleNamespace(now=100.0)
    monkeypatch.setattr(disk_space, "clock", SimpleNamespace(now=lambda: time.now))
    return time


def test_the_last_free_space_is_reserved_for_deletions(now: Any) -> None:
    disk: Any = Disk()
    space = DiskSpace(disk, lambda spare: DELETION_RESERVE_BYTES + 10_000)
    assert space(5000)
    assert not space(5000)
    assert space.last(5000)
    disk.left = 0  # what is allocated is still there
    now.now += 1
    assert not space(0)
    assert not space.roomy()
    assert space.last(DELETION_RESERVE_BYTES - 10_000)
    assert not space.last(20_000)


def test_full_memory_leaves_room_for_deletions(now: Any) -> None:
    """A state that outgrows memory would kill the server, and kill it again on every load."""
    fits = [True, False, True]
    others: Any = Disk()
    space = DiskSpace(others, lambda spare: 10 * DELETION_RESERVE_BYTES, memory=lambda: fits[0])
    assert space(1000)
    fits.pop(0)
    now.now += 1
    assert not space(1000)
    assert not space.roomy()
    assert space.full == "the memory is"
    assert space.last(1000)
    fits.pop(0)
    now.now += 1
    assert space(1000)
    assert space.roomy()


def test_logged_bytes_are_not_subtracted_twice(now: Any) -> None:
    """Space for deletions must remain right after the last accepted write."""
    disk: Any = Disk()
    logged = 0
    space = DiskSpace(disk, lambda spare: 3 * DELETION_RESERVE_BYTES - logged)
    assert space(2 * DELETION_RESERVE_BYTES - 1000)
    now.now += 1
    assert not space.last(2 * DELETION_RESERVE_BYTES)  # the write is still in flight
    logged = 2 * DELETION_RESERVE_BYTES
    space.stepped()
    space.stepped()
    now.now += 1
    assert not space(1000)
    assert space.last(DELETION_RESERVE_BYTES - 1000)


def test_writes_are_refused_while_the_next_snapshot_still_fits(now: Any) -> None:
    """Deleted data leaves the disk only through a snapshot."""
    disk: Any = Disk()
    size = 4 << 30
    space = DiskSpace(disk, lambda spare: 1 << 30, lambda: size)
    assert space(1)
    disk.left = 3 << 30
    for _ in range(9):
        now.now += 0.6
        assert space(1) == (now.now < 105.1)  # an old snapshot may be on its way out
    size = 0  # it is being written
    now.now += 0.6
    assert space(1)


def test_writes_are_refused_when_too_many_peers_are_full(now: Any) -> None:
    room = [True]
    disk: Any = Disk()
    space = DiskSpace(disk, lambda spare: 1 << 30, majority=lambda: room[0])
    assert space(1)
    room[0] = False
    now.now += 1
    assert not space(1)
    assert space.last(1)
    assert space.roomy()
