# SPDX-License-Identifier: Apache-2.0
"""Mutants of state files."""

from __future__ import annotations

from typing import Any

from holdfast.consensus.raft import leader, snapshot_transfer, snapshots
from tests.sim.mutants.edit import edit
from tests.sim.mutants.registry import Patch, mutant


@mutant("B9")
def chunk_offsets_are_ignored(patch: Patch) -> None:
    def take(self: Any, disk: Any, chunk: Any) -> bool:
        if not self._created:
            disk.create(self.part, 0)
            self._created = True
        if chunk.data:
            disk.write(self.part, self.offset, chunk.data)
            self.offset = min(self.size, self.offset + len(chunk.data))
        return bool(self.offset == self.size)

    patch.setattr(snapshot_transfer.Receiver, "take", take)
    patch.setattr(snapshot_transfer.Receiver, "finish", _finish_without_hash)


@mutant("B9")
def files_are_not_synced(patch: Patch) -> None:
    def finish(self: Any, disk: Any) -> bool:
        disk.rename(self.part, self.file)
        return True

    patch.setattr(snapshot_transfer.Receiver, "finish", finish)


def _finish_without_hash(self: Any, disk: Any) -> bool:
    disk.sync(self.part)
    disk.rename(self.part, self.file)
    disk.sync_dir()
    return True


@mutant("restores")
def restores_without_a_majority_of_files(patch: Patch) -> None:
    """Liveness only: members pull, and nobody may have the file any more."""
    patch.setattr(leader.Leadership, "restore_held", lambda _self: True)
    patch.setattr(snapshots.StateFiles, "_on_pull", lambda *_arguments: None)


@mutant("B9")
def snapshots_are_installed_without_their_hash(patch: Patch) -> None:
    patch.setattr(snapshot_transfer.Receiver, "finish", _finish_without_hash)


@mutant("restores")
def restores_are_applied_without_the_file(patch: Patch) -> None:
    def skip(self: Any) -> None:
        if self._restoring is None:
            return
        if self._has(self._restoring[2].file):
            self.machine.begin_restore(*self._restoring)
        else:
            self.restored(self._restoring[0])

    patch.setattr(snapshots.StateFiles, "_begin_restore", skip)


@mutant("names")
def names_of_received_files_are_not_synced(patch: Patch) -> None:
    edit(patch, snapshot_transfer.Receiver, "finish", "disk.sync_dir()", "pass")


@mutant("B9")
def a_part_file_is_believed_to_its_end(patch: Patch) -> None:
    edit(patch, snapshot_transfer.Receiver, "find", "(held - 1) // self._sync_bytes * self._sync_bytes", "held")
    edit(patch, snapshot_transfer.Receiver, "finish", "if self._hash.hexdigest() != self.sha256:", "if False:")


@mutant("B4")
def files_go_before_the_journal_says_so(patch: Patch) -> None:
    edit(
        patch,
        snapshots.StateFiles,
        "_drop_file",
        "self._garbage.append((self.log.wal.lsn, name))",
        "self._garbage.append((0, name))",
    )
