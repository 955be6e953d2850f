# SPDX-License-Identifier: Apache-2.0
"""Mutants of autopilot."""

from __future__ import annotations

from holdfast.consensus.raft import autopilot
from holdfast.consensus.replica.peer_health import PeerHealth
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("autopilot")
def live_servers_are_removed(patch: Patch) -> None:
    edit(patch, autopilot, "reconcile", "contact_age > limit", "contact_age > settings.last_contact_threshold")


@mutant("autopilot")
def half_of_the_voters_are_removed(patch: Patch) -> None:
    edit(patch, autopilot, "reconcile", "dead_voters <= (len(voters) - 1) // 2 and ", "")


@mutant("autopilot")
def too_few_voters_are_left(patch: Patch) -> None:
    edit(patch, autopilot, "reconcile", " and len(voters) - 1 >= max(3, settings.min_quorum)", "")


@mutant("autopilot")
def the_stability_of_the_sick_is_kept(patch: Patch) -> None:
    edit(patch, PeerHealth, "note", "progress.stable_since = None", "pass")


@mutant("autopilot")
def silent_servers_are_well(patch: Patch) -> None:
    edit(patch, autopilot, "healthy", "and health.contact_age <= settings.last_contact_threshold", "")


@mutant("autopilot")
def servers_with_full_disks_are_well(patch: Patch) -> None:
    edit(patch, autopilot, "healthy", "and health.writable", "")


@mutant("autopilot")
def learners_are_promoted_at_once(patch: Patch) -> None:
    edit(patch, autopilot, "reconcile", "(stable or fresh) and ", "")


@mutant("autopilot")
def non_voters_are_promoted(patch: Patch) -> None:
    edit(patch, autopilot, "reconcile", "member.role is not Role.LEARNER", "member.role is Role.VOTER")
