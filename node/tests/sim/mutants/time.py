# SPDX-License-Identifier: Apache-2.0
"""Mutants of timing assumptions."""

from __future__ import annotations

from holdfast.consensus.raft import leader
from holdfast.consensus.raft.election import Election
from holdfast.consensus.raft.reads import Lease
from holdfast.consensus.types import Timing
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("boot")
def a_boot_counts_as_no_contact(patch: Patch) -> None:
    edit(patch, Election, "__init__", "self._heard = now", 'self._heard = float("-inf")')


@mutant("lease")
def leases_are_renewed_by_whoever_answers(patch: Patch) -> None:
    edit(
        patch,
        leader.Leadership,
        "confirm_reads",
        "quorum.nth(self.raft.history.latest.voters, answered)",
        "quorum.nth(answered, answered)",
    )


@mutant("lease")
def leases_follow_the_leaders_own_patience(patch: Patch) -> None:
    edit(patch, Timing, "lease", "min(self.election, self.sticky)", "self.election")


@mutant("lease")
def leases_begin_with_the_election(patch: Patch) -> None:
    edit(patch, Lease, "__init__", 'self.until = float("-inf")', "self.until = 0.0")
    edit(
        patch,
        leader.Leadership,
        "__init__",
        "self.lease = Lease(raft.timing.lease)",
        "self.lease = Lease(raft.timing.lease); self.lease.until = now + raft.timing.lease",
    )


@mutant("lease")
def leases_cover_reads_before_the_no_op_is_committed(patch: Patch) -> None:
    edit(patch, leader.Leadership, "may_read", " and self.raft.commit >= self.noop_index", "")
