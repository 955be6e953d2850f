# SPDX-License-Identifier: Apache-2.0
"""Values in a database that several servers reach, of which one serves: the leader of Raft (`ha_storage`) or of another election."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Protocol

from holdfast.storage.database import Database, Table
from holdfast.storage.types import HighAvailability, Item, NoSpace, RaftMembership, StorageError, Version

if TYPE_CHECKING:
    from holdfast.storage.raft.backend import RaftStorage


log = logging.getLogger("holdfast.storage")

_LOOK = 2.0  # seconds between two looks at the storage, and for each answer
_KEY = "core/seal-config"  # any one
_PATIENCE = 8.0  # seconds in which nothing could be written
_SILENT = "it does not answer in time"


class FencedTable(Table, Protocol):
    """A `Table` that only the leader writes to: it claims it in its term, and an earlier leader can write no more."""

    async def reserve(self, cluster_id: str) -> bool:
        """Keep it for a Raft cluster that is about to be formed; False: another one has it."""

    async def give_back(self, cluster_id: str) -> None:
        """That cluster was not formed."""

    @property
    def rewriting(self) -> float:
        """Seconds for which it may say nothing because it writes everything anew, as a new leader may have to."""


class Elector(Protocol):
    """Says who leads: a `RaftStorage` whose log holds the members only, or a lock."""

    @property
    def high_availability(self) -> HighAvailability: ...

    @property
    def membership(self) -> RaftMembership | None: ...

    async def start(self) -> None: ...

    async def stop(self) -> None: ...

    async def read_barrier(self) -> None:
        """Return when this server has led after this call began, as far as the elector knows. Raises NotLeader."""


def leads_of(raft: RaftStorage) -> Callable[[], tuple[str, int] | None]:
    """What a `FencedTable` has to know of Raft: the cluster's id and the term in which this server leads, None while it does not."""

    def leads() -> tuple[str, int] | None:
        ha = raft.high_availability
        return (raft.membership.cluster_id(), ha.term) if ha.is_leader() else None

    return leads


class Shared:
    """A `Backend`.

    What a server reads while it does not lead comes from the database each time. The leader claims the database's fence in its term
    before it reads or writes anything, so an earlier leader can neither write nor answer from memory.
    """

    steady = False
    value_limit = 0
    shared = True
    snapshots = None

    def __init__(self, storage_type: str, table: FencedTable, elector: Elector) -> None:
        self._elector = elector
        self._table = table
        self._data = Database(storage_type, table)
        self.storage_type = storage_type
        self.high_availability = elector.high_availability
        self.membership = elector.membership
        self._task: asyncio.Task[None] | None = None
        self._trial: asyncio.Task[str] | None = None

    async def start(self) -> None:
        """See `Backend.start`."""
        await self._data.start()
        await self._elector.start()
        self._task = asyncio.create_task(self._tend())

    async def _tend(self) -> None:
        """Who leads says nothing of the storage: a leader that cannot write there makes room for one that perhaps can."""
        ha, good = self.high_availability, 0.0
        while True:
            await asyncio.sleep(_LOOK)
            why = await self._trouble() if ha.is_leader() else ""
            now = time.monotonic()
            if not why:
                good = now
            elif why == _SILENT:  # it may have much to write
                good = max(good, self._data.written_at)
            if now - good < _PATIENCE + (self._table.rewriting if why == _SILENT else 0):
                continue
            good = now  # the next one has as long, and should it be the storage, leadership goes round at this pace
            log.warning(
                "this server leads and cannot use the storage: it hands over", extra={"fields": {"reason": why}}
            )
            try:
                await ha.transfer_leadership(timeout=_LOOK)
            except StorageError as error:
                log.warning("no other server has taken over", extra={"fields": {"reason": str(error)}})

    async def _trouble(self) -> str:
        """Why a leader cannot work on the storage, "" when it can: it has to claim it, and to write as well as to read."""
        if time.monotonic() - self._data.written_at < _LOOK / 2:
            return ""
        trial = self._trial
        if trial is None or trial.done():
            trial = self._trial = asyncio.create_task(self._try())
        await asyncio.wait({trial}, timeout=_LOOK)  # it goes on: what it has begun, such as a claim, may take long
        return trial.result() if trial.done() else _SILENT

    async def _try(self) -> str:
        try:
            await self._data.try_write()
            await self._table.read((_KEY,))  # not from memory
        except NoSpace:  # for every server
            return ""
        except StorageError as error:
            return str(error)
        return ""

    async def stop(self) -> None:
        """See `Backend.stop`."""
        for task in (self._task, self._trial):
            if task is not None:
                task.cancel()
        try:
            await self._elector.stop()
        finally:
            await self._data.stop()

    async def reserve(self, cluster_id: str) -> None:
        """See `Backend.reserve`: a second cluster would take the database away from the first."""
        if not await self._table.reserve(cluster_id):
            raise StorageError(
                "cluster already has state: servers that serve from this storage form a cluster; join it"
            )

    async def give_back(self, cluster_id: str) -> None:
        """See `Backend.give_back`."""
        await self._table.give_back(cluster_id)

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """See `Backend.on_replaced`."""
        self._data.on_replaced(listener)

    async def get(self, key: str) -> Item | None:
        """See `Storage.get`."""
        return await self._data.get(key)

    async def get_many(self, keys: Sequence[str]) -> dict[str, Item]:
        """See `bulk.get_many`."""
        return await self._data.get_many(keys)

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """See `bulk.occupied`."""
        return await self._data.occupied(prefixes)

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """See `Storage.scan`."""
        return self._data.scan(prefix, after)

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """See `Storage.list`."""
        return await self._data.list(prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """See `Storage.transaction`."""
        return await self._data.transaction(preconditions, puts, deletes)

    async def read_barrier(self) -> None:
        """This server leads, and holds the fence. Raises NotLeader."""
        await self._elector.read_barrier()
        await self._data.read_barrier()
