# SPDX-License-Identifier: Apache-2.0
"""The `file` backend with `ha_storage`: a table in a directory on a file system that all servers share.

All data is in memory, as with Raft. The directory makes it durable and passes it to the next leader. The file system
cannot tell a paused leader that it was replaced. A write is therefore acknowledged only if Raft confirms leadership
after the write was synced, which guarantees that any later leader starts reading after it.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import time
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TypeVar

from holdfast.consensus.wal.disk_space import spare
from holdfast.consensus.wal.resource_errors import is_disk_full
from holdfast.state.machine import State
from holdfast.storage.database import MAX_KEY
from holdfast.storage.directory import DataLock, InUse
from holdfast.storage.file import (
    DELETION_RESERVE_BYTES,
    SHARED,
    read_single_server_state,
    reject_foreign_data,
    set_aside,
    single_server_file,
)
from holdfast.storage.generations import NOTHING, Change, GenerationName, Generations, refresh_listing
from holdfast.storage.reserve import ensure_reserve, release_reserve
from holdfast.storage.types import NoSpace, NotLeader, OutcomeUnknown, StorageError, Unavailable

T = TypeVar("T")

_OPEN_TIMEOUT_S = 60.0  # how long to wait for other servers that start at the same time
_POLL_INTERVAL_S = 0.1
_MIN_WRITE_BYTES_PER_S = 10_000_000  # assumed write rate of a slow file system, in bytes per second
_MIGRATED_GENERATION = GenerationName(0, 0)  # the generation migrated from a single server; every leader's is higher
_MAX_LOG_BYTES = 67_108_864  # the state is rewritten once the log exceeds twice the state's size by this many bytes


class SharedFileTable:
    """A `FencedTable` in the shared directory `path`.

    `leads()` returns the Raft cluster's ID and term while this server is the leader, and None otherwise.
    `confirm_leads()` confirms that it was the leader at some point after the call began, or raises NotLeader.
    """

    longest_key = MAX_KEY

    def __init__(
        self, path: Path, leads: Callable[[], tuple[str, int] | None], confirm_leads: Callable[[], Awaitable[None]]
    ) -> None:
        self._path = path
        self._leads = leads
        self._confirm_leads = confirm_leads
        self._files = Generations(path / SHARED)
        self._state = State()
        self._known = NOTHING
        self._term: int | None = None  # the term for which this server writes its own generation
        self._epoch = 0
        self._thread = ThreadPoolExecutor(1, "storage-file")
        self._lock = asyncio.Lock()

    @property
    def owned(self) -> bool:
        """Return whether only this process can write to the table now, so that reads may be cached."""
        leads = self._leads()
        return self._term is not None and leads is not None and leads[1] == self._term

    @property
    def epoch(self) -> int:
        """Return a number that changes when this process starts or stops being the shared directory's only writer."""
        return self._epoch

    @property
    def rewriting(self) -> float:
        """Return how many seconds the table may be unresponsive while a new leader rewrites all of its data."""
        return self._state.size / _MIN_WRITE_BYTES_PER_S

    async def open(self) -> None:
        """Open the shared storage directory, waiting briefly if another server that is starting has it locked."""
        end = time.monotonic() + _OPEN_TIMEOUT_S
        while True:
            try:
                return await self._run(self._open)
            except InUse:
                if time.monotonic() >= end:
                    raise
            await asyncio.sleep(_POLL_INTERVAL_S)

    def _open(self) -> None:
        reject_foreign_data(self._path)
        # The lock proves that no single server runs here, and lets only one starting server migrate its data.
        lock = DataLock(self._path)
        try:
            values = read_single_server_state(self._path)
            (self._path / SHARED).mkdir(mode=0o700, exist_ok=True)
            if values is not None:
                latest = self._files.latest()
                if latest is None:
                    self._files.begin(_MIGRATED_GENERATION, values)
                elif latest != _MIGRATED_GENERATION:  # if equal, an earlier start was interrupted between the two steps
                    raise StorageError(
                        f"{self._path} holds data of servers with ha_storage, and the file "
                        f"{single_server_file(self._path).name} in it holds data of a "
                        "server without it; nothing was changed: to keep the ha_storage data, move that file elsewhere"
                    )
                set_aside(self._path)
        finally:
            lock.release()

    async def close(self) -> None:
        """Close the change log file in the shared directory, and stop the worker thread."""
        await self._run(self._files.close)
        self._thread.shutdown(wait=False)

    async def _run(self, work: Callable[[], T]) -> T:
        """Run the file operation `work` in the worker thread.

        On a full disk, delete the file that reserves space, and retry once. Raises StorageError.
        """

        def attempt() -> T:
            try:
                return work()
            except OSError as error:
                if not is_disk_full(error) or not release_reserve(self._path):
                    raise
                return work()

        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, attempt)
        except OSError as error:
            if is_disk_full(error):
                raise NoSpace("the disk is full: writes are refused until there is room") from None
            raise Unavailable(f"{self._path} cannot be used: {error.strerror}") from None

    # -- ownership

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Do nothing, because a directory never reverts to an earlier state."""

    async def confirm(self) -> None:
        """Make this leader the shared directory's writer for its current term, unless it already is.

        Raises NotLeader on any other server. Raft, not this method, confirms the leadership with a quorum.
        """
        async with self._lock:
            leads = self._leads()
            if leads is None:
                raise NotLeader("this server is not the leader")
            if not self.owned:
                await self._claim(*leads)

    async def _claim(self, cluster_id: str, term: int) -> None:
        after = await self._run(lambda: self._reserve(cluster_id))
        if after is None:
            raise NotLeader("the shared storage directory belongs to another cluster")
        await self._refresh()
        latest = self._known.name
        name = GenerationName(after + term, 0)
        if latest is not None and latest >= name:
            if latest.leadership > name.leadership:
                raise NotLeader("another server has since become the leader of the shared storage")
            name = GenerationName(latest.leadership, latest.part + 1)
        self._known = await self._run(lambda: self._files.begin(name, self._state))
        self._term = term
        self._epoch += 1

    def _give_up(self) -> None:
        """Stop acting as the shared directory's writer and force a reload.

        Memory may no longer match the files.
        """
        self._term, self._known = None, NOTHING
        self._epoch += 1

    async def reserve(self, cluster_id: str) -> bool:
        """Reserve the table for a Raft cluster that is about to be formed. See `FencedTable.reserve`."""
        return await self._run(lambda: self._reserve(cluster_id)) is not None

    def _reserve(self, cluster_id: str) -> int | None:
        """Reserve the directory like `Generations.reserve`.

        Raises StorageError if a server without `ha_storage` has started using it in the meantime.
        """
        refresh_listing(self._path)
        if single_server_file(self._path).exists():
            raise StorageError(
                f"a server without ha_storage was started here and keeps its data in {single_server_file(self._path)}; "
                "nothing was changed: stop that server, then restart this one, which takes the data over"
            )
        return self._files.reserve(cluster_id)

    async def give_back(self, cluster_id: str) -> None:
        """Release the directory's reservation for `cluster_id`, because forming that cluster failed."""
        await self._run(lambda: self._files.give_back(cluster_id))

    async def _disk(self) -> tuple[int, int]:
        """Return the free and total bytes of the file system."""
        found = await self._run(lambda: os.statvfs(self._path))
        return found.f_bavail * found.f_frsize, found.f_blocks * found.f_frsize

    # -- reading

    async def room(self) -> float:
        """Return how many bytes may be written, after reserving space for the next leader's copy of the state."""
        needed = (self._state.size // DELETION_RESERVE_BYTES + 2) * DELETION_RESERVE_BYTES  # grows in steps
        kept = await self._run(lambda: ensure_reserve(self._path, needed))
        return spare(*await self._disk()) if kept else 0

    async def _current(self) -> State:
        if not self.owned:
            async with self._lock:
                if not self.owned:
                    await self._refresh()
        return self._state

    async def _refresh(self) -> None:
        known = self._known
        state, changes, self._known = await self._run(lambda: self._files.read(known))
        if state is not None or self._known is NOTHING:
            self._state = state or State()
        for change in changes:
            self._apply(change)

    def _apply(self, change: Change) -> None:
        for key, value in change[0].items():
            self._state.put(key, value, 0)
        for key in change[1]:
            self._state.delete(key)

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """Return the values of the keys that exist. See `Table.read`."""
        state = await self._current()
        return {key: found[0] for key in keys if (found := state.get(key)) is not None}

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return up to `limit` sorted keys that start with `prefix` and follow `after`. See `Table.keys`."""
        return (await self._current()).keys(prefix, after, limit)

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """Return those of `prefixes` under which at least one key is stored. See `Table.occupied`."""
        state = await self._current()
        return {prefix for prefix in prefixes if state.keys(prefix, "", 1)}

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return the sorted immediate children of `prefix`. See `Table.children`."""
        return (await self._current()).children(prefix, after, limit)

    # -- writing

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        """Write and delete keys atomically and durably. See `Table.write`."""
        change = (puts, deletes)
        async with self._lock:
            if epoch != self._epoch or not self.owned:
                raise NotLeader("this server is not the leader")
            try:
                await self._compact_log()
                self._known = await self._run(lambda: self._files.append(change))
                await self._confirm_leads()
            except NoSpace:
                raise
            except BaseException as error:
                self._give_up()
                if isinstance(error, StorageError):
                    raise OutcomeUnknown(str(error)) from None
                raise
            self._apply(change)

    async def _compact_log(self) -> None:
        """Replace the shared directory's change log with a new full state file when needed.

        That is when the log is long or disk space is low.

        Nothing is done if the new file would not fit.
        """
        name, size, end = self._known.name, self._state.size, self._known.end
        if name is None or end <= min(_MAX_LOG_BYTES + 2 * size, max(_MAX_LOG_BYTES // 64, size)):
            return
        free, total = await self._disk()
        if free > size + size // 8 and (end > _MAX_LOG_BYTES + 2 * size or spare(free, total) < size):
            following = GenerationName(name.leadership, name.part + 1)
            with contextlib.suppress(NoSpace):
                self._known = await self._run(lambda: self._files.begin(following, self._state))
