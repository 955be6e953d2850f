# SPDX-License-Identifier: Apache-2.0
"""Mutants of durability and its ordering."""

from __future__ import annotations

from typing import Any

from holdfast.consensus.raft import log as raft_log
from holdfast.consensus.raft import snapshots
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.wal import replay, writer
from tests.sim.disk import SimDisk
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant
from tests.sim.node import Node


@mutant("B12")
def fdatasync_does_nothing(patch: Patch) -> None:
    start = Node.start

    def start_without_sync(node: Node) -> None:
        start(node)
        node.disk.lose_syncs = True

    patch.setattr(Node, "start", start_without_sync)


@mutant("B12")
def acknowledge_before_sync(patch: Patch) -> None:
    patch.setattr(
        Raft,
        "_when_durable",
        lambda self, peer, message: self.network.send(peer, message) if message else self._count_vote(self.node_id),
    )


@mutant("B12")
def leader_counts_itself_before_sync(patch: Patch) -> None:
    patch.setattr(
        raft_log.RaftLog, "durable_index", property(lambda self: self.last, lambda _self, _value: None), raising=False
    )


@mutant("vote persistence")
def term_and_vote_are_not_recorded(patch: Patch) -> None:
    patch.setattr(writer.Wal, "meta", lambda self, _term, _vote: self.lsn)


@mutant("B4")
def log_behind_a_snapshot_is_dropped_at_start(patch: Patch) -> None:
    recover = replay.recover

    def forgetful(*arguments: Any) -> Any:
        log, result = recover(*arguments)
        if result.snapshot:
            keep = max(1, result.snapshot.index - result.entries[0].index + 1)
            del result.entries[keep:]
        return log, result

    patch.setattr(replay, "recover", forgetful)


@mutant("B4")
def old_snapshot_goes_before_the_new_is_recorded(patch: Patch) -> None:
    def drop(self: Any, name: str) -> None:
        current = self.snapshot.file if self.snapshot else None
        if name in self.disk.list() and name != current:
            self.disk.remove(name)
            self.disk.sync_dir()

    patch.setattr(snapshots.StateFiles, "_drop_file", drop)


@mutant("B12")
def failed_syncs_are_ignored(patch: Patch) -> None:
    plain = SimDisk.sync

    def lax(self: Any, name: str) -> None:
        try:
            plain(self, name)
        except OSError:
            if not name.startswith("wal-"):
                raise

    patch.setattr(SimDisk, "sync", lax)


@mutant("B12")
def failed_syncs_are_tried_again(patch: Patch) -> None:
    plain = SimDisk.sync

    def stubborn(self: Any, name: str) -> None:
        try:
            plain(self, name)
        except OSError:
            plain(self, name)

    patch.setattr(SimDisk, "sync", stubborn)


@mutant("B12")
def what_recovery_read_is_not_made_durable(patch: Patch) -> None:
    def zero_only(disk: Any, segment: Any, _last_flush: int) -> None:
        name = writer.segment_name(segment.sequence)
        if any(disk.read(name, segment.end)):
            disk.write(name, segment.end, bytes(segment.size - segment.end))
            disk.sync(name)

    patch.setattr(replay, "_settle_tail", zero_only)


@mutant("vote persistence")
def own_vote_counts_before_it_is_durable(patch: Patch) -> None:
    plain = Raft._when_durable

    def hasty(self: Any, peer: str, message: Any) -> None:
        if message is None:
            self._count_vote(self.node_id)
        else:
            plain(self, peer, message)

    patch.setattr(Raft, "_when_durable", hasty)


@mutant("log repair")
def cuts_are_not_recorded(patch: Patch) -> None:
    def forget(self: Any, index: int, prev_term: int) -> int:
        self._head.prev_index, self._head.prev_term = index - 1, prev_term
        return int(self.lsn)

    patch.setattr(writer.Wal, "cut", forget)


@mutant("journal")
def damage_passes_for_a_torn_tail(patch: Patch) -> None:
    patch.setattr(replay, "_durable_beyond", lambda *_arguments: None)
    patch.setattr(replay, "_check_end", lambda *_arguments: None)


@mutant("journal")
def nobody_notes_where_the_journal_ends(patch: Patch) -> None:
    patch.setattr(writer.Wal, "note_end", lambda self: None)


@mutant("names")
def names_of_new_segments_are_not_synced(patch: Patch) -> None:
    edit(patch, writer.Wal, "_roll", "self._disk.sync_dir()", "pass")


@mutant("names")
def names_that_recovery_read_are_not_synced(patch: Patch) -> None:
    edit(patch, replay, "_settle_tail", "disk.sync_dir()", "pass")


@mutant("names")
def names_of_dropped_segments_are_not_synced(patch: Patch) -> None:
    edit(patch, writer.Wal, "_drop", "self._disk.sync_dir()", "pass")


@mutant("journal")
def heads_are_not_synced_before_their_batch(patch: Patch) -> None:
    edit(patch, writer.Wal, "_roll", "self._disk.sync(spare)", "pass")


@mutant("journal")
def heads_say_what_their_batch_will(patch: Patch) -> None:
    edit(patch, writer.Wal, "take", "self.lsn, self._taken,", "self.lsn, self._head.copy(),")


@mutant("journal")
def recycled_records_read_like_new_ones(patch: Patch) -> None:
    edit(patch, writer, "record", "zlib.crc32(bytes([kind]), sequence & 0xFFFFFFFF)", "zlib.crc32(bytes([kind]))")
    edit(patch, replay, "_records", "zlib.crc32(bytes([kind]), sequence & 0xFFFFFFFF)", "zlib.crc32(bytes([kind]))")


@mutant("journal")
def what_a_torn_flush_left_stays(patch: Patch) -> None:
    edit(patch, replay, "_settle_tail", "disk.write(name, segment.end, bytes(segment.size - segment.end))", "None")


@mutant("journal")
def segments_go_one_too_early(patch: Patch) -> None:
    edit(patch, writer.Wal, "_drop", "self._segments[1].prev_index < index", "self._segments[0].prev_index < index")


@mutant("journal")
def the_end_is_noted_before_it_is_there(patch: Patch) -> None:
    edit(
        patch,
        writer.Wal,
        "write",
        "self._disk.sync(name)\n    segment.end += len(data)",
        "segment.end += len(data)\n    self.note_end()\n    self._disk.sync(name)",
    )


@mutant("journal")
def the_commit_index_outlives_its_entries(patch: Patch) -> None:
    """It is written before them, and believed although a torn flush has lost them."""
    edit(patch, replay, "_check", "max(1, min(result.commit, result.entries[-1].index))", "result.commit")
    edit(patch, writer.Wal, "take", "Batch(self._buffer,", "Batch(sorted(self._buffer, key=lambda r: r[0] != COMMIT),")


@mutant("room")
def a_full_disk_stops_the_server(patch: Patch) -> None:
    patch.setattr(writer, "with_reserve", lambda _disk, action: action())


@mutant("room")
def what_waits_for_room_counts_as_written(patch: Patch) -> None:
    edit(patch, writer.Wal, "try_write", "return False", "return True")
