# SPDX-License-Identifier: Apache-2.0
"""Tests that data from a later version is ignored or refused, and never causes damage (docs/decisions/0014)."""

from __future__ import annotations

import random
from typing import Any, NamedTuple

import msgpack
import pytest

from holdfast.consensus import types as t
from holdfast.consensus.raft import membership
from holdfast.consensus.transport import codec
from holdfast.consensus.transport.hello import Hello
from holdfast.consensus.wal import replay, writer
from tests.sim.disk import SimDisk

SEGMENT = 4096
LATER = t.FORMAT + 1


def test_fields_of_a_later_version_are_ignored() -> None:
    entry = t.Entry(b"\x00a", 8, 3)
    append = t.Append(3, 4, 7, 3, 6, [entry])
    packed = msgpack.unpackb(codec.encode(append))
    packed[6][0].append("more")
    assert codec.decode(msgpack.packb([*packed, {"more": 1}])) == append


def test_a_field_with_a_default_may_be_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    class Vote(NamedTuple):
        term: int
        transfer: bool
        since: int = 7

    monkeypatch.setitem(codec._KINDS, 7, (Vote, (int, bool, int)))
    assert tuple(codec.decode(msgpack.packb([7, 1, True]))) == (1, True, 7)
    with pytest.raises(codec.WireError, match=r"Vote message has too few fields \(1\)"):
        codec.decode(msgpack.packb([7, 1]))


def test_a_message_of_a_later_version_is_told_apart_from_garbage() -> None:
    with pytest.raises(codec.UnknownKindError, match="kind 99"):
        codec.decode(msgpack.packb([99, "anything"]))


def test_hellos() -> None:
    hello = Hello("n1", "cl", "a:1", "https://a:2", "9.9", LATER, seals=("static/a/1", "shamir"), term=7)
    packed = msgpack.unpackb(hello.pack())
    assert Hello.unpack(msgpack.packb([*packed, "more"])) == hello
    assert Hello.unpack(msgpack.packb(packed[:9])).seals == ()
    assert Hello.unpack(msgpack.packb(packed[:10])).term == 0
    assert packed == [LATER, "n1", "cl", "a:1", "https://a:2", "9.9", 0, 0, 1, ["static/a/1", "shamir"], 7], "as 0.10.0"
    assert Hello.unpack(msgpack.packb([7, *packed[1:]])).format == 7
    with pytest.raises(codec.WireError, match="reads data formats up to 6, and this version needs 7"):
        Hello.unpack(msgpack.packb([6, *packed[1:]]))


@pytest.mark.parametrize(("reads", "limit", "expected"), [(8, None, 8), (8, 7, 7), (6, 7, 6)])
def test_the_format_rises_to_what_all_members_read(reads: int, limit: int | None, expected: int) -> None:
    members = t.Member("n1", "a:1", t.Role.VOTER, 8), t.Member("n2", "b:1", t.Role.VOTER, reads)
    assert membership.finished(t.Configuration("cl", members), limit).format == expected


def test_a_configuration_keeps_what_a_later_version_has_stored() -> None:
    packed = msgpack.unpackb(t.Configuration("cl", (t.Member("n1", "a:1", t.Role.VOTER, key="k", since=7),)).pack())
    packed[1][0].append("zone a")
    known = t.Configuration.unpack(msgpack.packb([*packed, 42]))
    changed = membership.with_address(known, "n1", "b:1")
    assert msgpack.unpackb(changed.pack()) == [
        "cl", [["n1", "b:1", 0, t.BASE, "k", 7, "zone a"]], [], [], t.BASE, 42,
    ]  # fmt: skip


def member(name: str, reads: int) -> t.Member:
    return t.Member(name, f"{name}:1", t.Role.VOTER, reads)


def test_an_upgrade_is_finished_when_all_can_read_it_and_not_before() -> None:
    mixed = t.Configuration("cl", (member("n1", LATER), member("n2", t.FORMAT)), format=t.FORMAT)
    assert membership.finished(mixed) == mixed
    whole = membership.with_format(mixed, "n2", LATER)
    finished = membership.finished(whole)
    assert finished.format == LATER
    assert membership.finished(finished) == finished
    assert membership.change_error(whole, finished, "n1") is None
    back = membership.with_format(finished, "n2", t.FORMAT)
    assert f"server n2 reads formats up to {t.FORMAT}" in (membership.change_error(finished, back, "n1") or "")
    assert "to roll back, restore a snapshot" in (membership.change_error(finished, whole, "n1") or "")


def journal(*records: tuple[int, bytes]) -> SimDisk:
    """Return a disk with one log segment that ends with these records."""
    disk = SimDisk(random.Random(1))
    writer.create(disk, "cl", "n1", SEGMENT)
    name = writer.segment_name(1)
    end = replay.recover(disk, SEGMENT)[0]._segments[0].end
    for kind, payload in records:
        data = writer.record(1, kind, payload)
        disk.write(name, end, data)
        end += len(data)
    disk.sync(name)
    return disk


def contents(disk: SimDisk) -> dict[str, bytes]:
    return {name: disk.read(name) for name in disk.list()}


def configured(number: int) -> tuple[int, bytes]:
    command = bytes([t.MEMBERSHIP]) + t.Configuration("cl", (member("n1", number),), format=number).pack()
    return writer.ENTRY, writer.ENTRY_HEAD.pack(2, 1) + command


@pytest.mark.parametrize(
    ("record", "text"),
    [
        ((99, b"anything"), "a record of kind 99, which this version does not know: install the version that wrote it"),
        (
            configured(LATER),
            f"in format {LATER}, and this version reads formats up to {t.FORMAT}: install the version that the other",
        ),
    ],
)
def test_data_of_a_later_version_prevents_startup_and_is_left_unchanged(record: tuple[int, bytes], text: str) -> None:
    disk = journal(configured(t.FORMAT) if record[0] == 99 else record, *([record] if record[0] == 99 else []))
    disk.create(writer.segment_name(2), SEGMENT)  # what a crash has left would be cleared away otherwise
    before = contents(disk)
    with pytest.raises(t.WalError, match=text):
        replay.recover(disk, SEGMENT)
    assert contents(disk) == before


@pytest.mark.parametrize(("number", "text"), [(LATER, f"in format {LATER}"), (1, "before the first release")])
def test_the_format_of_a_segment(number: int, text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    disk = SimDisk(random.Random(1))
    with monkeypatch.context() as patch:
        patch.setattr(writer, "FORMAT", number)
        writer.create(disk, "cl", "n1", SEGMENT)
    before = contents(disk)
    with pytest.raises(t.WalError, match=text):
        replay.recover(disk, SEGMENT)
    assert contents(disk) == before


def test_extra_fields_of_known_records_are_ignored() -> None:
    vote: Any = msgpack.packb([5, "n1", "more"])
    disk = journal(configured(t.FORMAT), (writer.META, vote), (writer.COMMIT, writer.U64.pack(2) + b"more"))
    recovered = replay.recover(disk, SEGMENT)[1]
    assert (recovered.term, recovered.voted_for, recovered.commit) == (5, "n1", 2)
