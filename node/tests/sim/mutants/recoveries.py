# SPDX-License-Identifier: Apache-2.0
"""Mutants of recovery from quorum loss, and of the fencing of former members."""

from __future__ import annotations

from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.replica import recovery
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("fencing")
def a_later_incarnation_does_not_fence(patch: Patch) -> None:
    edit(patch, Raft, "receive", "incarnation.precedes(own, term)", "False")


@mutant("fencing")
def messages_of_an_earlier_incarnation_count(patch: Patch) -> None:
    edit(patch, Raft, "receive", "incarnation.precedes(term, own)", "False")


@mutant("fencing")
def a_fenced_server_sends_what_waited_for_its_disk(patch: Patch) -> None:
    edit(patch, Raft, "_fence", "self._outbox.clear()", "pass")


@mutant("recovery")
def a_recovery_drops_the_uncommitted_tail(patch: Patch) -> None:
    cut = "index = log.commit + 1; wal.cut(index, log.entries[log.commit - log.entries[0].index].term); wal.meta("
    edit(patch, recovery, "make_only_voter", "wal.meta(", cut)


@mutant("recovery")
def a_recovery_is_not_durable(patch: Patch) -> None:
    unsynced = "disk.lose_syncs = True; wal.write_atomically(batch); disk.lose_syncs = False"
    edit(patch, recovery, "make_only_voter", "wal.write_atomically(batch)", unsynced)
