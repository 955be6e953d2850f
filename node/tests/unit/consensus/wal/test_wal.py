# SPDX-License-Identifier: Apache-2.0
"""Tests of the write-ahead log with a power cut at every point and damage in every region.

The method follows ALICE, Pillai et al. 2014.

A workload of flushes (entries, terms, truncations, snapshots, resets) runs on a simulated disk that loses, keeps or
tears unsynced data. The recovered log must match a prefix of the records, and that prefix must include every synced
record.
"""

from __future__ import annotations

import contextlib
import errno
import random
import re
from collections.abc import Callable

import pytest

from holdfast.consensus.types import Configuration, Entry, Recovered, Snapshot, WalError
from holdfast.consensus.wal import replay, writer
from holdfast.consensus.wal.resource_errors import ResourceExhaustedError
from tests.sim.disk import PowerLoss, SimDisk

SEGMENT = 2048
CONFIGURATION = Configuration("cl", ())
Say = Callable[["Model"], None]


@pytest.fixture(autouse=True)
def _small_segments(monkeypatch: pytest.MonkeyPatch) -> None:
    """Remove the segment slack, which would hide rolling and recycling."""
    monkeypatch.setattr(writer, "SLACK", 0)


class Model:
    """The expected state of the log after each record."""

    def __init__(self) -> None:
        self.entries: dict[int, tuple[int, bytes]] = {}
        self.last, self.last_term = 1, 0
        self.term, self.voted = 0, ""
        self.snapshot = 0
        self.history: list[tuple[object, ...]] = [self.contents()]

    def contents(self) -> tuple[object, ...]:
        kept = {i: e for i, e in self.entries.items() if i > self.snapshot}
        return (tuple(sorted(kept.items())), self.last, self.last_term, self.term, self.voted, self.snapshot)

    def note(self) -> None:
        self.history.append(self.contents())


def contents_of(recovered: Recovered) -> tuple[object, ...]:
    base = recovered.snapshot.index if recovered.snapshot else 0
    tail = recovered.entries[-1]
    kept = [(e.index, (e.term, e.command)) for e in recovered.entries[1:] if e.index > base]
    return (tuple(kept), tail.index, tail.term, recovered.term, recovered.voted_for or "", base)


class Workload:
    """One random run against a `Wal`; `synced` is how many records were durable when it ended."""

    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)
        self.model = Model()
        self.synced = 0
        self.noted = 0

    def snapshot(self, index: int, term: int) -> Snapshot:
        return Snapshot(index, term, f"snap-{index}.state", 1, "ab", CONFIGURATION, 0)

    def record(self, log: writer.Wal) -> None:
        rng, model = self.rng, self.model
        kind = rng.random()
        if kind < 0.6 or model.last < 4:
            index, term = model.last + 1, max(model.last_term, model.term)
            command = b"\x00" + rng.randbytes(rng.choice([5, 60, 300]))
            log.entry(Entry(command, index, term))
            model.entries[index] = (term, command)
            model.last, model.last_term = index, term
        elif kind < 0.75:
            model.term += 1
            model.voted = rng.choice("abc")
            log.meta(model.term, model.voted)
        elif kind < 0.85 and model.last > max(model.snapshot, 2):
            index = rng.randint(max(model.snapshot, 1) + 1, model.last)
            before = model.entries.get(index - 1, (0, b""))[0] if index - 1 > 1 else 0
            log.cut(index, before)
            model.entries = {i: e for i, e in model.entries.items() if i < index}
            model.last, model.last_term = index - 1, before
        elif kind < 0.97:
            if model.last <= model.snapshot + 1:
                return
            index = rng.randint(model.snapshot + 1, model.last)
            keep_from = rng.randint(max(2, index - 3), index + 1)
            log.snap(self.snapshot(index, model.entries[index][0] if index > 1 else 0), keep_from)
            model.snapshot = index
        else:
            index, term = model.last + rng.randint(1, 5), max(model.last_term, model.term)
            log.reset(self.snapshot(index, term))
            model.snapshot = model.last = index
            model.last_term = term
            model.entries = {index: (term, b"")}
        model.note()

    def run(self, log: writer.Wal, flushes: int) -> None:
        for _ in range(flushes):
            for _ in range(self.rng.randint(1, 4)):
                self.record(log)
            self.noted = len(self.model.history)
            if log.pending:
                log.write(log.take())
            self.synced = self.noted
            log.prepare()
            if self.rng.random() < 0.1:
                log.capacity(SEGMENT)  # a nearly full disk: the event loop makes the spare


def opened(seed: int) -> tuple[SimDisk, writer.Wal]:
    disk = SimDisk(random.Random(seed))
    writer.create(disk, "cl", "n1", SEGMENT)
    return disk, replay.recover(disk, SEGMENT)[0]


@pytest.mark.parametrize("seeds", [range(1), pytest.param(range(1, 12), marks=pytest.mark.slow)])
def test_every_cut_point_leaves_a_prefix_with_everything_that_was_synced(seeds: range) -> None:
    tried = 0
    for seed in seeds:
        disk, log = opened(seed)
        before = disk.calls
        Workload(seed).run(log, 40)
        calls = disk.calls - before
        assert any(name.startswith(writer.SPARE) for name in disk.list()) or seed  # the runs do roll and recycle
        for point in range(calls):
            for luck in range(2):
                disk, log = opened(seed * 7919 + luck)
                work = Workload(seed)
                disk.crash_after = point
                with pytest.raises(PowerLoss):
                    work.run(log, 40)
                disk.power_loss()
                _, recovered = replay.recover(disk, SEGMENT)
                allowed = work.model.history[max(0, work.synced - 1) :]
                assert contents_of(recovered) in allowed, (seed, point, luck)
                assert (recovered.cluster_id, recovered.node_id) == ("cl", "n1")
                tried += 1
    assert tried > 125 * len(seeds)


def test_a_second_power_cut_during_and_after_recovery() -> None:
    for seed in range(150):
        rng = random.Random(seed)
        disk, log = opened(seed)
        work = Workload(seed)
        disk.crash_after = rng.randint(10, 90)
        with pytest.raises(PowerLoss):
            work.run(log, 60)
        disk.power_loss()
        disk.crash_after = rng.randint(0, 2)
        with contextlib.suppress(PowerLoss):
            replay.recover(disk, SEGMENT)
        disk.power_loss()
        log, recovered = replay.recover(disk, SEGMENT)
        said = contents_of(recovered)
        assert said in work.model.history[max(0, work.synced - 1) :]
        tail = recovered.entries[-1]
        new = Entry(b"\x00after", tail.index + 1, max(tail.term, recovered.term))
        log.entry(new)
        log.write(log.take())
        disk.power_loss()
        assert replay.recover(disk, SEGMENT)[1].entries[-1] == new


@pytest.mark.parametrize("lose", [True, False])
def test_the_check_itself_sees_a_disk_that_lies_about_syncs(lose: bool) -> None:
    """With fdatasync doing nothing the same check must fail somewhere, or it proves nothing."""
    lost = 0
    for seed in range(40):
        disk, log = opened(seed)
        disk.lose_syncs = lose
        work = Workload(seed)
        work.run(log, 10)
        disk.power_loss()
        try:
            recovered = replay.recover(disk, SEGMENT)[1]
        except WalError:
            lost += 1
            continue
        lost += contents_of(recovered) not in work.model.history[max(0, work.synced - 1) :]
    assert (lost > 5) is lose


def test_creation_is_all_or_nothing() -> None:
    for point in range(8):
        for luck in range(10):
            disk = SimDisk(random.Random(luck))
            disk.crash_after = point
            first = [Entry(b"\x02" + Configuration("cl", ()).pack(), 2, 1)]
            done = False
            try:
                writer.create(disk, "cl", "n1", SEGMENT, first, 1)
                done = True
            except PowerLoss:
                pass
            disk.power_loss()
            assert writer.exists(disk) or not done
            if writer.exists(disk):
                recovered = replay.recover(disk, SEGMENT)[1]
                assert (recovered.entries[1:], recovered.term) == (first, 1)


def test_a_disk_that_is_full_now_and_then_loses_nothing() -> None:
    """The disk is copy-on-write, so even allocated blocks refuse writes. A flush is retried, or the server restarts."""
    waited = restarted = 0
    for seed in range(150):
        disk, log = opened(seed)
        disk.copies = True
        work, rng = Workload(seed), random.Random(seed)
        for _ in range(40):
            for _ in range(rng.randint(1, 4)):
                work.record(log)
            if not log.pending:
                continue
            batch = log.take()
            if rng.random() < 0.3:
                disk.capacity -= disk.free() - rng.randint(0, 900)
            if not log.try_write(batch):
                waited += 1
                if rng.random() < 0.2:
                    break
                disk.capacity = 1 << 40
                assert log.try_write(batch)
            work.synced = len(work.model.history)
            disk.capacity = 1 << 40
        if rng.random() < 0.5:
            disk.power_loss()
        try:
            log, recovered = replay.recover(disk, SEGMENT)
            restarted += disk.capacity < 1 << 40
        except ResourceExhaustedError:
            disk.capacity = 1 << 40
            log, recovered = replay.recover(disk, SEGMENT)
        assert contents_of(recovered) in work.model.history[max(0, work.synced - 1) :], seed
        disk.capacity = 1 << 40
        tail = recovered.entries[-1]
        new = Entry(b"\x00after", tail.index + 1, max(tail.term, recovered.term))
        log.entry(new)
        log.write(log.take())
        disk.power_loss()
        assert replay.recover(disk, SEGMENT)[1].entries[-1] == new, seed
    assert waited > 200
    assert restarted > 20


@pytest.mark.parametrize("room", [40, 1 << 40])
def test_torn_flush_remains_are_never_read_even_without_space_to_zero_them(room: int) -> None:
    """Its second record would fit behind the first one of the next flush."""
    disk, log = opened(1)
    name, before = writer.segment_name(1), log._segments[-1].end
    for index in (2, 3):
        log.entry(Entry(b"\x00" + bytes(100), index, 1))
    log.write(log.take())
    disk.rot(name, before + writer._FLUSH_SIZE + 50)
    disk.copies, disk.capacity = True, disk.capacity - disk.free() + room
    log = replay.recover(disk, SEGMENT)[0]
    disk.capacity = 1 << 40
    new = Entry(b"\x00" + bytes(100 - writer._FLUSH_SIZE), 2, 1)
    log.entry(new)
    log.write(log.take())
    assert replay.recover(disk, SEGMENT)[1].entries[-1] == new


# --- damage ---


def several_segments() -> tuple[SimDisk, list[str]]:
    disk, log = opened(3)
    for index in range(2, 90):
        log.entry(Entry(b"\x00" + bytes([index]) * 200, index, 1))
        log.write(log.take())
    names = [n for n in disk.list() if n.startswith("wal-")]
    assert len(names) > 4
    return disk, names


def end_of(disk: SimDisk, name: str) -> int:
    """Return the offset at which a segment's records end."""
    return [after for _, _, _, after in replay._records(int(name[4:-4]), disk.read(name))][-1]


@pytest.mark.parametrize("step", [31, pytest.param(3, marks=pytest.mark.slow)])
def test_bit_rot_in_every_region_is_refused_with_file_and_offset(step: int) -> None:
    disk, names = several_segments()
    pristine = {name: disk.read(name) for name in names}
    whole = replay.recover(disk, SEGMENT)[1].entries
    for name in names:
        for offset in range(0, end_of(disk, name), step):
            disk.rot(name, offset)
            with pytest.raises(WalError) as caught:
                replay.recover(disk, SEGMENT)
            said = str(caught.value)
            assert re.match(r"error_code=damaged_data: wal-\d{16}\.seg: offset \d+", said), said
            assert "wipe this server and join it again" in said
            disk.write(name, 0, pristine[name])
    assert replay.recover(disk, SEGMENT)[1].entries == whole


def test_torn_flush_remains_are_erased_after_a_recovery_whose_sync_failed() -> None:
    """The first recovery's zeros are only in the page cache, but the kernel considers them written.

    The simulator shows this with seed 31505.
    """
    for seed in range(20):
        disk, _ = opened(seed)
        name = writer.segment_name(1)
        end = end_of(disk, name)
        disk.write(name, end + 40, b"torn" * 200)
        disk.sync(name)
        disk.error_after = 2
        with pytest.raises(OSError, match="error"):
            replay.recover(disk, SEGMENT)
        replay.recover(disk, SEGMENT)
        disk.power_loss()
        assert not any(disk.read(name, end))


def test_a_damaged_last_flush_counts_as_torn_until_it_is_marked() -> None:
    disk, names = several_segments()
    whole = replay.recover(disk, SEGMENT)
    log, last = whole[0], whole[1].entries[-1]
    log.entry(Entry(b"\x00new", last.index + 1, 1))
    log.write(log.take())
    before = disk.read(names[-1])
    disk.rot(names[-1], end_of(disk, names[-1]) - 1)
    assert replay.recover(disk, SEGMENT)[1].entries[-1] == last
    disk.write(names[-1], 0, before)
    log.note_end()
    disk.rot(names[-1], end_of(disk, names[-1]) - 1)
    with pytest.raises(WalError, match="the disk has lost data"):
        replay.recover(disk, SEGMENT)


def test_damage_in_the_only_segment_names_the_offset() -> None:
    disk, log = opened(1)
    for index in range(2, 6):
        log.entry(Entry(b"\x00abc", index, 1))
        log.write(log.take())
    start = next(o for o, kind, _, _ in replay._records(1, disk.read(writer.segment_name(1))) if kind == writer.ENTRY)
    disk.rot(writer.segment_name(1), start + 12)
    with pytest.raises(WalError, match=rf"{writer.segment_name(1)}: offset {start} is damaged but was durable up to"):
        replay.recover(disk, SEGMENT)


def test_a_corrupt_header_in_the_newest_segment_is_reported_as_damage() -> None:
    disk, names = several_segments()
    disk.rot(names[-1], 12)
    with pytest.raises(WalError, match=f"{names[-1]}: offset 0 is damaged"):
        replay.recover(disk, SEGMENT)
    assert names[-1] in disk.list()


def test_a_segment_whose_creation_was_cut_off_is_removed_with_a_warning() -> None:
    disk, names = several_segments()
    disk.create(writer.segment_name(int(names[-1][4:-4]) + 1), SEGMENT)
    recovered = replay.recover(disk, SEGMENT)[1]
    assert [w for w in recovered.warnings if "creation had not finished" in w]
    assert [n for n in disk.list() if n.startswith("wal-")] == names


def test_missing_and_mixed_up_files() -> None:
    disk, names = several_segments()
    content = disk.read(names[2])
    disk.remove(names[2])
    with pytest.raises(WalError, match=f"{names[2]} is missing .*{names[3]}"):
        replay.recover(disk, SEGMENT)
    disk.create(names[2], SEGMENT)
    disk.write(names[2], 0, disk.read(names[1]))
    with pytest.raises(WalError, match=names[2]):  # its records are seeded with another sequence number
        replay.recover(disk, SEGMENT)
    disk.write(names[2], 0, content)
    replay.recover(disk, SEGMENT)
    other, log = opened(9)
    for index in range(2, 90):
        log.entry(Entry(b"\x00other" * 40, index, 9))
        log.write(log.take())
    disk.write(names[2], 0, other.read(names[2]))
    with pytest.raises(WalError, match="entries are lost"):
        replay.recover(disk, SEGMENT)


def test_a_segment_of_another_server_is_refused() -> None:
    disk, names = several_segments()
    sequence = int(names[-1][4:-4])
    prev = replay.recover(disk, SEGMENT)[1].entries[-1]
    head = writer.Head("cl", "n2", prev.index, prev.term)
    new = writer.segment_name(sequence + 1)
    disk.create(new, SEGMENT)
    disk.write(new, 0, writer.record(sequence + 1, writer.HEAD, head.pack(sequence + 1)))
    with pytest.raises(
        WalError, match=f"{new}: offset 0: this write-ahead log segment belongs to another server or cluster"
    ):
        replay.recover(disk, SEGMENT)


def test_no_segments_and_stray_files() -> None:
    disk = SimDisk(random.Random(1))
    with pytest.raises(WalError, match="no segments"):
        replay.recover(disk, SEGMENT)
    disk, names = several_segments()
    disk.create(names[0] + ".bak", 0)
    with pytest.raises(WalError, match=r"\.bak is not a write-ahead log segment"):
        replay.recover(disk, SEGMENT)


def test_a_log_whose_snapshot_is_missing_is_refused() -> None:
    disk, names = several_segments()
    for name in names[:2]:
        disk.remove(name)
    with pytest.raises(WalError, match="no snapshot covers the earlier entries"):
        replay.recover(disk, SEGMENT)


# --- segments come and go ---


def test_recycled_files_never_bring_old_records_back() -> None:
    disk, log = opened(5)
    index = 1
    for _ in range(300):
        index += 1
        log.entry(Entry(b"\x00" + index.to_bytes(4, "big") * 30, index, 1))
        if index % 10 == 0:
            log.snap(Snapshot(index - 5, 1, f"s{index}", 1, "", CONFIGURATION, 0), index - 4)
        log.write(log.take())
        if index % 7 == 0:
            disk.power_loss()
            log, recovered = replay.recover(disk, SEGMENT)
            assert recovered.entries[-1].index == index
            assert all(e.command == b"\x00" + e.index.to_bytes(4, "big") * 30 for e in recovered.entries[1:])
    names = disk.list()
    assert len([n for n in names if n.startswith("wal-")]) < 6  # old segments go
    assert 1 <= len([n for n in names if n.startswith(writer.SPARE)]) <= writer.SPARES


def test_truncation_into_a_deleted_segment() -> None:
    """The truncation record is in the newest segment.

    The truncated entries are in one that a later snapshot made obsolete.
    """
    disk, log = opened(6)
    for index in range(2, 12):
        log.entry(Entry(b"\x00" + bytes(250), index, 1))
        log.write(log.take())
    log.cut(5, 1)
    for index in range(5, 30):
        log.entry(Entry(b"\x00new" + bytes(200), index, 2))
        log.write(log.take())
    before = replay.recover(disk, SEGMENT)[1]
    log.snap(Snapshot(25, 2, "s", 1, "", CONFIGURATION, 0), 24)
    log.write(log.take())
    assert writer.segment_name(1) not in disk.list()
    recovered = replay.recover(disk, SEGMENT)[1]
    assert recovered.entries[-1] == before.entries[-1]
    assert recovered.entries[0].index <= 23
    assert all(e.command.startswith(b"\x00new") for e in recovered.entries[1:] if e.index >= 5)


def test_reset_replaces_everything() -> None:
    disk, log = opened(7)
    for index in range(2, 20):
        log.entry(Entry(b"\x00" + bytes(150), index, 1))
        log.write(log.take())
    log.reset(Snapshot(100, 4, "s", 1, "", CONFIGURATION, 0))
    log.entry(Entry(b"\x00x", 101, 4))
    log.write(log.take())
    recovered = replay.recover(disk, SEGMENT)[1]
    assert [(e.index, e.term) for e in recovered.entries] == [(100, 4), (101, 4)]
    assert recovered.commit == 100
    assert recovered.snapshot is not None
    for index in range(102, 140):
        log.entry(Entry(b"\x00" + bytes(150), index, 4))
        log.write(log.take())
    assert replay.recover(disk, SEGMENT)[1].entries[-1].index == 139


def test_a_batch_larger_than_a_segment_gets_one_of_its_own() -> None:
    disk, log = opened(8)
    log.entry(Entry(b"\x00" + bytes(10 * SEGMENT), 2, 1))
    log.write(log.take())
    assert replay.recover(disk, SEGMENT)[1].entries[-1].index == 2


def test_removed_and_votes_survive_rolling() -> None:
    disk, log = opened(9)
    log.meta(7, "n3")
    log.mark_removed()
    log.leader_commit(77)
    for index in range(2, 40):
        log.entry(Entry(b"\x00" + bytes(150), index, 7))
        log.snap(Snapshot(index, 7, "s", 1, "", CONFIGURATION, 0), index + 1)
        log.write(log.take())
    recovered = replay.recover(disk, SEGMENT)[1]
    assert (recovered.term, recovered.voted_for, recovered.removed) == (7, "n3", True)
    # the leader's commit index is independent of this log's
    assert (recovered.leader_commit, recovered.commit) == (77, 39)


class LimitedDisk(SimDisk):
    """A disk that refuses to allocate more than its free space."""

    def create(self, name: str, size: int) -> None:
        if size > self.free():
            raise OSError(errno.ENOSPC, "No space left on device")
        super().create(name, size)


@pytest.mark.slow
def test_granted_capacity_stays_writable_when_the_disk_fills_up(monkeypatch: pytest.MonkeyPatch) -> None:
    """Entries arrive as fast as they are granted, flushes lag, and a snapshot takes and releases all free space."""
    segment = 256 * 1024
    monkeypatch.setattr(writer, "SLACK", 16 * 1024)
    monkeypatch.setattr(writer, "MARGIN", 4 * segment)
    grown = 0
    for seed in range(80):
        rng = random.Random(seed)
        disk = LimitedDisk(rng, capacity=rng.randint(2, 16) * segment)
        writer.create(disk, "cl", "n1", segment)
        log = replay.recover(disk, segment)[0]
        index = granted = 1
        for _window in range(30):
            reserve = disk.capacity // 20
            left = log.capacity(disk.free() - reserve) - granted if disk.free() >= reserve else 0
            granted = 0
            taken = rng.random() < 0.3 and disk.free() < 4 * segment
            if taken:
                disk.create("snap", disk.free())
            for _ in range(rng.randint(0, 60)):
                size = rng.randint(1, 20_000)
                if size + 256 > left:
                    break
                left -= size + 256
                granted += size + 256
                index += 1
                log.entry(Entry(bytes(size), index, 1))
                if rng.random() < 0.3:
                    log.write(log.take())
            log.write(log.take())
            grown += granted > 0
            if "snap" in disk.list():
                disk.remove("snap")
        assert replay.recover(disk, segment)[1].entries[-1].index == index
    assert grown > 500


def test_pending_writes_to_a_slow_disk_count_against_capacity(monkeypatch: pytest.MonkeyPatch) -> None:
    """If a flush outlasts the interval between two free-space checks, its bytes must not be granted twice."""
    segment = 256 * 1024
    monkeypatch.setattr(writer, "SLACK", 16 * 1024)
    disk = LimitedDisk(random.Random(1), capacity=segment + 9500)
    writer.create(disk, "cl", "n1", segment)
    log = replay.recover(disk, segment)[0]
    log.entry(Entry(bytes(150_000), 2, 1))
    slow = log.take()
    granted = log.capacity(disk.free())
    assert granted > 50_000
    log.entry(Entry(bytes(granted - 256), 3, 1))
    log.write(slow)
    log.write(log.take())  # else a new segment is begun, for which there is no room
    assert replay.recover(disk, segment)[1].entries[-1].index == 3


def test_capacity_returns_when_space_is_freed(monkeypatch: pytest.MonkeyPatch) -> None:
    segment = 256 * 1024
    disk = LimitedDisk(random.Random(1), capacity=3 * segment + 8192)
    writer.create(disk, "cl", "n1", segment)
    log = replay.recover(disk, segment)[0]
    disk.create("ballast", 2 * segment)
    index = 1
    while log.capacity(disk.free()) > 20_000:
        index += 1
        log.entry(Entry(bytes(10_000), index, 1))
        log.write(log.take())
    assert index > 10
    disk.remove("ballast")
    assert log.capacity(disk.free()) == segment // 2
    assert [n for n in disk.list() if n.startswith(writer.SPARE)]
