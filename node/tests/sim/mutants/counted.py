# SPDX-License-Identifier: Apache-2.0
"""Mutants that count servers where only voters of the latest configuration may count."""

from __future__ import annotations

from holdfast.consensus.raft.leader import Leadership
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant

_LATEST = "self.raft.history.latest.voters"
_COMMITTED = "self.raft.history.at(self.raft.commit)[1].voters"


@mutant("who counts")
def learners_confirm_reads(patch: Patch) -> None:
    reached = f"quorum.reached({_LATEST}, confirmed | {{self.raft.node_id}})"
    edit(patch, Leadership, "confirm_reads", reached, f"len(confirmed) + 1 >= quorum.majority({_LATEST})")


@mutant("who counts")
def reads_are_confirmed_by_the_committed_configuration(patch: Patch) -> None:
    reached = f"quorum.reached({_LATEST}, confirmed"
    edit(patch, Leadership, "confirm_reads", reached, f"quorum.reached({_COMMITTED}, confirmed")


@mutant("who counts")
def learners_keep_a_leader_in_office(patch: Patch) -> None:
    reached = f"quorum.reached({_LATEST}, alive | {{self.raft.node_id}})"
    edit(patch, Leadership, "has_quorum", reached, f"len(alive) + 1 >= quorum.majority({_LATEST})")


@mutant("who counts")
def the_committed_configuration_commits(patch: Patch) -> None:
    edit(patch, Leadership, "advance_commit", "raft.history.latest.voters", "raft.history.at(raft.commit)[1].voters")


@mutant("who counts")
def learners_hold_restores(patch: Patch) -> None:
    reached = f"quorum.reached({_LATEST}, holders | {{self.raft.node_id}})"
    edit(patch, Leadership, "restore_held", reached, f"len(holders) + 1 >= quorum.majority({_LATEST})")


@mutant("who counts")
def leaders_hand_over_to_learners(patch: Patch) -> None:
    edit(patch, Leadership, "_aim", "and member.role is Role.VOTER", "")


@mutant("who counts")
def leaders_hand_over_to_sealed_servers(patch: Patch) -> None:
    edit(patch, Leadership, "_aim", "and p.eligible", "")


@mutant("who counts")
def learners_could_commit_a_change(patch: Patch) -> None:
    edit(patch, Leadership, "change_refusal", "quorum.reached(voters, ", "quorum.majority(voters) <= len(", times=2)


@mutant("who counts")
def the_room_of_learners_counts(patch: Patch) -> None:
    reached = f"quorum.reached({_LATEST}, roomy | ({{self.raft.node_id}} if own else set()))"
    edit(patch, Leadership, "has_room", reached, f"len(roomy) + own >= quorum.majority({_LATEST})")


@mutant("who counts")
def a_change_may_take_away_the_majority_with_room(patch: Patch) -> None:
    edit(patch, Leadership, "change_refusal", "able = here & roomy", "able = here")
