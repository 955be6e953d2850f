# SPDX-License-Identifier: Apache-2.0
"""Tests of checking the write-ahead log, and of replacing it from memory, with a crash at every disk call."""

from __future__ import annotations

import random

import pytest

from holdfast.consensus.raft.log import RaftLog
from holdfast.consensus.types import Configuration, Snapshot, WalError
from holdfast.consensus.wal import replay, verify, writer
from tests.sim.disk import PowerLoss, SimDisk

SEGMENT = 1024


def flush(log: RaftLog) -> None:
    assert log.wal.try_write(log.take())


def filled(seed: int = 0) -> tuple[SimDisk, RaftLog]:
    """Return a compacted log of several segments, with a vote and a removal."""
    disk = SimDisk(random.Random(seed))
    writer.create(disk, "cl", "n1", SEGMENT)
    log = RaftLog(*replay.recover(disk, SEGMENT))
    log.setCurrentTerm(3, "n2")
    log.wal.mark_removed()
    for index in range(2, 20):
        log.add(bytes([0, index]) * 200, index, 3)
        log.setRaftCommitIndex(index - 1)
        if index == 12:
            log.snapshot_saved(Snapshot(10, 3, "snap-10.state", 1, "s", Configuration("cl", ()), 1), 200)
        flush(log)
    log.wal.note_end()
    assert len(segments(disk)) > 1
    return disk, log


def assert_complete(disk: SimDisk, log: RaftLog) -> None:
    recovered = replay.read(disk)
    assert (recovered.term, recovered.voted_for, recovered.removed, recovered.commit) == (3, "n2", True, 18)
    assert recovered.snapshot is not None
    assert recovered.entries[log.first - log.last :] == log[1:]


def segments(disk: SimDisk) -> list[str]:
    return [name for name in disk.list() if name.startswith("wal-")]


@pytest.mark.slow
def test_the_check_finds_every_damaged_byte_that_would_change_a_start() -> None:
    disk, log = filled()
    intact = replay.read(disk)
    assert verify.check_log(disk, log.wal, lambda _size: None) == []
    for name in [*segments(disk), "newest"]:
        for offset in [*range(40), *range(4096, 4136)] if name == "newest" else range(disk.size(name)):
            disk.rot(name, offset)
            damage = verify.check_log(disk, log.wal, lambda _size: None)
            assert [item.file for item in damage] == [name] or replay.read(disk) == intact
            disk.rot(name, offset)


@pytest.mark.parametrize("damaged", [False, True])
@pytest.mark.parametrize("power_loss", [False, True])
def test_a_crash_during_the_rewrite_loses_nothing(damaged: bool, power_loss: bool) -> None:
    """A damaged log stays as it was until the new segment has its name. From then on, the server starts."""
    for calls in range(100):
        disk, log = filled(calls)
        old = segments(disk)
        if damaged:
            disk.rot(old[1], 200)
        log.request_rewrite()
        disk.crash_after = calls
        try:
            flush(log)
        except PowerLoss:
            disk.crash_after = None
        else:
            assert len(segments(disk)) == 1
            break
        if power_loss:
            disk.power_loss()
        if damaged and segments(disk) == old:
            with pytest.raises(WalError, match=old[1]):
                replay.read(disk)
            continue
        assert_complete(disk, log)
        again = RaftLog(*replay.recover(disk, SEGMENT))
        assert verify.check_log(disk, again.wal, lambda _size: None) == []
        flush(again)
        assert segments(disk) == old or len(segments(disk)) == 1
        assert_complete(disk, log)
    assert 10 < calls < 99


def test_a_version_that_ignores_the_header_field_reads_the_same_log(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replay, "_holds_whole_log", lambda _disk, _name: False)
    disk, log = filled()

    def check_after_power_loss() -> None:
        left = disk.copy(random.Random(disk.calls))
        left.power_loss()
        assert_complete(left, log)

    disk.before_call = check_after_power_loss
    log.request_rewrite()
    flush(log)
    assert len(segments(disk)) == 1
    check_after_power_loss()


def test_damage_in_the_new_segment_does_not_pass_for_a_torn_write() -> None:
    disk, log = filled()
    outdated_marker = disk.read("newest")
    log.request_rewrite()
    flush(log)
    disk.write("newest", 0, outdated_marker)
    disk.rot(segments(disk)[0], 900)
    with pytest.raises(WalError, match="is damaged but was durable"):
        replay.read(disk)


def test_a_full_disk_leaves_the_log_as_it_was() -> None:
    disk, log = filled()
    names = disk.list()
    disk.capacity -= disk.free() - 100
    log.request_rewrite()
    flush(log)
    assert (log.wal.rewrite_error, disk.list()) == ("No space left on device", names)
    assert_complete(disk, log)
