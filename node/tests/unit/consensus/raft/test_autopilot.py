# SPDX-License-Identifier: Apache-2.0
"""Tests of autopilot's decisions."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from holdfast.consensus.raft.autopilot import Cleanup, Health, Promote, Settings, failure_tolerance, healthy, reconcile
from holdfast.consensus.types import Configuration, Member, Role
from holdfast.eventloop import clock
from holdfast.storage.raft.autopilot import Autopilot

RULES = Settings(True, 10.0, 60.0, 1000, 3, 10.0, 0.4)
WELL = Health(0.1, True, 100, 3, 100, 50.0)
DEAD = Health(100.0, False, 0, 0, 0, None)


def config(voters: str, learners: str = "", non_voters: str = "") -> Configuration:
    roles = [(Role.VOTER, voters), (Role.LEARNER, learners), (Role.NON_VOTER, non_voters)]
    return Configuration("cl", tuple(Member(i, f"{i}:1", role) for role, ids in roles for i in ids))


def decide(
    configuration: Configuration, servers: dict[str, Health], now: float = 100.0, since: float = 0.0, **rules: Any
) -> Promote | Cleanup | None:
    return reconcile(configuration, servers, now, since, replace(RULES, **rules))


def test_a_learner_is_promoted_when_caught_up_and_stable() -> None:
    now = config("a", "b")
    assert decide(now, {"b": WELL}) == Promote("b")
    assert decide(now, {"b": replace(WELL, match=99, behind=0.4)}) == Promote("b")  # writes go on all the time
    assert decide(now, {"b": replace(WELL, match=99, behind=0.5)}) is None
    assert decide(now, {"b": replace(WELL, stable_since=None)}) is None
    assert decide(now, {"b": replace(WELL, stable_since=95.0)}) is None
    assert decide(now, {"b": replace(WELL, stable_since=95.0)}, since=95.0) == Promote("b")
    assert decide(now, {}) is None
    assert decide(config("a", "", "b"), {"b": WELL}) is None


def test_dead_servers_are_removed_non_voters_first_and_only_if_enabled() -> None:
    now = config("abcde", "", "f")
    servers = dict.fromkeys("bcd", WELL) | {"e": DEAD, "f": DEAD}
    assert decide(now, servers) == Cleanup("f")
    assert decide(config("abcde"), servers) == Cleanup("e")
    assert decide(now, servers, cleanup_dead_servers=False) is None
    assert decide(config("abcde"), servers, min_quorum=5) is None


@pytest.mark.parametrize(("voters", "dead"), [("abc", "b"), ("abcd", "bc"), ("abcde", "bcd"), ("abcdef", "bcd")])
def test_cleanup_is_skipped_if_too_few_would_remain_or_half_are_dead(voters: str, dead: str) -> None:
    servers = {i: DEAD if i in dead else WELL for i in voters[1:]}
    assert decide(config(voters), servers) is None


@given(st.sets(st.sampled_from("bcdefgh")), st.sets(st.sampled_from("bcdefgh")), st.integers(0, 7))
def test_cleanup_never_removes_a_live_server_nor_goes_below_its_limits(
    others: set[str], dead: set[str], minimum: int
) -> None:
    voters = "a" + "".join(sorted(others))
    step = decide(config(voters), {i: DEAD if i in dead else WELL for i in others}, min_quorum=minimum)
    if isinstance(step, Cleanup):
        assert step.node_id in dead & others
        assert len(voters) - 1 >= max(3, minimum)
        assert 2 * len(dead & others) < len(voters)


@pytest.mark.parametrize(
    ("change", "well"),
    [
        ({}, True),
        ({"answered": False}, False),
        ({"contact_age": 10.5}, False),
        ({"last_term": 9}, False),
        ({"match": 0}, False),
    ],
)
def test_health(change: dict[str, object], well: bool) -> None:
    assert healthy(replace(WELL, **change), 1100, 3, RULES) is well


@pytest.mark.parametrize(
    ("voters", "well", "tolerance"),
    [("a", "a", 0), ("abc", "abc", 1), ("abc", "ab", 0), ("abc", "a", 0), ("abcde", "abcde", 2), ("abcde", "abcd", 1)],
)
def test_failure_tolerance(voters: str, well: str, tolerance: int) -> None:
    assert failure_tolerance(config(voters, "z"), dict.fromkeys(well + "z", True)) == tolerance


@pytest.mark.parametrize(
    ("voters", "well", "cut", "tolerance"),
    [
        ("abc", "abc", ["ab"], 0),
        ("abc", "abc", ["ab", "bc", "ac"], 0),
        ("abc", "ab", ["ab"], 0),
        ("abcd", "abcd", ["ab"], 1),
        ("abcd", "abcd", ["ab", "ac", "ad"], 0),
        ("abcde", "abcde", ["ab"], 2),
        ("abcde", "abcde", ["ab", "ac"], 1),
        ("abcde", "abcde", ["ab", "cd"], 2),
        ("abcde", "abcde", ["ab", "ac", "ad", "ae"], 1),
        ("abcde", "abcde", ["ab", "bc", "cd", "de", "ea"], 1),
    ],
)
def test_failure_tolerance_counts_links_between_voters(voters: str, well: str, cut: list[str], tolerance: int) -> None:
    """Three servers of which two cannot reach each other stop when the third fails."""
    apart = {frozenset(pair) for pair in cut}
    found = failure_tolerance(config(voters, ""), dict.fromkeys(well, True), lambda *pair: frozenset(pair) not in apart)
    assert found == tolerance


@pytest.mark.parametrize("interval", [0.2, 30.0])
def test_silence_counts_only_while_the_leader_was_running(interval: float, monkeypatch: pytest.MonkeyPatch) -> None:
    now = [0.0]
    monkeypatch.setattr(clock, "now", lambda: now[0])
    autopilot = Autopilot("a", interval)

    def after(seconds: float, change: float = 0.0) -> float:
        """Run a round that itself takes `change` seconds. Server b has never responded; c responds now."""
        now[0] += seconds
        found = autopilot._listen({"b": replace(DEAD, contact_age=now[0]), "c": replace(WELL, contact_age=0.01)})
        now[0] += change
        autopilot._ended = now[0]
        assert found["c"].contact_age <= 0.01
        return found["b"].contact_age

    assert after(interval, change=10) == pytest.approx(interval)
    assert after(interval) == pytest.approx(2 * interval + 10)
    assert after(86_400) == pytest.approx(3 * interval + 11), "it was suspended for a day"
    for _ in range(100):
        after(interval)
    assert after(interval) == pytest.approx(104 * interval + 11)
