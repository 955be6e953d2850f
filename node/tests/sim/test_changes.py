# SPDX-License-Identifier: Apache-2.0
"""Minimal regression tests for membership-change bugs that the simulator found."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

import pytest

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.raft.pysyncobj_adapter import SUCCESS
from holdfast.consensus.types import Configuration, Member, RefusedError, Role
from tests.sim.endurance import full
from tests.sim.node import NEWER, NOTE
from tests.sim.stage import Stage
from tests.sim.world import add_learner


def test_an_uncommitted_change_is_not_reported_as_already_applied() -> None:
    """Otherwise a wiped server could be started too early and vote for a candidate that lacks entries it
    acknowledged.
    """
    stage = Stage(1, random.Random(1), 3)
    leader = stage.leader
    stage.world.isolate({leader.id})
    change = add_learner(stage.others(leader.id)[0], "elsewhere:1")
    leader.run(lambda: leader.raft.propose_change(change, lambda _result, _reason: None))
    with pytest.raises(RefusedError, match="under way") as refusal:
        leader.raft.propose_change(change, lambda _result, _reason: None)
    assert refusal.value.passing


def test_a_server_that_knows_no_member_grants_no_vote() -> None:
    """The server may have voted or acknowledged entries before it was wiped."""
    stage = Stage(2, random.Random(2), 3)
    blank = stage.world.add("n7")
    stage.run(1.0)
    sent: list[t.Message] = []
    stage.world.drops.append(lambda source, _target, m: source == "n7" and bool(sent.append(m)))
    blank.run(lambda: blank.raft.receive("n0", t.PreVote(99, 1000, 98)))
    blank.run(lambda: blank.raft.receive("n0", t.Vote(99, 1000, 98, True)))
    stage.run(0.1)
    assert [m.granted for m in sent if isinstance(m, t.PreVoteReply | t.VoteReply)] == [False, False]


def _removed_and_added_again(stage: Stage, between: Callable[[], None]) -> str:
    world, leader = stage.world, stage.leader
    target = stage.others(leader.id)[0]
    world.isolate({target})
    world.change(leader, lambda old: membership.remove(old, target))
    stage.run(0.5)
    between()
    world.nodes[target].kill()
    world.nodes[target].wipe()
    world.change(leader, add_learner(target))
    stage.run(0.5)
    world.cuts.clear()
    world.nodes[target].lost = ""
    world.nodes[target].start()
    return target


def test_a_server_that_is_added_again_does_not_stop_at_the_entry_that_removed_it() -> None:
    stage = Stage(4, random.Random(4), 4)
    leader = stage.leader

    def fill() -> None:  # the removal and the addition do not travel in one batch
        for _ in range(3):
            stage.write(leader, 1500)
        stage.run(0.2)

    target = _removed_and_added_again(stage, fill)
    assert stage.until(stage.agreed, 5)
    assert not stage.world.nodes[target].raft.removed


def test_a_re_added_server_ignores_a_stale_removal_notice() -> None:
    stage = Stage(5, random.Random(5), 4)
    target = _removed_and_added_again(stage, lambda: None)
    node = stage.world.nodes[target]
    removal = stage.leader.raft.history.latest_index - 1
    assert stage.until(lambda: node.raft.log.last > 1, 2)
    node.run(lambda: node.raft.receive(stage.leader.id, t.Removed(removal, stage.leader.raft.current_term)))
    stage.run(2.0)
    assert not node.raft.removed


def test_a_removed_learner_accepts_a_removal_notice_right_after_starting() -> None:
    """A learner never campaigns, so no server would contact it again."""
    stage = Stage(6, random.Random(6), 3)
    world, leader = stage.world, stage.leader
    world.add("n7")
    world.change(leader, add_learner("n7"))
    assert stage.until(stage.agreed, 3)
    node = world.nodes["n7"]
    node.kill()
    world.change(leader, lambda old: membership.remove(old, "n7"))
    stage.run(0.5)
    node.start()
    leader.connected("n7")  # it has just connected
    assert stage.until(lambda: node.raft.removed, 3)


def test_a_new_entry_type_waits_until_every_member_supports_it() -> None:
    stage = Stage(7, random.Random(7), 3)
    world = stage.world
    for node in world.nodes.values():
        node.kill()
        node.newer = True
        node.start()
    assert stage.until(stage.agreed, 5)
    leader = stage.leader
    note = bytes([NOTE]) + b"note"
    with pytest.raises(
        RefusedError, match=f"needs format {NEWER} of the stored data, and the cluster still uses format 2"
    ):
        leader.raft.propose(note, lambda _result, _reason: None)

    for name in stage.names:
        world.change(leader, partial(membership.with_format, node_id=name, reads=NEWER))
        assert stage.until(stage.agreed, 3)
    with pytest.raises(
        RefusedError, match=f"needs format {NEWER}"
    ):  # until the upgrade is finished, every server can roll back
        leader.raft.propose(note, lambda _result, _reason: None)
    world.change(leader, membership.finished)
    assert stage.until(stage.agreed, 3)
    outcomes: list[int] = []
    leader.run(lambda: leader.raft.propose(note, lambda _result, reason: outcomes.append(reason)))
    assert stage.until(lambda: outcomes == [SUCCESS], 2)
    assert stage.until(stage.agreed, 2)
    with pytest.raises(
        RefusedError, match=f"server n9 reads formats up to 2, but the data of the cluster are in format {NEWER}"
    ):
        leader.raft.propose_change(
            lambda old: membership.add(old, Member("n9", "n9:1", Role.LEARNER)), lambda _result, _reason: None
        )


def test_a_removed_leader_accepts_its_removal_despite_pending_changes() -> None:
    """Its uncommitted tail has a configuration of a higher index than the one that removed it, but of an older term."""
    stage = Stage(7, random.Random(7), 4)
    world, old = stage.world, stage.leader
    world.cuts |= {(old.id, n) for n in stage.names} | {(n, old.id) for n in stage.names}
    for _ in range(20):
        stage.write(old)
    world.change(old, add_learner("n7"))
    lost = old.raft.history.latest_index
    assert stage.until(stage.leads(*stage.others(old.id)), 4)
    new = stage.leader
    assert new is not old
    assert stage.until(lambda: new.raft.leadership.ready, 2)
    world.change(new, lambda latest: membership.remove(latest, old.id))
    assert stage.until(lambda: new.raft.commit >= new.raft.history.latest_index, 2)
    assert new.raft.history.latest_index < lost == old.raft.history.latest_index
    world.cuts.clear()
    assert stage.until(lambda: old.raft.removed, 4)


def test_a_server_that_missed_an_addition_is_brought_up_to_date_by_another_leader() -> None:
    """The server still believes that the leader was removed, and rejects its messages (seed 11651)."""
    stage = Stage(8, random.Random(8), 5)
    world, first = stage.world, stage.leader
    behind, target, third, fourth = stage.others(first.id)
    world.isolate({target})
    world.change(first, lambda old: membership.remove(old, target))
    assert stage.until(lambda: world.nodes[behind].raft.history.latest.member(target) is None, 2)
    stage.write(first)
    assert stage.until(lambda: world.nodes[behind].raft.commit == first.raft.log.last, 2)
    world.isolate({behind})
    world.nodes[target].kill()
    world.nodes[target].wipe()
    world.change(first, add_learner(target))
    stage.run(0.5)
    world.join_up({target, first.id, third, fourth})
    world.nodes[target].lost = ""
    world.nodes[target].start()
    assert stage.until(lambda: world.nodes[target].raft.log.last == first.raft.log.last, 3)
    world.change(first, lambda old: membership.with_role(old, target, Role.VOTER))
    stage.run(0.5)
    assert stage.hand_over(first, target)
    assert stage.until(lambda: world.nodes[target].raft.leadership is not None, 3)
    world.cuts.clear()
    assert stage.until(stage.agreed, 5)


def test_a_voter_that_is_demoted_by_an_uncommitted_change_can_still_be_elected() -> None:
    """No other remaining server has the change, so this voter has the newest log (seed 12804)."""
    stage = Stage(13, random.Random(13), 4)
    world, first = stage.world, stage.leader
    demoted, one, other = stage.others(first.id)
    world.cuts |= {(first.id, one), (first.id, other)}
    world.change(first, lambda old: membership.with_role(old, demoted, Role.LEARNER))
    assert stage.until(lambda: world.nodes[demoted].raft.history.latest.member(demoted).role is Role.LEARNER, 1)
    assert first.raft.commit < first.raft.history.latest_index
    first.crash()
    world.cuts.clear()
    assert stage.until(stage.leads(one, other), 10)
    assert stage.until(stage.agreed, 5)
    assert world.nodes[demoted].raft.history.latest.member(demoted).role is Role.LEARNER
    assert stage.leader.raft.commit >= stage.leader.raft.history.latest_index


def test_servers_that_consider_each_other_removed_do_not_exchange_notices_forever() -> None:
    stage = Stage(14, random.Random(14), 3)
    world, leader = stage.world, stage.leader
    one, other = (world.nodes[n] for n in stage.others(leader.id))
    for node in (one, other):
        node.raft.removal_of = lambda _peer: t.Removed(3, 1)
    stage.run(0.1)
    before = world.sent
    one.connected(other.id)
    stage.run(0.5)
    assert world.sent - before < 200  # what a leader sends in that time, and what it is answered


def test_a_re_added_server_remembers_its_membership_across_a_restart() -> None:
    """Its log ends before its removal, but a leader has reported a later commit index (seed 52412)."""
    stage = Stage(18, random.Random(18), 4, keep_bytes=0)
    world, leader = stage.world, stage.leader
    target, behind = (world.nodes[n] for n in stage.others(leader.id)[:2])
    leader.run(leader.raft.request_snapshot)
    assert stage.until(lambda: leader.raft.snapshot is not None, 2)
    world.change(leader, lambda old: membership.remove(old, target.id))
    assert stage.until(lambda: behind.raft.history.at(behind.raft.commit)[1].member(target.id) is None, 2)
    world.isolate({behind.id})
    target.kill()
    target.wipe()
    world.change(leader, add_learner(target.id))
    stage.run(0.5)
    leader.raft.leadership.restart(target.id, leader.clock())
    target.lost = ""
    target.start()
    last = leader.raft.snapshot.index
    world.drops.append(lambda _s, d, m: d == target.id and isinstance(m, t.Append) and m.prev_index == last)
    assert stage.until(lambda: target.raft.log.last == last, 3)
    stage.run(0.1)
    world.isolate({target.id})
    world.join_up({target.id, behind.id})
    target.kill()
    target.start()
    stage.run(1.0)
    behind.connected(target.id)  # they have connected
    stage.run(1.0)
    world.cuts.clear()
    world.drops.clear()
    assert stage.until(stage.agreed, 5)
    assert not target.raft.removed


@pytest.mark.parametrize("learners", [(), ("n7",)])
def test_a_change_that_too_few_voters_could_commit_is_refused(learners: tuple[str, ...]) -> None:
    """The change would take effect at once.

    The leader would step down, and none could be elected until a dead server returns.
    """
    stage = Stage(19, random.Random(19), 3)
    world, leader = stage.world, stage.leader
    dead, alive = stage.others(leader.id)
    for name in learners:
        world.add(name)
        world.change(leader, add_learner(name))
        assert stage.until(stage.agreed, 3)
    world.nodes[dead].kill()
    stage.run(1.0)
    for change in (
        lambda old: membership.remove(old, alive),
        lambda old: membership.with_role(old, alive, Role.LEARNER),
    ):
        with pytest.raises(RefusedError, match=f"only 1 of 2 voters would be reachable: bring {dead} back") as refusal:
            leader.raft.propose_change(change, lambda _result, _reason: None)
        assert refusal.value.passing
    before = leader.raft.history.latest_index
    world.change(leader, lambda old: membership.remove(old, dead))
    assert stage.until(lambda: leader.raft.commit >= leader.raft.history.latest_index > before, 2)
    assert leader.raft.history.latest.voters == {leader.id, alive}


@pytest.mark.parametrize("silence", [0.0, 0.3])
def test_a_change_that_needs_a_full_disk_is_refused_unless_one_is_needed_already(silence: float) -> None:
    """Removing a healthy server would block all writes if a remaining voter has a full disk (seed 709644)."""
    stage = Stage(19, random.Random(19), 3)
    world, leader = stage.world, stage.leader
    small, alive = stage.others(leader.id)
    full(world.nodes[small])
    stage.run(1.0)
    world.drops.append(lambda source, _target, _message: source == alive)
    stage.run(silence)
    with pytest.raises(
        RefusedError, match=f"only 1 of 2 voters would have free disk space: free some space on {small}"
    ):
        leader.raft.propose_change(lambda old: membership.remove(old, alive), lambda _result, _reason: None)
    world.drops.clear()
    full(world.nodes[alive])
    stage.run(1.0)
    world.change(leader, lambda old: membership.remove(old, alive))
    stage.run(1.0)
    assert leader.raft.history.latest.voters == {leader.id, small}


@pytest.mark.parametrize("seed", range(20, 26))
def test_leaders_rejected_by_one_server_do_not_trade_leadership_rapidly(seed: int) -> None:
    """Two servers were removed and re-added while it was down. It rejects both, so a third must bring it up to date."""
    stage = Stage(seed, random.Random(seed), 5)
    world, behind = stage.world, "n0"
    if stage.leader.id not in ("n1", "n2"):
        assert stage.hand_over(stage.leader, "n1")
        assert stage.until(stage.agreed, 3)
    first = stage.leader

    def change(wanted: Callable[[Configuration], Configuration]) -> None:
        before = first.raft.history.latest_index
        world.change(first, wanted)
        assert stage.until(lambda: first.raft.commit >= first.raft.history.latest_index > before, 2)

    for name in ("n3", "n4"):
        change(lambda old, name=name: membership.remove(old, name))
    assert stage.until(lambda: world.nodes[behind].raft.commit == first.raft.log.last, 2)
    world.isolate({behind})
    for name in ("n3", "n4"):
        node = world.nodes[name]
        node.kill()
        node.wipe()
        change(add_learner(name))
        first.raft.leadership.restart(name, first.clock())
        node.lost = ""
        node.start()
        assert stage.until(lambda node=node: node.raft.applied == first.raft.log.last, 3)
        change(lambda old, name=name: membership.with_role(old, name, Role.VOTER))
    assert stage.hand_over(first, "n4")
    stage.run(0.5)
    term, since = stage.leader.raft.current_term, world.now
    world.cuts.clear()
    assert stage.until(stage.agreed, 20)
    assert stage.leader.raft.current_term - term <= 1 + (world.now - since) / world.timing.quorum


def test_a_re_added_server_does_not_lead_based_on_its_former_voter_role() -> None:
    """Its first snapshot predates its removal and lists it as a voter, as does a lagging server (seed 708878)."""
    stage = Stage(20, random.Random(20), 3, keep_bytes=0)
    world, leader = stage.world, stage.leader
    target, behind = (world.nodes[n] for n in stage.others(leader.id))

    def changed(change: Callable[[Configuration], Configuration]) -> None:
        world.change(leader, change)
        assert stage.until(lambda: leader.raft.history.latest_index <= leader.raft.commit, 2)

    world.add("n7")
    changed(add_learner("n7"))
    assert stage.until(lambda: leader.raft.leadership.progress["n7"].match >= leader.raft.commit, 3)
    stage.run(0.2)
    world.isolate({behind.id})
    leader.run(leader.raft.request_snapshot)
    assert stage.until(lambda: leader.raft.snapshot is not None, 2)
    changed(lambda old: membership.with_role(old, "n7", Role.VOTER))
    changed(lambda old: membership.remove(old, target.id))
    target.kill()
    target.wipe()
    changed(add_learner(target.id))
    leader.raft.leadership.restart(target.id, leader.clock())
    last = leader.raft.snapshot.index
    world.drops.append(lambda _s, d, m: d == target.id and isinstance(m, t.Append) and m.prev_index == last)
    target.lost = ""
    target.start()
    assert stage.until(lambda: target.raft.log.last == last, 3)
    assert target.id in target.raft.history.latest.voters
    world.cuts.clear()
    world.cut({target.id, behind.id}, {leader.id, "n7"})
    assert not stage.until(stage.leads(target.id, behind.id), 5)
    world.cuts.clear()
    world.drops.clear()
    assert stage.until(stage.agreed, 5)
