# SPDX-License-Identifier: Apache-2.0
"""`Snapshots` of the `raft` backend: a consistent copy of the state for the archive, and a state that takes its place."""

from __future__ import annotations

import asyncio
import os
import secrets
from collections.abc import Callable, Iterator
from pathlib import Path

from holdfast.consensus.replica import memory_limit
from holdfast.consensus.replica.fsm import release
from holdfast.consensus.wal.disk_space import spare
from holdfast.consensus.wal.resource_errors import lacks_room
from holdfast.state.leaves import DiscardedError, Frozen
from holdfast.state.machine import ReplacingError
from holdfast.storage.raft.failures import translated
from holdfast.storage.raft.lifecycle import RaftLifecycle
from holdfast.storage.types import NoSpace, Server, SnapshotSource, StorageError, Unavailable


class Source:
    """Implements `SnapshotSource`: shares everything with the state, so it costs next to nothing until that changes."""

    def __init__(
        self, view: Frozen, index: int, term: int, servers: tuple[Server, ...], configuration_index: int
    ) -> None:
        self._view = view
        self.index = index
        self.term = term
        self.servers = servers
        self.configuration_index = configuration_index

    def entries(self) -> Iterator[tuple[str, bytes]]:
        """Every key in byte order (code point order of str is byte order of UTF-8) with its value.

        Raises Unavailable when a restore takes the state's place meanwhile: both together would not fit into memory.
        """
        try:
            for key, (value, _) in self._view:
                yield key, value
        except DiscardedError as error:
            raise Unavailable(f"the snapshot was aborted: {error}; save it again") from None

    def close(self) -> None:
        """Let go of the copy."""
        release(self._view)


class RaftSnapshots:
    """Implements `Snapshots`."""

    def __init__(self, life: RaftLifecycle, servers: Callable[[], tuple[Server, ...]]) -> None:
        self._life = life
        self._servers = servers

    @property
    def spool(self) -> Path:
        """See `Snapshots.spool`."""
        return self._life.settings.path / "spool"

    def spare(self) -> int:
        """See `Snapshots.spare`."""
        disk = os.statvfs(self._life.settings.path)
        return spare(disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize)

    def fits(self, size: int, entries: int) -> bool:
        """See `Snapshots.fits`."""
        return memory_limit.fits(size, entries)

    async def open(self) -> SnapshotSource:
        """See `Snapshots.open`."""
        try:
            view, index, term, configuration_index = self._life.need().freeze()
        except ReplacingError as error:
            raise Unavailable(str(error)) from None
        return Source(view, index, term, self._servers(), configuration_index)

    async def restore(self, path: Path, sha256: str, size: int, progress: Callable[[str, int, int], None]) -> int:
        """See `Snapshots.restore`."""
        running = self._life.need()
        name = await asyncio.to_thread(_adopt, path, self._life.settings.path / "raft", sha256)
        return await translated(running.restore(name, sha256, size, progress))


def _adopt(path: Path, folder: Path, sha256: str) -> str:
    """Move `path` into `folder` durably (same file system) and return its new name. Raises StorageError."""
    name = f"restore-{sha256[:16]}-{secrets.token_hex(4)}.state"
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
        os.rename(path, folder / name)
        descriptor = os.open(folder, os.O_RDONLY | os.O_CLOEXEC)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
    except OSError as error:
        kind = NoSpace if lacks_room(error) else StorageError
        raise kind(f"the snapshot cannot be kept: {error.strerror}; nothing was changed") from None
    return name
