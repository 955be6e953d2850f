# SPDX-License-Identifier: Apache-2.0
"""Mutants of data that is read only at a restart, and of configurations across leaders, installations and snapshots."""

from __future__ import annotations

from typing import Any

from holdfast.consensus.raft import membership
from holdfast.consensus.raft.log import RaftLog
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.raft.snapshots import StateFiles
from holdfast.consensus.raft.state import RaftState
from holdfast.consensus.wal import writer
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("restarts")
def votes_in_a_known_term_are_not_recorded(patch: Patch) -> None:
    known = "(term, votedForNodeId) != (self._term, self._voted_for)"
    edit(patch, RaftLog, "setCurrentTerm", known, "term != self._term")


@mutant("restarts")
def removals_are_not_recorded(patch: Patch) -> None:
    patch.setattr(writer.Wal, "mark_removed", lambda self: self.lsn)


@mutant("restarts")
def what_leaders_have_committed_is_not_recorded(patch: Patch) -> None:
    edit(patch, RaftLog, "take", "self.leader_commit > max(", "0 > max(")


@mutant("restarts")
def the_commit_index_is_not_recorded(patch: Patch) -> None:
    edit(patch, RaftLog, "take", "if self.commit_unlogged:", "if False:")


@mutant("restarts")
def a_restart_forgets_the_uncommitted_configuration(patch: Patch) -> None:
    plain = RaftState.__init__

    def forgetful(self: Any, node_id: str, log: Any, recovered: Any, **ports: Any) -> None:
        plain(self, node_id, log, recovered, **ports)
        self.history.cut(max(3, recovered.commit + 1))

    patch.setattr(RaftState, "__init__", forgetful)


@mutant("configurations")
def changes_before_the_no_op_is_committed(patch: Patch) -> None:
    edit(patch, Raft, "_change_waits", "self.commit < leading.noop_index or ", "")


@mutant("configurations")
def snapshots_take_the_configuration_in_force(patch: Patch) -> None:
    latest = "self.history.latest_index, self.history.latest"
    edit(patch, StateFiles, "_compact", "self.history.at(self.applied)", latest)


@mutant("configurations")
def an_installation_keeps_the_configuration_of_the_tail(patch: Patch) -> None:
    new = "self.history = membership.ConfigurationHistory(snapshot.configuration_index, snapshot.configuration)"
    kept = "self.history.append(snapshot.configuration_index, snapshot.configuration)"
    edit(patch, StateFiles, "_on_install", new, kept)


@mutant("configurations")
def compaction_keeps_the_newest_configuration_only(patch: Patch) -> None:
    edit(patch, membership.ConfigurationHistory, "compact", "base = self.at(index)", "base = self._items[-1]")
