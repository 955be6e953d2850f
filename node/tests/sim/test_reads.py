# SPDX-License-Identifier: Apache-2.0
"""Tests of the cost of a read in messages and time."""

from __future__ import annotations

import random

import pytest

from holdfast.consensus import types as t
from tests.sim.stage import Stage


class Traffic:
    """A record of the messages of certain types sent from now on, and their recipients."""

    def __init__(self, stage: Stage, *kinds: type) -> None:
        self.sent: list[tuple[str, str]] = []
        stage.world.drops.append(self._seen)
        self._kinds = kinds

    def _seen(self, source: str, target: str, message: t.Message) -> bool:
        if isinstance(message, self._kinds):
            self.sent.append((source, target))
        return False


def reads(stage: Stage) -> int:
    return stage.world.checks.reads


@pytest.mark.parametrize("servers", [3, 5])
def test_a_leader_asks_a_minimal_quorum_first_and_then_all_voters(servers: int) -> None:
    stage = Stage(3, random.Random(3), servers)
    leader = stage.leader
    stage.read(leader)
    assert stage.until(lambda: reads(stage) == 1, 1)
    needed = servers // 2
    for _ in range(5):
        traffic, before = Traffic(stage, t.Heartbeat), reads(stage)
        leader.raft.timing.heartbeat = 10.0
        stage.read(leader)
        assert len(traffic.sent) == needed
        leader.raft.timing.heartbeat = 0.05
        assert stage.until(lambda before=before: reads(stage) > before, 0.1)
    quick = {target for _, target in traffic.sent[:needed]}
    stage.world.cut({leader.id}, quick)
    before = reads(stage)
    stage.read(leader)
    assert stage.until(lambda: reads(stage) > before, 0.04)


def test_a_follower_batches_read_requests_and_triggers_no_heartbeat() -> None:
    stage = Stage(3, random.Random(3), 3)
    leader = stage.leader
    follower = stage.world.nodes[stage.others(leader.id)[0]]
    leader.raft.timing.heartbeat = 10.0
    traffic = Traffic(stage, t.ReadIndex, t.Heartbeat)
    for _ in range(10):
        stage.read(follower)
    assert stage.until(lambda: reads(stage) == 10, 0.1)
    assert traffic.sent == [(follower.id, leader.id)] * 2  # for the first, and for those that came meanwhile


def test_the_answer_to_a_follower_brings_the_commit_index() -> None:
    stage = Stage(3, random.Random(3), 3)
    leader = stage.leader
    follower = stage.world.nodes[stage.others(leader.id)[0]]
    last = leader.raft.log.last
    stage.world.drops.append(
        lambda _source, target, m: target == follower.id and isinstance(m, t.Append) and m.commit > last
    )
    stage.write(leader)
    assert stage.until(lambda: leader.raft.commit > last, 1)
    stage.read(follower)
    assert stage.until(lambda: reads(stage) == 1, 0.1)
    assert follower.raft.applied > last
