# SPDX-License-Identifier: Apache-2.0
"""Reads and writes of the `raft` backend, and the parts that play its roles."""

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
from holdfast.storage.space_freeing import making_room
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
    """Bytes that a key takes in an entry. Raises EntryTooLarge."""
    if len(key.encode("utf-8")) > MAX_KEY:
        raise EntryTooLarge(f"put failed due to key being too large, max key size for integrated storage is {MAX_KEY}")
    return len(key) + 16


class RaftStorage:
    """A `Backend`. Before a cluster is formed or joined it is empty and refuses writes."""

    storage_type = "raft"
    steady = True
    shared = False

    def __init__(
        self, settings: RaftSettings, on_fatal: Callable[[str], None] = exit_now, lock: DataLock | None = None
    ) -> None:
        """`lock`: on the data directory; it is released when the storage has stopped."""
        self.settings = settings
        self._lock = lock
        self._life = RaftLifecycle(settings, on_fatal)
        requests = Requests(self._life)
        self.high_availability = Leadership(self._life, requests)
        self.membership = Membership(self._life, requests)
        self.snapshots = RaftSnapshots(self._life, self.membership.servers)

    async def start(self) -> None:
        """Recover what is on disk and run it; a new server only takes its cluster port. Raises StorageError."""
        await self._life.start()

    async def stop(self) -> None:
        """Flush and close."""
        try:
            await self.high_availability.stop()
            await self._life.stop()
        finally:
            self.release()

    def release(self) -> None:
        """Give the data directory free: it is not used any more, or not at all."""
        lock, self._lock = self._lock, None
        if lock is not None:
            lock.release()

    async def reserve(self, cluster_id: str) -> None:
        """See `Backend.reserve`: nothing is shared."""

    async def give_back(self, cluster_id: str) -> None:
        """See `Backend.give_back`: nothing is shared."""

    @property
    def value_limit(self) -> int:
        """See `Storage.value_limit`: max_entry_size."""
        return self.settings.max_entry_size

    def figures(self) -> dict[str, Any]:
        """For logs and metrics; {} before there is a cluster."""
        return self._life.replica.figures() if self._life.replica is not None else {}

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """See `Backend.on_replaced`: there is always the event."""

    async def get(self, key: str) -> Item | None:
        """See `Storage.get`; never suspends."""
        try:
            found = self._life.replica.machine.state.get(key) if self._life.replica else None
        except ReplacingError as error:
            raise Unavailable(str(error)) from None
        return as_item(found) if found else None

    async def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]:
        """See `Storage.scan`."""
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
        """See `Storage.list`; up to PAGE children are of one moment."""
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
        """See `Storage.transaction`."""
        running = self._life.need()
        if running.replacing:
            await _whole(running)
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
                f"the batch is too large; got {size} bytes, max: {self.settings.max_transaction_size} bytes"
            )
        if running.lacking:
            raise Unavailable(f"the Raft journal waits: {running.lacking}; try again when the server has what it lacks")
        if not running.has_space(size) and not (making_room() and running.has_space.last(size)):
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
        """ReadIndex."""
        running = self._life.need()
        if running.replacing:
            await _whole(running)
        try:
            await running.read_barrier()
        except t.NotLeaderError as error:
            if running.replacing:  # it waited for a restore that takes longer
                raise Unavailable(str(ReplacingError())) from None
            raise NotLeader(str(error)) from None


async def _whole(running: Replica) -> None:
    """A small state is replaced in a moment; for a large one the client has to come again."""
    try:
        await running.whole()
    except ReplacingError as error:
        raise Unavailable(str(error)) from None
