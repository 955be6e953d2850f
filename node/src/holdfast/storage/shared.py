# SPDX-License-Identifier: Apache-2.0
"""A backend whose database is shared by several servers, of which only the elected leader is active.

The leader is elected by Raft (`ha_storage`) or by a lock in the database.
"""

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

_CHECK_INTERVAL_S = 2.0  # interval of the storage health check, and its timeout
_KEY = "core/seal-config"  # any key will do for the test read
_STEP_DOWN_AFTER_S = 8.0  # how long a leader may be unable to write before it steps down
_NO_RESPONSE = "the storage does not respond in time"


class FencedTable(Table, Protocol):
    """A `Table` that only the leader can write. The leader claims it for its term, which locks out earlier leaders."""

    async def reserve(self, cluster_id: str) -> bool:
        """Reserve the table for a Raft cluster that is about to be formed. Return False if another cluster owns it."""

    async def give_back(self, cluster_id: str) -> None:
        """Release the table's reservation for `cluster_id`, because forming that cluster failed."""

    @property
    def rewriting(self) -> float:
        """Return how many seconds the table may be unresponsive while a new leader rewrites all of its data."""


class Elector(Protocol):
    """A leader election: either a `RaftStorage` whose log holds only the membership, or a database lock."""

    @property
    def high_availability(self) -> HighAvailability: ...

    @property
    def membership(self) -> RaftMembership | None: ...

    async def start(self) -> None: ...

    async def stop(self) -> None: ...

    async def read_barrier(self) -> None:
        """Confirm that this server was the leader at some point after the call began. Raises NotLeader."""


def leadership_getter(raft: RaftStorage) -> Callable[[], tuple[str, int] | None]:
    """Return a function that tells a `FencedTable` about Raft leadership.

    The function returns the cluster ID and term while this server is the leader, and None otherwise.
    """

    def leads() -> tuple[str, int] | None:
        ha = raft.high_availability
        return (raft.membership.cluster_id(), ha.term) if ha.is_leader() else None

    return leads


class Shared:
    """A `Backend` that combines a shared table with a leader election.

    A standby always reads from the database. The leader claims the database's fence for its term before it reads or
    writes, so a previous leader can neither write nor respond from its cache.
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
        """Start the backend. See `Backend.start`."""
        await self._data.start()
        await self._elector.start()
        self._task = asyncio.create_task(self._tend())

    async def _tend(self) -> None:
        """Monitor the storage, and transfer leadership if this leader cannot write to it.

        The election does not consider storage health, and another server may still have access.
        """
        ha, good = self.high_availability, time.monotonic()
        while True:
            await asyncio.sleep(_CHECK_INTERVAL_S)
            why = await self._check_storage() if ha.is_leader() else ""
            now = time.monotonic()
            if not why:
                good = now
            elif why == _NO_RESPONSE:  # it may just be busy writing
                good = max(good, self._data.written_at)
            if now - good < _STEP_DOWN_AFTER_S + (self._table.rewriting if why == _NO_RESPONSE else 0):
                continue
            good = now  # if the storage itself is down, leadership rotates at this interval
            log.warning(
                "this leader cannot use the storage and is transferring leadership", extra={"fields": {"reason": why}}
            )
            try:
                await ha.transfer_leadership(timeout=_CHECK_INTERVAL_S)
            except StorageError as error:
                log.warning("no other server has taken over as leader", extra={"fields": {"reason": str(error)}})

    async def _check_storage(self) -> str:
        """Return why this leader cannot claim, write or read the storage, or "" if it can."""
        if time.monotonic() - self._data.written_at < _CHECK_INTERVAL_S / 2:
            return ""
        trial = self._trial
        if trial is None or trial.done():
            trial = self._trial = asyncio.create_task(self._try())
        await asyncio.wait(
            {trial}, timeout=_CHECK_INTERVAL_S
        )  # not cancelled on timeout, because a claim may take long
        return trial.result() if trial.done() else _NO_RESPONSE

    async def _try(self) -> str:
        try:
            await self._data.try_write()
            await self._table.read((_KEY,))  # bypasses the cache
        except NoSpace:  # this affects every server alike
            return ""
        except StorageError as error:
            return str(error)
        return ""

    async def stop(self) -> None:
        """Finish the pending work and close the backend. See `Backend.stop`."""
        for task in (self._task, self._trial):
            if task is not None:
                task.cancel()
        try:
            await self._elector.stop()
        finally:
            await self._data.stop()

    async def reserve(self, cluster_id: str) -> None:
        """Reserve the database for a new cluster, so that a second cluster cannot take it over."""
        if not await self._table.reserve(cluster_id):
            raise StorageError(
                "cluster already has state: servers that serve from this storage form a cluster; join it"
            )

    async def give_back(self, cluster_id: str) -> None:
        """Release the database's reservation for `cluster_id`, because forming that cluster failed."""
        await self._table.give_back(cluster_id)

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Register `listener` for when the database reverts to an earlier state and loses acknowledged writes."""
        self._data.on_replaced(listener)

    async def get(self, key: str) -> Item | None:
        """Return the item at `key`, or None. See `Storage.get`."""
        return await self._data.get(key)

    async def get_many(self, keys: Sequence[str]) -> dict[str, Item]:
        """Return the items for the keys that exist. See `bulk.get_many`."""
        return await self._data.get_many(keys)

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """Return those of `prefixes` under which at least one key is stored. See `bulk.occupied`."""
        return await self._data.occupied(prefixes)

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Yield sorted pages of the keys that start with `prefix`. See `Storage.scan`."""
        return self._data.scan(prefix, after)

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the sorted immediate children of `prefix`. See `Storage.list`."""
        return await self._data.list(prefix, after, limit)

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Atomically store `puts` and remove `deletes` if the preconditions hold. See `Storage.transaction`."""
        return await self._data.transaction(preconditions, puts, deletes)

    async def read_barrier(self) -> None:
        """Confirm that this server is the leader and the database's only writer. Raises NotLeader."""
        await self._elector.read_barrier()
        await self._data.read_barrier()
