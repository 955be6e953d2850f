# SPDX-License-Identifier: Apache-2.0
"""Mutants that stall a cluster after its faults have ended, or while one server is permanently broken."""

from __future__ import annotations

from holdfast.consensus.raft.leader import Leadership
from holdfast.consensus.raft.progress import Progress
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.raft.snapshots import StateFiles
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("liveness")
def a_transfer_is_never_given_up(patch: Patch) -> None:
    edit(patch, Leadership, "_pump_transfer", " or now >= self._transfer_until", "")


@mutant("liveness")
def a_silent_heir_is_never_given_up(patch: Patch) -> None:
    edit(patch, Leadership, "_pump_transfer", "if now - progress.acked_at >= self.raft.timing.quorum:", "if False:")


@mutant("liveness")
def a_leader_with_a_full_disk_stays(patch: Patch) -> None:
    patch.setattr(Leadership, "_make_way", lambda _self, _now: None)


@mutant("liveness")
def lost_appends_are_not_sent_again(patch: Patch) -> None:
    edit(patch, Progress, "due", "if self.inflight and", "if False and")


@mutant("liveness")
def the_commit_index_is_told_once(patch: Patch) -> None:
    edit(
        patch,
        Leadership,
        "on_heartbeat_ack",
        "progress.commit_sent = min(progress.commit_sent, ack.applied)",
        "pass",
    )


@mutant("liveness")
def a_leader_without_a_vote_stays(patch: Patch) -> None:
    patch.setattr(Raft, "_leave_office", lambda _self, _now: None)


@mutant("liveness")
def a_leader_waits_for_a_file_that_nobody_has(patch: Patch) -> None:
    edit(patch, StateFiles, "_pull", "if self.leadership is not None and self._pulls", "if False and self._pulls")
