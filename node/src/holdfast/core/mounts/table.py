# SPDX-License-Identifier: Apache-2.0
"""The mount table in memory: what runs on each mount, and how mounts come and go (reference/api.md: Mounts)."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass

from holdfast.auth.registry import AUTH
from holdfast.barrier.barrier import Barrier
from holdfast.core.mounts.entry import (
    AUTH_PATH,
    DATA_PREFIX,
    PROTECTED,
    PROTECTED_AUTH,
    TABLES,
    UNMOUNTED_PREFIX,
    MountEntry,
    check_path,
    read_tables,
    whole_table,
)
from holdfast.core.mounts.inflight import InflightWrites
from holdfast.core.upgrade_guard import MARK, SAFEGUARDS
from holdfast.engines.registry import ENGINES
from holdfast.framework.backend import BackendType
from holdfast.framework.routes import NO_PARAMS, MountRoute
from holdfast.framework.view import View
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits
from holdfast.storage.batches import batches
from holdfast.storage.space_freeing import makes_room
from holdfast.storage.types import ABSENT, NotLeader, PreconditionFailed, StorageError, Version


@dataclass(slots=True)
class Mount:
    """An entry and what runs on it: None for `sys/` and for types that we do not have.

    `start`: the length of its prefix. `limits`: its lease times, or the server's where it has none.
    """

    entry: MountEntry
    start: int
    limits: TtlLimits
    engine: BackendType | None = None


class Table(dict[str, Mount]):
    """Mounts by path, which ends in "/". They never nest."""

    longest = 0  # characters of a path; only this much of a request's path is looked at

    def __setitem__(self, path: str, mount: Mount) -> None:
        super().__setitem__(path, mount)
        self.longest = max(self.longest, len(path))

    def holding(self, path: str, start: int = 0) -> Mount | None:
        """The mount that `path` lies in, from the character `start` on."""
        end = start + self.longest
        position = path.find("/", start, end)
        while position >= 0:
            mount = self.get(path[start : position + 1])
            if mount is not None:
                return mount
            position = path.find("/", position + 1, end)
        return self.get(path[start:] + "/") if len(path) < end else None


class MountTable:
    """All mounts by path, in memory. Give it what is stored before use; writes go through the leader's barrier.

    `changes` counts what this process has stored in the table: what was read before a change is out of date.
    """

    def __init__(
        self,
        barrier: Barrier,
        retire: Callable[[MountEntry], Awaitable[None]],
        limits: TtlLimits,
        interrupted: Callable[[], None],
        tokens: Callable[[View, TtlLimits], BackendType],
    ) -> None:
        """`retire(entry)` ends what an unmounted entry has left elsewhere: its tokens.

        `interrupted()`: an unmount did not come to its end, so `finish` has to be run. `tokens` opens `auth/token/`.
        """
        self._interrupted = interrupted
        self.limits = limits
        self._tokens = tokens
        self._barrier = barrier
        self._retire = retire
        self._lock = asyncio.Lock()
        self.mounts = Table()
        self.auth = Table()
        self.changes = 0
        self.running = InflightWrites()
        self._keys: dict[str, str | None] = {}  # where the entry with an accessor is stored; None: it is gone

    def adopt(self, mounts: Iterable[MountEntry], auth: Iterable[MountEntry]) -> None:
        """Take what `read_tables` has found."""
        self.mounts, self.auth = self._run_all(mounts), self._run_all(auth)
        self._keys = {}

    async def exists(self, accessor: str) -> bool:
        """Return whether the mount with this accessor is stored. The table in memory may be out of date on a standby."""
        keys = self._keys
        if accessor not in keys:
            entries = [mount.entry for mount in self.all()]
            if not any(entry.accessor == accessor for entry in entries):
                entries = [entry for table in await read_tables(self._barrier) for entry in table]
            keys[accessor] = next((entry.key for entry in entries if entry.accessor == accessor), None)
        key = keys[accessor]
        return key is not None and await self._barrier.stored(key) is not None

    def _run_all(self, entries: Iterable[MountEntry]) -> Table:
        table = Table()
        for entry in entries:
            table[entry.path] = self._run(entry)
        return table

    async def convert(self) -> None:
        """Store what whole tables hold as one entry per mount, as OpenBao does at its first start. Nothing is lost."""
        puts: dict[str, bytes] = {}
        present: dict[str, Version] = {}
        for key in TABLES:
            item = await self._barrier.get(key)
            for raw in whole_table(key, item) or ():
                puts[MountEntry.from_dict(raw).key] = json.dumps(raw).encode()
            if item is not None:
                present[key] = item.version
        if present:
            await self._barrier.transaction(present, puts, list(present))

    def _run(self, entry: MountEntry) -> Mount:
        mount = Mount(entry, len(entry.prefix), TtlLimits())
        self._lease(mount)
        view = self._barrier.view(entry.data)
        if entry.prefix == AUTH_PATH + "token/":
            mount.engine = self._tokens(view, mount.limits)
        elif (kind := (AUTH if entry.table == "auth" else ENGINES).get(entry.type)) is not None:
            mount.engine = kind.open(entry.options or {}, view, mount.limits)
        return mount

    def renew_leases(self) -> None:
        """The limits have changed."""
        for mount in self.all():
            self._lease(mount)

    def _lease(self, mount: Mount) -> None:
        mount.limits.default = mount.entry.config.get("default_lease_ttl") or self.limits.default
        mount.limits.longest = mount.entry.config.get("max_lease_ttl") or self.limits.longest

    def all(self) -> list[Mount]:
        """The mounts of both tables."""
        return [*self.mounts.values(), *self.auth.values()]

    def now(self, entry: MountEntry) -> Mount | None:
        """What runs on this mount now; None when it is gone, whatever else is at its path."""
        mount = self._table_of(entry).get(entry.path)
        return mount if mount is not None and mount.entry.uuid == entry.uuid else None

    def _table_of(self, entry: MountEntry) -> Table:
        return self.auth if entry.table == "auth" else self.mounts

    def match(self, path: str) -> Mount | None:
        """The mount that `path` lies in."""
        return self.mounts.holding(path)

    def match_auth(self, path: str) -> Mount | None:
        """The auth method that `path` lies in, which begins with "auth/"."""
        return self.auth.holding(path, len(AUTH_PATH))

    def locate(self, path: str) -> tuple[Mount | None, MountRoute | None, Mapping[str, str]]:
        """The mount of either table that `path` lies in, its row there, and what the parameters of that stand for."""
        mount = self.match_auth(path) if path[:5] == AUTH_PATH else self.mounts.holding(path)
        if mount is None or mount.engine is None:
            return mount, None, NO_PARAMS
        return mount, *mount.engine.routes.find(path[mount.start :])

    async def periodic(self) -> None:
        """Have every mount do its background work, one after the other. Raises StorageError."""
        for known in self.all():
            await asyncio.sleep(0)
            if (mount := self.now(known.entry)) is not None and mount.engine is not None:
                self.running.begin(mount.entry.uuid)
                try:
                    await mount.engine.periodic()
                finally:
                    self.running.end(mount.entry.uuid)

    def cubbyhole(self, owner: str) -> str:
        """Return the prefix of the keys in a token's cubbyhole. Nothing is stored there if the state lacks that mount."""
        mount = self.mounts.get("cubbyhole/")
        return f"{mount.entry.data if mount is not None else DATA_PREFIX + 'cubbyhole/'}{owner}/"

    async def wrote_lately(self, owner: str) -> bool:
        """Wait for the writes to a cubbyhole that are under way. Return whether there were any lately."""
        if not self.running.wrote(owner):
            return False
        await self.running.over(owner)
        return True

    async def enable(self, entry: MountEntry) -> None:
        """Add a mount. Raises ApiError 400 when the path is not possible or taken."""
        check_path(entry)
        async with self._lock:
            await self.convert()
            table = self._table_of(entry)
            for path in table:
                if path.startswith(entry.path) or entry.path.startswith(path):
                    raise ApiError(400, f"path is already in use at {path}")
            version = await self._barrier.transaction(
                {entry.key: ABSENT, **await self._mark_format(entry)}, {entry.key: entry.to_bytes()}
            )
            if await self._stands(entry.key, version):
                self._table_of(entry)[entry.path] = self._run(entry)

    async def change(self, before: MountEntry, change: Callable[[MountEntry], MountEntry]) -> None:
        """Store what `change` makes of the entry of a mount, which was `before` or has been changed since by others.

        Raises what `change` raises, and ApiError 409 when there is another mount, or none, at this path by now.
        """
        async with self._lock:
            await self.convert()
            mount, item = self.now(before), await self._barrier.get(before.key)
            if mount is None or item is None:
                raise ApiError(409, f"the mount {before.path} was changed by another request; try again")
            entry = change(mount.entry)
            expected = {entry.key: item.version, **await self._mark_format(entry)}
            version = await self._barrier.transaction(expected, {entry.key: entry.to_bytes()})
            if await self._stands(entry.key, version) and (mount := self._table_of(entry).get(entry.path)) is not None:
                mount.entry = entry
                self._lease(mount)

    @makes_room
    async def disable(self, path: str, *, auth: bool = False) -> None:
        """Remove a mount, or an auth method, and then its data; absent is fine. Raises ApiError 400 for the built-in ones."""
        if path in (PROTECTED_AUTH if auth else PROTECTED):
            raise ApiError(400, f'cannot unmount "{path}"')
        async with self._lock:
            await self.convert()
            mount = (self.auth if auth else self.mounts).get(path)
            if mount is not None:
                entry = mount.entry
                await self._disable_duplicates(entry)
                mark = UNMOUNTED_PREFIX + entry.uuid
                version = await self._barrier.transaction({}, {mark: entry.to_bytes()}, (entry.key,))
                if await self._stands(mark, version):
                    self._table_of(entry).pop(path, None)
        try:
            # Also what an earlier request has begun: nobody hears that a mount is gone while its tokens work.
            for mount_uuid in await self._barrier.list(UNMOUNTED_PREFIX):
                await self._purge(mount_uuid, (AUTH_PATH if auth else "") + path)
        except NotLeader:  # the next one does it
            raise
        except (asyncio.CancelledError, StorageError):  # it took too long, or the disk is full
            self._interrupted()
            raise

    async def _disable_duplicates(self, entry: MountEntry) -> None:
        """Remove other stored entries for the same path, which would take its place. 0.2.0 made them on databases."""
        if entry.table != "auth" or self._barrier.steady:
            return
        for other in (await read_tables(self._barrier))[1]:
            if other.path == entry.path and other.uuid != entry.uuid:
                await self._barrier.transaction({}, {UNMOUNTED_PREFIX + other.uuid: other.to_bytes()}, (other.key,))

    async def _mark_format(self, entry: MountEntry) -> dict[str, Version]:
        """Mark the state as one with auth methods, and return the precondition for storing `entry`.

        The mark needs its own transaction: of one with two keys, a database does not return the entry's version.
        """
        if entry.table != "auth":
            return {}
        version = await self._barrier.version(MARK)
        if version == ABSENT:
            version = await self._barrier.transaction({}, {MARK: b"%d" % SAFEGUARDS})
        return {MARK: version}

    async def _stands(self, key: str, version: Version) -> bool:
        """Whether what was just stored at `key` counts for the table in memory; else a restore has replaced the state.

        Nothing suspends between the last look and the answer.
        """
        self.changes += 1
        while True:
            table = self.mounts  # a new one whenever the state was read again
            stands = await self._barrier.version(key) == version
            if self.mounts is table:
                return stands

    async def _purge(self, mount_uuid: str, prefix: str = "") -> None:
        """Delete the data of an unmounted mount and then its mark; ends when the mark is another or gone.

        Every batch depends on the mark: a restore in the middle may have brought the mount back.
        `prefix`: only if the mount was there.
        """
        mark = UNMOUNTED_PREFIX + mount_uuid
        item = await self._barrier.get(mark)
        if item is None:
            return
        entry, version = MountEntry.from_bytes(item.value), item.version
        if prefix not in ("", entry.prefix) or self.now(entry) is not None:
            return
        try:
            await self.running.over(mount_uuid)  # requests that had found the mount; a login among them leaves a token
            await self._retire(entry)
            async for page in self._barrier.scan(entry.data):
                for batch in batches(page):
                    await self._barrier.transaction({mark: version}, {}, batch)
            await self._barrier.transaction({mark: version}, {}, (mark,))
        except PreconditionFailed:
            return

    @makes_room
    async def finish(self) -> None:
        """What a new leader does: one layout, and the end of unmounts that were interrupted.

        Only data that `disable` has marked is deleted. What belongs to no mount that we know is kept: the state may come
        from another version or another software.
        """
        async with self._lock:
            await self.convert()
        for mount_uuid in await self._barrier.list(UNMOUNTED_PREFIX):
            async with self._lock:
                mark = UNMOUNTED_PREFIX + mount_uuid
                version = await self._barrier.version(mark)
                if version != ABSENT and any(mount.entry.uuid == mount_uuid for mount in self.all()):
                    await self._barrier.transaction({mark: version}, {}, (mark,))
                    continue
            await self._purge(mount_uuid)
