# SPDX-License-Identifier: Apache-2.0
"""The rules of fencing, one at a time, on simulated servers. `recovery.py` tests them together under random faults."""

from __future__ import annotations

import random
from typing import Any

import pytest

from holdfast.consensus import types as t
from holdfast.consensus.raft import incarnation, membership
from holdfast.consensus.raft.incarnation import TERMS
from holdfast.consensus.raft.pysyncobj_adapter import SUCCESS
from holdfast.consensus.replica import admission
from holdfast.consensus.wal import writer
from tests.sim.node import Node
from tests.sim.operator import Operator
from tests.sim.recovery import recover
from tests.sim.stage import Stage
from tests.sim.world import World, add_learner


def messages(term: int) -> list[t.Message]:
    """Return one message of each type that has a term."""
    return [
        t.Append(term, 1, 2, 1, 2, [t.Entry(b"\x01", 3, term)]),
        t.Heartbeat(term, 1),
        t.Ack(term, 1, True, 2, 2),
        t.HeartbeatAck(term, 1, 2, 1, 2, True, True),
        t.PreVote(term, 999, term),
        t.PreVoteReply(term, term, True),
        t.Vote(term, 999, term, True),
        t.VoteReply(term, True),
        t.TimeoutNow(term),
        t.Install(term, 1, []),
        t.Removed(999, term),
    ]


def answers(node: Node, peer: str, message: t.Message) -> list[t.Message]:
    """Deliver one message and return what the server sends at once."""
    sent: list[t.Message] = []
    node.world.on_send = lambda _source, _target, answer: sent.append(answer)
    node.raft.receive(peer, message)
    return list(sent)


def recovered(seed: int = 1) -> tuple[World, Node]:
    """Return a recovered world and its leader."""
    stage = Stage(seed, random.Random(seed), 3)
    world = recover(stage.world.nodes["n0"], stage.rng)
    assert world is not None
    world.run(world.now + 2)
    assert world.leader() is world.nodes["n0"]
    return world, world.nodes["n0"]


@pytest.mark.parametrize(
    ("term", "other", "expected"),
    [
        (1, TERMS - 1, False),
        (TERMS - 1, TERMS, True),
        (TERMS, 1, False),
        (TERMS, 2 * TERMS - 1, False),
        (1, 5 * TERMS, True),
        (0, TERMS, False),
    ],
)
def test_the_order_of_incarnations(term: int, other: int, expected: bool) -> None:
    assert incarnation.precedes(term, other) is expected


@pytest.mark.parametrize("message", messages(TERMS), ids=lambda message: type(message).__name__)
def test_any_message_of_a_later_incarnation_fences_a_leader(message: t.Message) -> None:
    stage = Stage(1, random.Random(1), 3, lease_reads=True)
    leader, outcomes, reads = stage.leader, list[int](), list[bool]()
    leader.run(lambda: leader.raft.propose(bytes([t.NO_OP]), lambda _result, reason: outcomes.append(reason)))
    leader.raft.log.take()
    leader.witness.fenced = True
    assert answers(leader, stage.others(leader.id)[0], message) == []
    leader.raft.read_index(reads.append)
    assert (leader.raft.removed, leader.raft.is_leader, leader.raft.current_term) == (True, False, TERMS)
    assert reads == [False]
    assert len(outcomes) == 1
    assert outcomes != [SUCCESS]
    # A power loss may keep only the first record, and the term alone would make this server a member.
    assert [kind for kind, _ in leader.raft.log.take().records] == [writer.REMOVED, writer.META]
    assert admission.announced_term(leader.raft) < TERMS


def test_messages_of_an_earlier_incarnation_only_get_the_notice() -> None:
    world, leader = recovered()
    world.change(leader, add_learner("n1"))
    world.run(world.now + 0.1)
    notice = t.Removed(0, leader.raft.current_term)
    for message in messages(7):
        assert answers(leader, "n1", message) == ([] if isinstance(message, t.Removed) else [notice])
    assert leader.raft.is_leader


def test_a_connection_from_an_earlier_incarnation_is_refused_even_with_a_members_key() -> None:
    world, leader = recovered()
    world.change(leader, add_learner("n1"))
    world.run(world.now + 0.1)
    member: Any = leader.raft.history.latest.member("n1")
    assert admission.refusal(leader.raft, "n1", member.key, member.since, 0) is None
    assert admission.refusal(leader.raft, "n1", member.key, member.since, leader.raft.current_term) is None
    refused = admission.refusal(leader.raft, "n1", member.key, member.since, 7)
    assert refused is not None
    assert refused[1] == t.Removed(0, leader.raft.current_term)


def test_a_removed_server_cannot_fence_the_cluster() -> None:
    stage = Stage(1, random.Random(1), 3)
    leader = stage.leader
    gone = stage.others(leader.id)[0]
    stage.world.change(leader, lambda old: membership.remove(old, gone))
    assert stage.until(lambda: leader.raft.removal_of(gone) is not None)
    for message in messages(TERMS):
        answers(leader, gone, message)
    assert (leader.raft.removed, leader.raft.is_leader) == (False, True)


def test_elections_never_reach_the_next_incarnation(caplog: pytest.LogCaptureFixture) -> None:
    stage = Stage(1, random.Random(1), 3)
    world = stage.world
    for node in world.nodes.values():
        node.run(lambda node=node: node.raft.receive("n9", t.VoteReply(TERMS - 2, False)))
    assert stage.until(lambda: world.leader() is not None)
    assert stage.leader.raft.current_term == TERMS - 1
    stage.leader.crash()
    stage.run(5)
    assert [(n.raft.current_term, n.raft.removed) for n in world.nodes.values() if n.up] == [(TERMS - 1, False)] * 2
    assert caplog.text.count("operator raft recover") == 2

    new = recover(next(node for node in world.nodes.values() if node.up), stage.rng)
    assert new is not None
    new.run(new.now + 2)
    assert new.leader() is not None


def test_a_wiped_server_does_not_lead_with_the_vote_of_its_former_self() -> None:
    """The log says at first that this ID is the only voter, as it does for a founder or after a recovery."""
    stage = Stage(1, random.Random(1), 1, max_batch=1, max_inflight=1)
    world, founder = stage.world, stage.leader
    operator = Operator(world, stage.rng)
    for name in ("n1", "n2"):
        world.add(name)
        operator.admit(t.Member(name, f"{name}:1", t.Role.LEARNER))
        operator.promote(name)
        assert stage.until(lambda name=name: name in founder.raft.history.at(founder.raft.commit)[1].voters)
    operator.rejoin(founder, remove_first=False)
    world.drops.append(
        lambda _source, target, _message: target == "n0" and founder.life > 1 and founder.raft.log.last == 2
    )
    assert stage.until(lambda: founder.life > 1 and founder.up and founder.raft.history.latest.voters == {"n0"}, 10)
    stage.run(3)
    assert (founder.raft.history.latest.voters, founder.raft.is_leader) == ({"n0"}, False)
    world.drops.clear()
    assert stage.until(lambda: operator.done == 1, 10)
