# SPDX-License-Identifier: Apache-2.0
"""Tests that repair hints never advise wiping what may be the only copy of the data."""

from __future__ import annotations

import pytest

from holdfast.consensus.types import MEMBERSHIP, Configuration, Entry, Member, Recovered, Role, Snapshot
from holdfast.consensus.wal.repair_hints import last_configuration, repair_hint


def configuration(voters: str, others: str = "") -> Configuration:
    members = [Member(v, v, Role.VOTER) for v in voters] + [Member(o, o, Role.LEARNER) for o in others]
    return Configuration("c", tuple(members))


@pytest.mark.parametrize("found", [configuration("a"), configuration("a", "b")])
def test_the_only_voter_is_never_to_be_wiped(found: Configuration) -> None:
    assert "do not wipe it" in repair_hint("a", found)
    assert "wipe this server" not in repair_hint("a", found)


@pytest.mark.parametrize(
    ("found", "named"),
    [
        (configuration("abc"), "the other voters are b, c: "),
        (configuration("bc"), "the other voters are b, c"),
        (None, ""),
    ],
)
def test_wiping_is_advised_only_if_the_cluster_works_without_the_server(
    found: Configuration | None, named: str
) -> None:
    said = repair_hint("a", found)
    assert said.startswith(named)
    assert "if the cluster works without this server, wipe this server" in said
    assert "if not, keep its directory" in said


def test_the_newest_configuration_counts() -> None:
    change = Entry(bytes([MEMBERSHIP]) + configuration("ab").pack(), 2, 1)
    snapshot = Snapshot(1, 1, "f", 1, "s", configuration("a"), 1)
    assert last_configuration(Recovered([])) is None
    assert last_configuration(Recovered([Entry(b"\1", 1, 0)])) is None
    assert last_configuration(Recovered([Entry(b"\1", 1, 0)], snapshot=snapshot)) == configuration("a")
    assert last_configuration(
        Recovered([Entry(b"\1", 1, 0), change, Entry(b"\0x", 3, 1)], snapshot=snapshot)
    ) == configuration("ab")
