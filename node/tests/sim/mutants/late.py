# SPDX-License-Identifier: Apache-2.0
"""Mutants that mistake a stale message for a current one: from another term, file or snapshot installation."""

from __future__ import annotations

from holdfast.consensus.raft.snapshots import StateFiles
from holdfast.consensus.raft.voting import Voting
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("late votes")
def votes_of_older_terms_count(patch: Patch) -> None:
    edit(patch, Voting, "_on_vote_reply", "m.granted and m.term == self.current_term and", "m.granted and")


@mutant("late votes")
def pre_votes_of_older_rounds_count(patch: Patch) -> None:
    edit(
        patch,
        Voting,
        "_on_pre_vote_reply",
        "m.proposed == self.election.pre_term == self.current_term + 1",
        "self.election.pre_term",
    )


@mutant("late appends")
def leaders_of_older_terms_are_followed(patch: Patch) -> None:
    edit(patch, Voting, "_accept_leader", "if term < self.current_term:", "if False:")


@mutant("late installs")
def a_tail_of_another_term_passes_for_the_snapshots(patch: Patch) -> None:
    edit(
        patch,
        StateFiles,
        "_on_install",
        "log.first <= snapshot.index <= log.last and log.term_at(snapshot.index) == snapshot.term",
        "log.first <= snapshot.index <= log.last",
    )


@mutant("late chunks")
def chunks_of_another_file_are_taken(patch: Patch) -> None:
    edit(
        patch,
        StateFiles,
        "_on_chunk",
        "if receiver is None or (receiver.file, receiver.sha256) != (m.file, m.sha256):",
        "if receiver is None:",
    )


@mutant("late snapshots")
def an_old_snapshot_replaces_an_installed_one(patch: Patch) -> None:
    edit(
        patch,
        StateFiles,
        "snapshot_saved",
        "snapshot.index < self.log.first or not self._improves(snapshot)",
        "False",
    )


@mutant("late transfers")
def an_old_word_to_take_over_is_obeyed(patch: Patch) -> None:
    edit(patch, Voting, "_on_timeout_now", "if m.term == self.current_term and peer == self.leader_id:", "if True:")
