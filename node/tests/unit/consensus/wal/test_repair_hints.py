# SPDX-License-Identifier: Apache-2.0
"""Tests that repair hints never advise wiping what may be the only copy of the data."""

from __future__ import annotations

import random

import pytest

from holdfast.consensus.types import MEMBERSHIP, Configuration, Entry, Member, Recovered, Role, Snapshot, WalError
from holdfast.consensus.wal import replay, writer
from tests.sim.disk import SimDisk


def configuration(voters: str) -> Configuration:
    return Configuration("c", tuple(Member(voter, voter, Role.VOTER) for voter in voters))


def test_the_advice_does_not_depend_on_the_members_before_the_damage() -> None:
    disk = SimDisk(random.Random(1))
    changes = [
        Entry(bytes([MEMBERSHIP]) + configuration(voters).pack(), index, 1)
        for index, voters in enumerate(("a", "ab", "abc"), 2)
    ]
    writer.create(disk, "c", "a", 4096, changes, 1)
    name = writer.segment_name(1)
    for change in changes:
        offset = disk.read(name).index(change.command)
        disk.rot(name, offset)
        with pytest.raises(WalError) as caught:
            replay.read(disk)
        disk.rot(name, offset)
        finding, _, advice = str(caught.value).partition("; ")
        assert finding.startswith(f"error_code=damaged_data: {name}: offset ")
        assert advice == (
            "if the cluster works without this server, wipe this server and join it again; if not, keep its "
            "directory, which may be the only copy"
        )


def test_the_newest_configuration_counts() -> None:
    change = Entry(bytes([MEMBERSHIP]) + configuration("ab").pack(), 2, 1)
    snapshot = Snapshot(1, 1, "f", 1, "s", configuration("a"), 1)
    sentinel = Entry(b"\1", 1, 0)
    assert Recovered([]).last_configuration() is None
    assert Recovered([sentinel]).last_configuration() is None
    assert Recovered([sentinel], snapshot=snapshot).last_configuration() == configuration("a")
    changed = Recovered([sentinel, change, Entry(b"\0x", 3, 1)], snapshot=snapshot)
    assert changed.last_configuration() == configuration("ab")
