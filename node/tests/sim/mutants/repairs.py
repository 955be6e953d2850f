# SPDX-License-Identifier: Apache-2.0
"""Mutants of the repair of damaged files."""

from __future__ import annotations

from holdfast.consensus.raft.log import RaftLog
from holdfast.consensus.raft.snapshots import StateFiles
from holdfast.consensus.wal import replay, writer
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("repair")
def a_repair_deletes_the_old_segments_first(patch: Patch) -> None:
    delete = "[self._disk.remove(segment_name(old.sequence)) for old in self._segments]"
    edit(patch, writer.Wal, "_rewrite", "pieces = ", f"{delete}; pieces = ")


@mutant("repair")
def a_repair_forgets_the_vote(patch: Patch) -> None:
    edit(patch, writer.Wal, "whole_log", "self._head.copy()", "replace(self._head, voted_for=None)")


@mutant("repair")
def a_repair_keeps_only_committed_entries(patch: Patch) -> None:
    edit(patch, RaftLog, "take", "self._entries[:]", "self._entries[: max(1, self._commit - self.first + 1)]")


@mutant("repair")
def a_start_reads_the_segments_that_a_repair_replaced(patch: Patch) -> None:
    edit(patch, replay, "_scan_directory", "names[:start], names[start:]", "[], names")


@mutant("repair")
def a_damaged_snapshot_is_kept(patch: Patch) -> None:
    edit(patch, StateFiles, "replace_state_file", "self._suspect_files.add(name)", "pass")
