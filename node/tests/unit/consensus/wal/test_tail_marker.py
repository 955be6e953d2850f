# SPDX-License-Identifier: Apache-2.0
"""Tests that a write-ahead log that has lost its tail is refused, while one interrupted by a power cut is accepted."""

from __future__ import annotations

import random
from collections.abc import Callable

import pytest

from holdfast.consensus.types import Entry, WalError
from holdfast.consensus.wal import replay, writer
from holdfast.consensus.wal.tail_marker import NAME
from tests.sim.disk import SimDisk

SEGMENT = 2048


@pytest.fixture(autouse=True)
def _small_segments(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "SLACK", 0)


def write(log: writer.Wal, first: int, count: int) -> None:
    for index in range(first, first + count):
        log.entry(Entry(b"\x00" + bytes([index]) * 200, index, 1))
        log.write(log.take())


def journal(entries: int) -> tuple[SimDisk, list[str]]:
    disk = SimDisk(random.Random(1))
    writer.create(disk, "cl", "n1", SEGMENT)
    write(replay.recover(disk, SEGMENT)[0], 2, entries)
    return disk, [name for name in disk.list() if name.startswith("wal-")]


def cut(disk: SimDisk, name: str, size: int) -> None:
    data = disk.read(name)[:size]
    disk.create(name, 0)
    disk.write(name, 0, data)


def remove(disk: SimDisk, names: list[str]) -> None:
    for name in names:
        disk.remove(name)


LOSSES: dict[str, Callable[[SimDisk, list[str]], None]] = {
    "removed": lambda disk, names: disk.remove(names[-1]),
    "the last two removed": lambda disk, names: remove(disk, names[-2:]),
    "all removed": remove,
    "emptied": lambda disk, names: cut(disk, names[-1], 0),
    "cut off in its head": lambda disk, names: cut(disk, names[-1], 40),
    "cut off in its entries": lambda disk, names: cut(disk, names[-1], 500),
    "cut off behind its entries": lambda disk, names: cut(disk, names[-1], SEGMENT - 1),
    "zeroed": lambda disk, names: disk.write(names[-1], 0, bytes(SEGMENT)),
}


@pytest.mark.parametrize("entries", [4, 60])
@pytest.mark.parametrize("loss", LOSSES)
def test_a_wal_without_its_tail_is_refused_and_left_unchanged(entries: int, loss: str) -> None:
    disk, names = journal(entries)
    assert (len(names) > 3) == (entries > 4)
    LOSSES[loss](disk, names)
    before = {name: disk.read(name) for name in disk.list()}
    for _ in range(2):  # nor does a second try get further
        with pytest.raises(WalError, match=rf"{names[-1]}.*(restore|has lost data).*; if the cluster works without"):
            replay.recover(disk, SEGMENT)
    assert {name: disk.read(name) for name in disk.list()} == before


def test_an_earlier_copy_of_the_newest_segment_is_refused() -> None:
    disk, (name,) = journal(2)
    earlier = disk.read(name)
    log = replay.recover(disk, SEGMENT)[0]
    write(log, 4, 3)
    log.note_end()
    disk.write(name, 0, earlier)
    with pytest.raises(WalError, match=f"{name}: offset .* the disk has lost data"):
        replay.recover(disk, SEGMENT)


def test_without_the_marker_the_wal_cannot_be_verified_as_complete() -> None:
    disk, _ = journal(60)
    pristine = disk.read(NAME)
    disk.remove(NAME)
    with pytest.raises(
        WalError, match=r"newest is missing \(this file records where the Raft write-ahead log ends\): restore it"
    ):
        replay.recover(disk, SEGMENT)
    disk.create(NAME, len(pristine))
    with pytest.raises(WalError, match="newest is damaged"):
        replay.recover(disk, SEGMENT)
    for place in (0, 4096):  # a torn write leaves the other slot intact
        disk.write(NAME, 0, pristine)
        disk.write(NAME, place, b"\xff" * 20)
        assert replay.recover(disk, SEGMENT)[1].entries[-1].index == 61


def test_a_new_segment_not_yet_in_the_marker_is_not_a_loss() -> None:
    disk, names = journal(60)
    noted = disk.read(NAME)
    log, recovered = replay.recover(disk, SEGMENT)
    last = recovered.entries[-1].index
    write(log, last + 1, 20)
    begun = [name for name in disk.list() if name.startswith("wal-")]
    assert len(begun) > len(names)
    disk.write(NAME, 0, noted)
    assert replay.recover(disk, SEGMENT)[1].entries[-1].index == last + 20
    disk.remove(begun[-1])  # recovery has added it to the marker
    with pytest.raises(WalError, match=f"{begun[-1]}.* is missing"):
        replay.recover(disk, SEGMENT)
