# SPDX-License-Identifier: Apache-2.0
"""Mutants that report a wrong outcome to callers, or none at all."""

from __future__ import annotations

from holdfast.consensus.raft.leader import Leadership
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.raft.state import RaftState
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("outcomes")
def proposals_that_a_snapshot_covers_are_said_to_have_failed(patch: Patch) -> None:
    edit(patch, RaftState, "_forget_callbacks", "callback(None, UNKNOWN)", "callback(None, DISCARDED)")


@mutant("outcomes")
def replaced_proposals_are_said_to_have_taken_effect(patch: Patch) -> None:
    edit(patch, RaftState, "_applied_entry", "SUCCESS if term == entry.term else DISCARDED", "SUCCESS")
    edit(patch, RaftState, "_abandon_callbacks", "if i >= start", "if i < 0")


@mutant("outcomes")
def an_uncommitted_change_is_said_to_be_so_already(patch: Patch) -> None:
    edit(patch, Raft, "propose_change", "if self._change_waits():", "if self._change_waits() and new != latest:")


@mutant("outcomes")
def requests_are_served_before_the_no_op_is_applied(patch: Patch) -> None:
    edit(patch, Leadership, "ready", "self.raft.applied >= self.noop_index", "self.raft.applied >= self.noop_index - 1")


@mutant("outcomes")
def proposals_are_taken_while_leadership_moves(patch: Patch) -> None:
    edit(patch, Raft, "propose", " or self.leadership.transfer_target is not None", "")


@mutant("waiting")
def reads_of_a_deposed_leader_are_never_answered(patch: Patch) -> None:
    edit(patch, Leadership, "end", "self.reads.fail()", "pass")


@mutant("waiting")
def proposals_that_are_cut_are_never_answered(patch: Patch) -> None:
    edit(patch, RaftState, "_abandon_callbacks", "callback(None, UNKNOWN)", "pass")


@mutant("waiting")
def proposals_that_a_snapshot_covers_are_never_answered(patch: Patch) -> None:
    edit(patch, RaftState, "_forget_callbacks", "callback(None, UNKNOWN)", "pass")


@mutant("waiting")
def nobody_is_told_that_a_leader_is_ready(patch: Patch) -> None:
    edit(patch, RaftState, "_applied_entry", "self.observer.state_changed()", "pass")
