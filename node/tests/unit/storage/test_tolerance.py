# SPDX-License-Identifier: Apache-2.0
"""Tests of the failure tolerance that autopilot reports while servers are sealed."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.storage.raft.autopilot import failure_tolerance
from tests.polling import eventually
from tests.unit.consensus.raft.test_autopilot import config

from .test_addresses import healthy, leader_of, three


@pytest.mark.parametrize(
    ("voters", "well", "unsealed", "cut", "tolerance"),
    [
        ("a", "a", "a", [], 0),
        ("abc", "abc", "abc", [], 1),
        ("abc", "abc", "ab", [], 1),
        ("abc", "abc", "bc", [], 1),
        ("abc", "abc", "a", [], 0),
        ("abc", "abc", "", [], 0),  # The leader has just been sealed.
        ("abc", "abcz", "az", [], 0),  # A server without a vote cannot lead.
        ("abc", "a", "a", [], 0),  # A new leader has not heard from the others yet.
        ("abcde", "abcde", "abc", [], 2),
        ("abcde", "abcde", "ab", [], 1),
        ("abcde", "abcd", "ae", [], 0),  # The other unsealed server has failed.
        ("abcde", "abcde", "ab", ["bc"], 1),
        ("abcde", "abcde", "ab", ["bc", "bd"], 0),  # Without a, only a sealed server reaches a quorum.
        ("abcde", "abcde", "de", ["ad", "bd"], 0),
        ("abcdefghijklmnop", "abcdefghijklmnop", "ab", [], 1),  # These are too many to try each combination.
    ],
)
def test_only_unsealed_voters_can_lead(voters: str, well: str, unsealed: str, cut: list[str], tolerance: int) -> None:
    apart = {frozenset(pair) for pair in cut}

    def linked(one: str, other: str) -> bool:
        return frozenset((one, other)) not in apart

    assert failure_tolerance(config(voters, "z"), dict.fromkeys(well, True), set(unsealed), linked) == tolerance


async def test_the_state_follows_the_seals_of_the_standbys(group: Any) -> None:
    await three(group)
    await eventually(lambda: healthy(group))
    leader = leader_of(group)
    first, second = (storage for storage in group.running.values() if storage is not leader)
    state = leader.membership.autopilot_state
    steps = [(first, False, 1, 1), (second, False, 2, 0), (first, True, 1, 1)]
    for standby, eligible, sealed_count, tolerance in steps:
        standby.high_availability.set_eligible(eligible)
        await eventually(lambda: sum(server.sealed for server in state().servers) == sealed_count)  # noqa: B023
        assert (state().healthy, state().failure_tolerance) == (True, tolerance)
