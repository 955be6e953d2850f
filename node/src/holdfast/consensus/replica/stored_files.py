# SPDX-License-Identifier: Apache-2.0
"""One check, or one repair from memory, of all files that the next start of a running server would read.

Files are named by their path in the data directory, such as `raft/newest`. verifier.py decides when this runs.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from pathlib import Path, PurePosixPath

from holdfast.consensus.replica.driver import Driver
from holdfast.consensus.replica.fsm import StateMachine
from holdfast.consensus.transport.certificates import Certificates
from holdfast.consensus.types import Damage
from holdfast.consensus.wal import atomic_file, tail_marker, verify
from holdfast.consensus.wal.disk import FileDisk
from holdfast.consensus.wal.uncached_disk import UncachedDisk
from holdfast.consensus.wal.writer import segment_name

RAFT, _IDENTITY = "raft", "identity"
_POLL_INTERVAL_S = 0.01


class RepairError(Exception):
    """A repair that cannot be done now. The message says why."""


class StoredFiles:
    """The files of a running server: its write-ahead log, state files and small files."""

    def __init__(
        self,
        path: Path,
        disk: FileDisk,
        driver: Driver,
        machine: StateMachine,
        certificates: Certificates,
        constant_files: Mapping[str, bytes],
    ) -> None:
        """Remember the directories. `constant_files` holds the contents of further files directly in `path`."""
        self._path = path
        self._disk = disk
        self._driver = driver
        self._raft = driver.raft
        self._machine = machine
        self._certificates = certificates
        self._constant_files = constant_files
        self._uncached = {folder: UncachedDisk(path / folder) for folder in (".", RAFT, _IDENTITY)}
        self._inodes = {folder: _inode(path / folder) for folder in self._uncached}

    # --- checks ---

    async def check(self, throttle: verify.Throttle) -> list[Damage]:
        """Read all files from the disk and return their damage. Raises OSError during a resource shortage."""
        async with self._certificates.changing:
            damage = await asyncio.to_thread(self._check_small_files)
        raft_damage = await self._check_state_files(throttle)
        raft_damage += await asyncio.to_thread(self._check_log, throttle)
        return damage + [Damage(f"{RAFT}/{file}", problem) for file, problem in raft_damage]

    def _small_files(self) -> dict[str, bytes]:
        identity_files = {f"{_IDENTITY}/{name}": content for name, content in self._certificates.files.items()}
        return {**self._constant_files, **identity_files}

    def _check_small_files(self) -> list[Damage]:
        damage = []
        for name, content in self._small_files().items():
            damage += verify.check_small_file(self._uncached["."], name, content)
        return damage

    async def _check_state_files(self, throttle: verify.Throttle) -> list[Damage]:
        damage = []
        for file in self._raft.needed_state_files():
            file_damage = await asyncio.to_thread(verify.check_state_file, self._uncached[RAFT], file, throttle)
            if file_damage and file in self._raft.needed_state_files():  # a new snapshot may have replaced it meanwhile
                damage += file_damage
        return damage

    def _check_log(self, throttle: verify.Throttle) -> list[Damage]:
        wal = self._raft.log.wal
        damage = verify.check_log(self._uncached[RAFT], wal, throttle)
        with wal.files_lock:
            names = {tail_marker.NAME, *(segment_name(segment.sequence) for segment in wal.segments())}
            for name in sorted(names - {item.file for item in damage}):
                if self._disk.is_replaced(name):
                    damage.append(Damage(name, "it was replaced, so the server's writes no longer reach it"))
                elif not os.access(self._disk.path / name, os.W_OK):
                    damage.append(Damage(name, "the server's account may not write it"))
        return damage

    # --- repairs ---

    async def repair(self, damage: Sequence[Damage]) -> str:
        """Replace the damaged files from memory, and return why any could not be replaced, or ""."""
        raft_names = {item.file.removeprefix(f"{RAFT}/") for item in damage if item.file.startswith(f"{RAFT}/")}
        state_names = {name for name in raft_names if name.startswith(("snap-", "restore-"))}
        repairs: list[Callable[[], Awaitable[None]]] = [
            partial(self._replace_small_file, PurePosixPath(item.file))
            for item in damage
            if item.file in self._small_files()
        ]
        if raft_names - state_names:  # before the snapshot, because new entries may be going to a lost file
            repairs.append(self._rewrite_log)
        if state_names:
            repairs.append(partial(self._replace_state_files, state_names))
        reasons = []
        for repair in repairs:
            try:
                await repair()
            except (RepairError, OSError) as error:
                reasons.append(str(error))
        return "; ".join(dict.fromkeys(reasons))

    def _require_directory(self, folder: str) -> None:
        """Raise RepairError unless the directory is the one that the server started with.

        Another one may be a mount point without its disk, or hold another server's files.
        """
        if _inode(self._path / folder) != self._inodes[folder]:
            raise RepairError(f"the directory {self._path / folder} is missing or was replaced: put it back")

    async def _replace_small_file(self, file: PurePosixPath) -> None:
        folder = str(file.parent)
        self._require_directory(folder)
        async with self._certificates.changing:
            content = self._small_files()[str(file)]
            try:
                await asyncio.to_thread(_publish, self._path / folder, file.name, content)
            except atomic_file.NotPublishedError as error:
                raise RepairError(f"{file} cannot be written: {error.strerror}") from None
            except OSError as error:
                self._raft.fail(f"{file} cannot be synced: {error.strerror}")
                raise RepairError(f"{file} cannot be synced: {error.strerror}") from None

    async def _rewrite_log(self) -> None:
        self._require_directory(RAFT)
        wal = self._raft.log.wal
        await self._durable(self._raft.log.request_rewrite())
        if wal.rewrite_error:
            raise RepairError(f"the write-ahead log cannot be replaced: {wal.rewrite_error}")

    async def _replace_state_files(self, names: set[str]) -> None:
        self._require_directory(RAFT)
        raft, machine = self._raft, self._machine

        def is_replaced() -> bool:
            return not names & {file.file for file in raft.needed_state_files()}

        machine.snapshot_error = ""
        for name in sorted(names):
            raft.replace_state_file(name)
        await self._wait(lambda: is_replaced() or bool(machine.snapshot_error) or raft.is_replacing())
        if not is_replaced():
            reason = machine.snapshot_error or "the state is being replaced"
            raise RepairError(f"a new snapshot cannot be written: {reason}")
        await self._durable(raft.log.wal.lsn)

    async def _durable(self, lsn: int) -> None:
        """Wait until the write-ahead log is on disk up to `lsn`. Raises RepairError if it has to wait for resources."""
        log = self._raft.log
        await self._wait(lambda: log.durable_lsn >= lsn or bool(log.wal.lacking))
        if log.durable_lsn < lsn:
            raise RepairError(f"the write-ahead log cannot be written: {log.wal.lacking}")

    async def _wait(self, is_done: Callable[[], bool]) -> None:
        self._driver.post()
        while not is_done():
            if self._raft.stopped:
                raise RepairError("Raft has stopped")
            await asyncio.sleep(_POLL_INTERVAL_S)


def _inode(path: Path) -> tuple[int, int] | None:
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _publish(folder: Path, name: str, content: bytes) -> None:
    """Atomically replace a small file. Raises like `atomic_file.publish`."""
    with contextlib.closing(FileDisk(folder)) as disk:
        try:
            disk.open_directory()
        except OSError as error:
            raise atomic_file.NotPublishedError(error.errno, error.strerror) from None
        atomic_file.publish(disk, name, [content], 0)
