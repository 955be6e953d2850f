# SPDX-License-Identifier: Apache-2.0
"""The `raft` backend's reads and writes, and the assembly of its other components."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Mapping
from typing import Any

from holdfast.consensus import types as t
from holdfast.consensus.replica.replica import Replica
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.state.machine import ReplacingError
from holdfast.storage.directory import DataLock
from holdfast.storage.raft.failures import translate
from holdfast.storage.raft.leadership import Leadership
from holdfast.storage.raft.lifecycle import RaftLifecycle, exit_now
from holdfast.storage.raft.membership import Membership
from holdfast.storage.raft.requests import Requests
from holdfast.storage.raft.settings import RaftSettings
from holdfast.storage.raft.snapshots import RaftSnapshots
from holdfast.storage.space_freeing import is_freeing_space
from holdfast.storage.types import (
    ABSENT,
    PAGE,
    EntryTooLarge,
    Item,
    NoSpace,
    NotLeader,
    PreconditionFailed,
    Unavailable,
    Version,
    as_item,
)

MAX_KEY = 32768  # bytes, OpenBao's limit


def _key_size(key: str) -> int:
    """Return the number of bytes that a key takes in a log entry. Raises EntryTooLarge."""
    if len(key.encode("utf-8")) > MAX_KEY:
        raise EntryTooLarge(f"put failed due to key being too large, max key size for integrated storage is {MAX_KEY}")
    return len(key) + 16


class RaftStorage:
    """The Raft storage backend. Until it forms or joins a cluster, it is empty and rejects writes."""

    storage_type = "raft"
    steady = True
    shared = False

    def __init__(
        self, settings: RaftSettings, on_fatal: Callable[[str], None] = exit_now, lock: DataLock | None = None
    ) -> None:
        """Create the backend. `lock` is the data directory's lock, which `stop` releases."""
        self.settings = settings
        self._lock = lock
        self._life = RaftLifecycle(settings, on_fatal)
        requests = Requests(self._life)
        self.high_availability = Leadership(self._life, requests)
        self.membership = Membership(self._life, requests)
        self.snapshots = RaftSnapshots(self._life, self.membership.servers)

    async def start(self) -> None:
        """Recover from disk and start Raft. A new server only binds its cluster port. Raises StorageError."""
        await self._life.start()

    async def stop(self) -> None:
        """Flush the log, stop Raft and unlock the data directory."""
        try:
            await self.high_availability.stop()
            await self._life.stop()
        finally:
            self.release()

    def release(self) -> None:
        """Unlock the data directory."""
        lock, self._lock = self._lock, None
        if lock is not None:
            lock.release()

    async def reserve(self, cluster_id: str) -> None:
        """Do nothing, because only storage that several servers share has to be reserved for a cluster."""

    async def give_back(self, cluster_id: str) -> None:
        """Do nothing, because only storage that several servers share has a reservation to release."""

    @property
    def value_limit(self) -> int:
        """Return the maximum size of a value in bytes, which is `max_entry_size`."""
        return self.settings.max_entry_size

    def figures(self) -> dict[str, Any]:
        """Return Raft statistics for logs and metrics, or {} if this server is not in a cluster."""
        return self._life.replica.figures() if self._life.replica is not None else {}

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Ignore `listener`, because Raft reports replaced data with the STATE_REPLACED event instead."""

    async def get(self, key: str) -> Item | None:
        """Return the item at `key`, or None. This never suspends."""
        try:
            found = self._life.replica.machine.state.get(key) if self._life.replica else None
        except ReplacingError as error:
            raise Unavailable(str(error)) from None
        return as_item(found) if found else None

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """Yield sorted pages of the keys that start with `prefix`. See `Storage.scan`."""
        full = True
        while full:
            try:
                keys = self._life.replica.machine.state.keys(prefix, after, PAGE) if self._life.replica else []
            except ReplacingError as error:
                raise Unavailable(str(error)) from None
            full = len(keys) == PAGE
            if keys:
                yield keys
                after = keys[-1]
            if full:
                await asyncio.sleep(0)

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]:
        """Return the sorted immediate children of `prefix`.

        A long list is read in pages, and writes may happen between them.
        """
        found: list[str] = []
        with TimeSlicer() as rest:
            while True:
                wanted = min(PAGE, limit - len(found)) if limit else PAGE
                try:
                    page = (
                        self._life.replica.machine.state.children(prefix, after, wanted) if self._life.replica else []
                    )
                except ReplacingError as error:
                    raise Unavailable(str(error)) from None
                found += page
                if len(page) < wanted or len(found) == limit:
                    return found
                after = page[-1]
                await rest()

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version:
        """Atomically store `puts` and remove `deletes` if the preconditions hold. See `Storage.transaction`."""
        running = self._life.need()
        if running.replacing:
            await _wait_for_state(running)
        size = 0
        packed: list[Any] = []
        for key, value in puts.items():
            if len(value) > self.settings.max_entry_size:
                raise EntryTooLarge(
                    "put failed due to value being too large; "
                    f"got {len(value)} bytes, max: {self.settings.max_entry_size} bytes"
                )
            packed.append((0, key, value))
            size += len(value) + _key_size(key)
        for key in deletes:
            packed.append((1, key))
            size += _key_size(key)
        if size > self.settings.max_transaction_size:
            raise EntryTooLarge(
                f"the storage transaction is too large; got {size} bytes, max: {self.settings.max_transaction_size} "
                "bytes"
            )
        if running.lacking:
            raise Unavailable(
                f"the Raft journal waits: {running.lacking}; "
                "no write can be logged to disk now, so try again when that resource is available"
            )
        if not running.has_space(size) and not (is_freeing_space() and running.has_space.last(size)):
            raise NoSpace(f"{running.has_space.full} nearly full: writes are refused until there is room")
        expected: list[tuple[str, object]] = []
        if preconditions:
            expected = [(key, 0 if version is ABSENT else version) for key, version in preconditions.items()]
        try:
            result = await running.proposals.write((expected, packed), size)
        except t.ConsensusError as error:
            raise translate(error) from None
        if isinstance(result, str):
            raise PreconditionFailed(result)
        return Version(result)

    async def read_barrier(self) -> None:
        """Wait until a read is linearizable (ReadIndex). Raises NotLeader or Unavailable."""
        running = self._life.need()
        if running.replacing:
            await _wait_for_state(running)
        try:
            await running.read_barrier()
        except t.NotLeaderError as error:
            if running.replacing:  # the read waited for a long restore
                raise Unavailable(str(ReplacingError())) from None
            raise NotLeader(str(error)) from None


async def _wait_for_state(running: Replica) -> None:
    """Wait briefly for a snapshot to finish loading into the key-value state.

    If it does not, raise Unavailable so that the client retries.
    """
    try:
        await running.whole()
    except ReplacingError as error:
        raise Unavailable(str(error)) from None
