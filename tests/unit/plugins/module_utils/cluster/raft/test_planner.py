# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the membership planner on small clusters, with interruptions at every step."""

from __future__ import annotations

import dataclasses
import typing as t

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.planner import Step, after, next_step, plan
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting

IDS = [f"n{number}" for number in range(1, 8)]


def server(node_id: str, role: str = "voter", healthy: bool | None = True, leader: bool = False) -> Server:
    return Server(
        node_id, f"{node_id}:8201", role == "voter", leader, leader or healthy, permanent_non_voter=role == "non_voter"
    )


def view(*servers: Server) -> ClusterView:
    return ClusterView(tuple(sorted(servers, key=lambda s: s.node_id)))


def three(**healthy: bool | None) -> ClusterView:
    return view(*(server(i, leader=i == "n1", healthy=healthy.get(i, True)) for i in ("n1", "n2", "n3")))


@st.composite
def situations(draw: st.DrawFn) -> tuple[ClusterView, dict[str, str]]:
    """Generate a cluster with a leader, and desired states for some servers.

    An unknown server may be requested as absent.
    """
    count = draw(st.integers(1, 6))
    servers = [server("n1", leader=True)]
    for node_id in IDS[1:count]:
        role = draw(st.sampled_from(["voter", "voter", "voter", "learner", "non_voter"]))
        servers.append(server(node_id, role, healthy=draw(st.booleans() if role != "learner" else st.just(True))))
    wanted = draw(st.dictionaries(st.sampled_from(IDS[:count]), st.sampled_from(["voter", "non_voter", "absent"])))
    if draw(st.booleans()):
        wanted[IDS[count]] = "absent"
    return view(*servers), wanted


def reached(seen: ClusterView, wanted: t.Mapping[str, str]) -> bool:
    for node_id, role in wanted.items():
        found = seen.get(node_id)
        if role == "absent" and found is not None:
            return False
        if role == "voter" and (found is None or not found.voter):
            return False
        if role == "non_voter" and (found is None or found.voter or not found.permanent_non_voter):
            return False
    return True


@settings(max_examples=600)
@given(situations())
def test_a_plan_reaches_the_goal_and_never_loses_quorum(situation: tuple[ClusterView, dict[str, str]]) -> None:
    seen, wanted = situation
    try:
        steps = plan(seen, wanted)
    except Refused:
        return
    had_quorum = seen.has_quorum
    for step in steps:
        before, seen = seen, after(seen, step, wanted)
        assert seen.voters, f"{step} left no voter"
        assert seen.leader is not None, f"{step} removed the leader"
        changed = {s.node_id for s in before.voters} ^ {s.node_id for s in seen.voters}
        assert len(changed) <= 1, f"{step} changed {changed}"
        if had_quorum:
            assert seen.has_quorum, f"{step} lost the quorum"
    assert reached(seen, wanted)
    assert plan(seen, wanted) == []


@settings(max_examples=300)
@given(situations())
def test_replanning_after_an_interruption_gives_the_remaining_steps(
    situation: tuple[ClusterView, dict[str, str]],
) -> None:
    seen, wanted = situation
    try:
        steps = plan(seen, wanted)
    except Refused:
        return
    for done, step in enumerate(steps):
        assert plan(seen, wanted) == steps[done:]
        seen = after(seen, step, wanted)
    assert plan(seen, wanted) == []


@settings(max_examples=300)
@given(situations(), st.data())
def test_a_failure_in_the_middle_never_makes_a_step_unsafe(
    situation: tuple[ClusterView, dict[str, str]], data: st.DataObject
) -> None:
    """If a server dies between steps, the next step is either refused or preserves the remaining quorum."""
    seen, wanted = situation
    for _turn in range(20):
        try:
            step = next_step(seen, wanted)
        except Refused:
            return
        if step is None:
            return
        waited_for = seen.get(step.node_id)
        if step.action == "wait" and waited_for and not waited_for.healthy:
            return  # Autopilot never promotes it, so the run times out without a change.
        had_quorum, seen = seen.has_quorum, after(seen, step, wanted)
        assert seen.voters
        if had_quorum:
            assert seen.has_quorum
        alive = [s for s in seen.servers if s.healthy and not s.leader]
        if alive and data.draw(st.booleans()):
            dead = data.draw(st.sampled_from(alive))
            seen = seen.having(dataclasses.replace(dead, healthy=False))


def test_the_leader_leaves_last_after_leadership_moved() -> None:
    five = view(*(server(i, leader=i == "n1") for i in IDS[:5]))
    steps = plan(five, {"n1": "absent", "n4": "absent"})
    assert [str(step) for step in steps] == ["remove n4", "transfer n1", "remove n1"]


def test_dead_servers_are_removed_before_waiting_for_learners_and_removing_live_ones() -> None:
    seen = view(
        server("n1", leader=True),
        server("n2"),
        server("n3", healthy=False),
        server("n4"),
        server("n5"),
        server("n6", "learner"),
    )
    steps = plan(seen, {"n2": "absent", "n3": "absent", "n6": "voter"})
    assert [str(step) for step in steps] == ["remove n3", "wait n6", "remove n2"]


def test_a_server_that_never_joined_is_refused_before_any_step() -> None:
    with pytest.raises(Refused, match="not a member of this cluster: n8, n9; "):
        plan(three(n3=False), {"n3": "absent", "n9": "voter", "n8": "non_voter", "n7": "absent"})


def test_non_voters_leave_before_voters() -> None:
    seen = view(server("n1", leader=True), server("n2"), server("n3"), server("n4"), server("n5", "non_voter"))
    assert plan(seen, {"n2": "absent", "n5": "absent"}) == [Step("remove", "n5"), Step("remove", "n2")]


def test_role_changes_are_planned() -> None:
    seen = view(
        server("n1", leader=True), server("n2"), server("n3"), server("n4", "non_voter"), server("n5", "learner")
    )
    assert plan(seen, {"n4": "voter"}) == [Step("promote", "n4"), Step("wait", "n4")]
    assert plan(seen, {"n5": "voter"}) == [Step("wait", "n5")]
    assert plan(seen, {"n5": "non_voter"}) == [Step("demote", "n5")]
    assert plan(seen, {"n2": "non_voter"}) == [Step("demote", "n2")]
    assert plan(seen, {"n1": "non_voter"}) == [Step("transfer", "n1"), Step("demote", "n1")]


def test_unknown_servers_are_left_alone() -> None:
    assert plan(three(), {"n9": "absent"}) == []
    assert plan(three(), {"n2": "voter"}) == []


ALONE = view(server("n1", leader=True))
UNKNOWN = "cannot be known to be healthy"
NO_SUCCESSOR = "no other healthy voter"


@pytest.mark.parametrize(
    ("members", "wanted", "error", "error_with_force"),
    [
        (three(n3=False), {"n3": "absent"}, "", ""),
        (three(n3=None), {"n3": "absent"}, "", ""),
        (three(n2=False), {"n3": "absent"}, "after remove of n3 only 1 of 2", ""),
        (three(n2=False), {"n3": "non_voter"}, "after demote of n3", ""),
        (three(n2=False), {"n1": "absent"}, "after remove of n1 only 1 of 2", ""),
        (three(n2=False), {"n1": "absent", "n3": "non_voter"}, "after demote of n3", NO_SUCCESSOR),
        (three(n2=None), {"n3": "absent"}, UNKNOWN, ""),
        (three(n2=None), {"n3": "non_voter"}, UNKNOWN, ""),
        (three(n2=None, n3=None), {"n3": "absent"}, UNKNOWN, ""),
        (three(n2=False, n3=False), {"n2": "absent"}, "only 1 of 3 voters", ""),
        (three(n2=False, n3=False), {"n1": "absent"}, NO_SUCCESSOR, NO_SUCCESSOR),
        (three(n2=None, n3=None), {"n1": "non_voter"}, UNKNOWN, UNKNOWN),
        (three(n2=None, n3=None).having(server("n4", "non_voter")), {"n4": "absent"}, "", ""),
        (three(n2=False).having(server("n4", "non_voter")), {"n3": "absent"}, "only 1 of 2", ""),
        (three(n2=False).having(server("n4", "non_voter")), {"n3": "absent", "n4": "voter"}, "", ""),
        (ALONE.having(server("n2", healthy=False)), {"n2": "absent"}, "only 1 of 2 voters", ""),
        (ALONE.having(server("n2", healthy=None)), {"n2": "absent"}, UNKNOWN, ""),
        (ALONE, {"n1": "absent"}, "last voter", "last voter"),
        (ALONE, {"n1": "non_voter"}, "last voter", "last voter"),
        (ALONE.having(server("n2", "learner")), {"n1": "absent"}, "last voter", "last voter"),
        (three(), dict.fromkeys(IDS, "absent"), "last voter", "last voter"),
        (three(), {"n4": "voter"}, "not a member", "not a member"),
        (three().having(server("n4", "non_voter", healthy=False)), {"n4": "voter"}, "is not promoted", ""),
        # Autopilot gives it the vote only once it is healthy.
        (three().having(server("n4", "non_voter", healthy=None)), {"n4": "voter"}, "", ""),
    ],
)
def test_which_changes_are_safe(members, wanted, error, error_with_force):
    with expecting(error):
        assert plan(members, wanted)
    with expecting(error_with_force):
        assert plan(members, wanted, force=True)
