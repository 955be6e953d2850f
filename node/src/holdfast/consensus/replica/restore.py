# SPDX-License-Identifier: Apache-2.0
"""The leader's part of a snapshot restore (develop/architecture.md: restores).

A quorum must hold the file before the RESTORE entry is logged.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import msgpack

from holdfast.consensus import types as t
from holdfast.consensus.raft.leader import Leadership
from holdfast.consensus.raft.raft import Raft
from holdfast.consensus.replica.driver import Driver
from holdfast.consensus.replica.proposals import Proposals
from holdfast.eventloop import clock

STALL_TIMEOUT_S = 30.0  # seconds without progress before copying a restore file is abandoned

# Called with the current phase, the bytes done and the total bytes.
Progress = Callable[[str, int, int], None]


async def restore(raft: Raft, proposals: Proposals, driver: Driver, file: t.RestoreFile, progress: Progress) -> int:
    """Replace the state on all servers with `file`, which is in the leader's directory.

    Return the index of the RESTORE entry. Raises NotLeaderError, NoSpaceError, RefusedError, and the errors of
    `Proposals.command`.
    """
    leading = raft.leadership
    if leading is None or not leading.ready:
        raise t.NotLeaderError("this server is not the leader")
    if leading.restore is not None:
        raise t.RefusedError("another snapshot restore is under way: wait until it is done")
    leading.distribute(file)
    try:
        try:
            await _wait_until_copied(raft, driver, leading, file.size, progress)
        except BaseException:
            raft.abandon_restore(file.file)
            raise
        progress("applying", 0, file.size)
        command = bytes([t.RESTORE]) + msgpack.packb([file.file, file.sha256, file.size])
        index: int = await proposals.command(command, 60.0 + file.size / 1_000_000)
        await driver.flushed()  # the new state may have different unseal keys; a restart must not ask for the old ones
        progress("done", file.size, file.size)
        return index
    finally:
        if raft.leadership is leading:
            leading.end_restore()


async def _wait_until_copied(raft: Raft, driver: Driver, leading: Leadership, size: int, progress: Progress) -> None:
    """Wait until a quorum holds the restore file. Raises like `restore`, in which case nothing was changed."""
    held, since = -1, clock.now()
    while not leading.restore_held():
        if raft.leadership is not leading:
            raise t.NotLeaderError("leadership was lost while the snapshot was copied; nothing was changed")
        if full := leading.voters_without_space():
            raise t.NoSpaceError(
                f"the disks of {', '.join(full)} lack space for the {size:,} bytes of the snapshot; free some space "
                "and restore it again; nothing was changed"
            )
        if (now := leading.restore_progress()) != held:
            held, since = now, clock.now()
        elif clock.now() - since > STALL_TIMEOUT_S:
            raise t.RefusedError(
                f"the servers have received no snapshot data for {STALL_TIMEOUT_S:.0f} s: check that a quorum of them "
                "can be reached and has working disks, and restore it again; nothing was changed"
            )
        progress("copying", held, size)
        driver.post()
        await asyncio.sleep(0.02)
