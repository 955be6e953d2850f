# SPDX-License-Identifier: Apache-2.0
"""Snapshots for the `raft` backend: taking a consistent copy of the state, and restoring one."""

from __future__ import annotations

import asyncio
import os
import secrets
from collections.abc import Callable, Iterator
from pathlib import Path

from holdfast.consensus.replica import memory_limit
from holdfast.consensus.replica.fsm import release
from holdfast.consensus.wal.disk_space import spare
from holdfast.consensus.wal.resource_errors import is_disk_full
from holdfast.state.leaves import DiscardedError, Frozen
from holdfast.state.machine import ReplacingError
from holdfast.storage.raft.failures import translated
from holdfast.storage.raft.lifecycle import RaftLifecycle
from holdfast.storage.types import NoSpace, Server, SnapshotSource, StorageError, Unavailable


class Source:
    """A point-in-time copy of the Raft state, from which a snapshot is saved.

    It shares its data with the live state, so it costs almost nothing until the state changes.
    """

    def __init__(
        self, view: Frozen, index: int, term: int, servers: tuple[Server, ...], configuration_index: int
    ) -> None:
        self._view = view
        self.index = index
        self.term = term
        self.servers = servers
        self.configuration_index = configuration_index

    def entries(self) -> Iterator[tuple[str, bytes]]:
        """Yield every key and value in byte order. For UTF-8, that is the same as the code point order of str.

        Raises Unavailable if a restore replaces the state during the iteration, because both would not fit in memory.
        """
        try:
            for key, (value, _) in self._view:
                yield key, value
        except DiscardedError as error:
            raise Unavailable(f"the snapshot was aborted: {error}; save it again") from None

    def close(self) -> None:
        """Release the frozen view of the state that this snapshot reads."""
        release(self._view)


class RaftSnapshots:
    """The `raft` backend's implementation of `Snapshots`."""

    def __init__(self, life: RaftLifecycle, servers: Callable[[], tuple[Server, ...]]) -> None:
        self._life = life
        self._servers = servers

    @property
    def spool(self) -> Path:
        """Return the directory for restore uploads, on the same file system as the data. See `Snapshots.spool`."""
        return self._life.settings.path / "spool"

    def spare(self) -> int:
        """Return how many more bytes of an uploaded snapshot the disk has space for. See `Snapshots.spare`."""
        disk = os.statvfs(self._life.settings.path)
        return spare(disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize)

    def fits(self, size: int, entries: int) -> bool:
        """Return whether a state of `size` bytes and `entries` keys fits in memory. See `Snapshots.fits`."""
        return memory_limit.fits(size, entries)

    async def open(self) -> SnapshotSource:
        """Return a consistent copy of the current state. See `Snapshots.open`."""
        try:
            view, index, term, configuration_index = self._life.need().freeze()
        except ReplacingError as error:
            raise Unavailable(str(error)) from None
        return Source(view, index, term, self._servers(), configuration_index)

    async def restore(self, path: Path, sha256: str, size: int, progress: Callable[[str, int, int], None]) -> int:
        """Replace the whole state on every member with the verified state.bin at `path`. See `Snapshots.restore`."""
        running = self._life.need()
        name = await asyncio.to_thread(_adopt, path, self._life.settings.path / "raft", sha256)
        return await translated(running.restore(name, sha256, size, progress))


def _adopt(path: Path, folder: Path, sha256: str) -> str:
    """Durably move the uploaded snapshot data at `path` into the Raft directory `folder`, and return its new file name.

    Both must be on the same file system. Raises StorageError.
    """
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
        kind = NoSpace if is_disk_full(error) else StorageError
        raise kind(
            f"the uploaded snapshot cannot be stored in the Raft directory: {error.strerror}; nothing was changed"
        ) from None
    return name
