# SPDX-License-Identifier: Apache-2.0
"""The `file` backend of several servers (`ha_storage`): a table in a directory on a file system that all of them reach.

Everything is in memory, as with Raft; the directory makes it durable and takes it to the next leader. No file system call tells a
paused leader that it has been replaced, so a write is acknowledged only when Raft confirms the leadership after the write was synced:
then whoever leads later has begun to read after that.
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
from holdfast.consensus.wal.resource_errors import lacks_room
from holdfast.state.machine import State
from holdfast.storage.database import MAX_KEY
from holdfast.storage.directory import DataLock, InUse
from holdfast.storage.file import LAST, SHARED, of_one_server, refuse_others, set_aside, take_values
from holdfast.storage.generations import NOTHING, Change, GenerationName, Generations, look_anew
from holdfast.storage.reserve import give_room, keep_room
from holdfast.storage.types import NoSpace, NotLeader, OutcomeUnknown, StorageError, Unavailable

T = TypeVar("T")

_WAIT = 60.0  # seconds for other servers that start at the same time
_POLL = 0.1
_SLOWEST = 10_000_000  # bytes that a slow file system writes in a second
_TAKEN_OVER = GenerationName(0, 0)  # the generation of what one server has left; every leader's is higher
_LOG = 67_108_864  # bytes of log, beside twice the size of the state, after which everything is written anew


class SharedFileTable:
    """A `FencedTable` in `path`. `leads`: the Raft cluster's id and the term in which this server leads, None while it does not;
    `confirm_leads` returns when it has led after the call began, and raises NotLeader."""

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
        self._term: int | None = None  # in which it writes a generation of its own
        self._epoch = 0
        self._thread = ThreadPoolExecutor(1, "storage-file")
        self._alone = asyncio.Lock()

    @property
    def owned(self) -> bool:
        """See `Table.owned`."""
        leads = self._leads()
        return self._term is not None and leads is not None and leads[1] == self._term

    @property
    def epoch(self) -> int:
        """See `Table.epoch`."""
        return self._epoch

    @property
    def rewriting(self) -> float:
        """See `FencedTable.rewriting`."""
        return self._state.size / _SLOWEST

    async def open(self) -> None:
        """See `Table.open`. Waits for servers that start at the same time."""
        end = time.monotonic() + _WAIT
        while True:
            try:
                return await self._run(self._open)
            except InUse:
                if time.monotonic() >= end:
                    raise
            await asyncio.sleep(_POLL)

    def _open(self) -> None:
        refuse_others(self._path)
        # No single server runs here, and of several that start one takes over what it has left.
        lock = DataLock(self._path)
        try:
            values = take_values(self._path)
            (self._path / SHARED).mkdir(mode=0o700, exist_ok=True)
            if values is not None:
                latest = self._files.latest()
                if latest is None:
                    self._files.begin(_TAKEN_OVER, values)
                elif latest != _TAKEN_OVER:  # else a start was cut off between the two steps
                    raise StorageError(
                        f"{self._path} holds data of servers with ha_storage, and in {of_one_server(self._path).name} data of a "
                        "server without it; nothing was changed: move that file elsewhere if the servers with ha_storage are right"
                    )
                set_aside(self._path)
        finally:
            lock.release()

    async def close(self) -> None:
        """See `Table.close`."""
        await self._run(self._files.close)
        self._thread.shutdown(wait=False)

    async def _run(self, work: Callable[[], T]) -> T:
        """In the thread; for want of room once more, without what is set apart. Raises StorageError."""

        def attempt() -> T:
            try:
                return work()
            except OSError as error:
                if not lacks_room(error) or not give_room(self._path):
                    raise
                return work()

        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, attempt)
        except OSError as error:
            if lacks_room(error):
                raise NoSpace("the disk is full: writes are refused until there is room") from None
            raise Unavailable(f"{self._path} cannot be used: {error.strerror}") from None

    # -- whose it is

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """See `Table.on_replaced`: a directory does not go back."""

    async def confirm(self) -> None:
        """See `Table.confirm`; that this server still leads is Raft's to say."""
        async with self._alone:
            leads = self._leads()
            if leads is None:
                raise NotLeader("this server does not lead")
            if not self.owned:
                await self._claim(*leads)

    async def _claim(self, cluster_id: str, term: int) -> None:
        after = await self._run(lambda: self._reserve(cluster_id))
        if after is None:
            raise NotLeader("the directory belongs to another cluster")
        await self._refresh()
        latest = self._known.name
        name = GenerationName(after + term, 0)
        if latest is not None and latest >= name:
            if latest.leadership > name.leadership:
                raise NotLeader("another server leads")
            name = GenerationName(latest.leadership, latest.part + 1)
        self._known = await self._run(lambda: self._files.begin(name, self._state))
        self._term = term
        self._epoch += 1

    def _give_up(self) -> None:
        """What is in memory may not be what is in the files: they are read again."""
        self._term, self._known = None, NOTHING
        self._epoch += 1

    async def reserve(self, cluster_id: str) -> bool:
        """See `FencedTable.reserve`."""
        return await self._run(lambda: self._reserve(cluster_id)) is not None

    def _reserve(self, cluster_id: str) -> int | None:
        """See `Generations.reserve`. Raises StorageError when a server without `ha_storage` has begun here since the start."""
        look_anew(self._path)
        if of_one_server(self._path).exists():
            raise StorageError(
                f"a server without ha_storage was started here and keeps its data in {of_one_server(self._path)}; "
                "nothing was changed: stop that server, then restart this one, which takes the data over"
            )
        return self._files.reserve(cluster_id)

    async def give_back(self, cluster_id: str) -> None:
        """See `FencedTable.give_back`."""
        await self._run(lambda: self._files.give_back(cluster_id))

    async def _disk(self) -> tuple[int, int]:
        """Free bytes and all of them."""
        found = await self._run(lambda: os.statvfs(self._path))
        return found.f_bavail * found.f_frsize, found.f_blocks * found.f_frsize

    # -- reading

    async def room(self) -> float:
        """See `Table.room`: the next leader needs as much as the state takes, which is set apart."""
        needed = (self._state.size // LAST + 2) * LAST  # grows in steps
        kept = await self._run(lambda: keep_room(self._path, needed))
        return spare(*await self._disk()) if kept else 0

    async def _current(self) -> State:
        if not self.owned:
            async with self._alone:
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
        """See `Table.read`."""
        state = await self._current()
        return {key: found[0] for key in keys if (found := state.get(key)) is not None}

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """See `Table.keys`."""
        return (await self._current()).keys(prefix, after, limit)

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """See `Table.occupied`."""
        state = await self._current()
        return {prefix for prefix in prefixes if state.keys(prefix, "", 1)}

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        """See `Table.children`."""
        return (await self._current()).children(prefix, after, limit)

    # -- writing

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        """See `Table.write`."""
        change = (puts, deletes)
        async with self._alone:
            if epoch != self._epoch or not self.owned:
                raise NotLeader("this server does not lead")
            try:
                await self._shorten()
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

    async def _shorten(self) -> None:
        """Write everything anew when the log has grown long, or when it takes what others could write; not on a full disk."""
        name, size, end = self._known.name, self._state.size, self._known.end
        if name is None or end <= min(_LOG + 2 * size, max(_LOG // 64, size)):
            return
        free, total = await self._disk()
        if free > size + size // 8 and (end > _LOG + 2 * size or spare(free, total) < size):
            following = GenerationName(name.leadership, name.part + 1)
            with contextlib.suppress(NoSpace):
                self._known = await self._run(lambda: self._files.begin(following, self._state))
