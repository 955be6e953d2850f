# SPDX-License-Identifier: Apache-2.0
"""The in-memory mount table, and the enabling, tuning and disabling of mounts (reference/api.md: Mounts)."""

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
from holdfast.engines.registry import ENGINES
from holdfast.framework.backend import BackendType, Upgrading
from holdfast.framework.routes import NO_PARAMS, MountRoute
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits
from holdfast.storage.batches import batches
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import ABSENT, NotLeader, PreconditionFailed, StorageError, Version


@dataclass(slots=True)
class Mount:
    """A mount entry together with its running backend.

    - `start`: the length of the mount's path prefix.
    - `limits`: the mount's lease TTLs, which default to the server's.
    - `engine`: the backend, or None for `sys/` and for unsupported types.
    """

    entry: MountEntry
    start: int
    limits: TtlLimits
    engine: BackendType | None = None


class Table(dict[str, Mount]):
    """A mapping from mount paths to mounts. Each path ends in "/", and mounts are never nested."""

    longest = 0  # Length of the longest mount path. Lookups examine only this much of a request path.

    def __setitem__(self, path: str, mount: Mount) -> None:
        super().__setitem__(path, mount)
        self.longest = max(self.longest, len(path))

    def holding(self, path: str, start: int = 0) -> Mount | None:
        """Return the mount that contains `path[start:]`, or None."""
        end = start + self.longest
        position = path.find("/", start, end)
        while position >= 0:
            mount = self.get(path[start : position + 1])
            if mount is not None:
                return mount
            position = path.find("/", position + 1, end)
        return self.get(path[start:] + "/") if len(path) < end else None


class MountTable:
    """The in-memory table of all secrets engines and auth methods. Call `adopt` before use.

    Writes go through the leader's barrier. `changes` counts this process's writes to the table, so that a reader can
    detect that its copy is stale. Hold `lock` while changing an entry. `copies` has the UUIDs of data that an upgrade
    is writing, which must not be deleted although it is marked as that of a disabled mount.
    """

    def __init__(
        self,
        barrier: Barrier,
        retire: Callable[[MountEntry], Awaitable[None]],
        limits: TtlLimits,
        interrupted: Callable[[], None],
        built_in: Mapping[str, Callable[[Mount], BackendType]],
    ) -> None:
        """Create an empty table.

        - `retire(entry)` cleans up what a disabled mount has left elsewhere, such as its tokens.
        - `interrupted()` is called when an unmount is interrupted. `finish` must be run later.
        - `built_in` creates the backends that need parts of the core, by API path.
        """
        self._interrupted = interrupted
        self.limits = limits
        self._built_in = built_in
        self._barrier = barrier
        self._retire = retire
        self.lock = asyncio.Lock()
        self.copies: set[str] = set()
        self.mounts = Table()
        self.auth = Table()
        self.changes = 0
        self.running = InflightWrites()
        # Maps an accessor to the storage key of its entry, or to None if the mount is gone.
        self._keys: dict[str, str | None] = {}

    def adopt(self, mounts: Iterable[MountEntry], auth: Iterable[MountEntry]) -> None:
        """Replace the in-memory secrets engines and auth methods with the stored entries from `read_tables`."""
        self.mounts, self.auth = self._build_table(mounts), self._build_table(auth)
        self._keys = {}

    async def exists(self, accessor: str) -> bool:
        """Return whether the mount with this accessor is stored.

        The table in memory may be out of date on a standby.
        """
        keys = self._keys
        if accessor not in keys and (mount := self.by_accessor(accessor)) is not None:
            keys[accessor] = mount.entry.key
        key = keys.get(accessor, "")
        if key is None:
            return False
        if key and await self._barrier.stored(key) is not None:
            return True
        entry = await self._stored_entry(accessor)  # The mount may be new, or an upgrade may have changed its key.
        keys[accessor] = None if entry is None else entry.key
        return entry is not None

    def by_accessor(self, accessor: str) -> Mount | None:
        """Return the running mount with this accessor, or None."""
        return next((mount for mount in self.all() if mount.entry.accessor == accessor), None)

    async def _stored_entry(self, accessor: str) -> MountEntry | None:
        tables = await read_tables(self._barrier)
        return next((entry for table in tables for entry in table if entry.accessor == accessor), None)

    async def refresh(self, accessor: str) -> MountEntry | None:
        """Make the running mount with this accessor match its stored entry, and return that entry or None.

        The caller must hold `lock`.
        """
        self.changes += 1
        while True:
            table = self.mounts  # This object is replaced whenever the state is reloaded.
            entry = await self._stored_entry(accessor)
            if self.mounts is table:
                break
        self._keys.pop(accessor, None)
        if (mount := self.by_accessor(accessor)) is not None:
            del self._table_of(mount.entry)[mount.entry.path]
        if entry is not None:
            self._table_of(entry)[entry.path] = self._run(entry)
        return entry

    def _build_table(self, entries: Iterable[MountEntry]) -> Table:
        table = Table()
        for entry in entries:
            table[entry.path] = self._run(entry)
        return table

    async def convert(self) -> None:
        """Convert tables stored as a single value to one storage entry per mount, as OpenBao does.

        All fields are preserved.
        """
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
        if entry.prefix in self._built_in:
            mount.engine = self._built_in[entry.prefix](mount)
        elif entry.next_options:
            mount.engine = Upgrading(view, mount.limits)
        elif (kind := (AUTH if entry.table == "auth" else ENGINES).get(entry.type)) is not None:
            mount.engine = kind.open(entry.options or {}, view, mount.limits)
        return mount

    def renew_leases(self) -> None:
        """Recompute the lease TTLs of all mounts after the server's limits have changed."""
        for mount in self.all():
            self._lease(mount)

    def _lease(self, mount: Mount) -> None:
        mount.limits.default = mount.entry.config.get("default_lease_ttl") or self.limits.default
        mount.limits.longest = mount.entry.config.get("max_lease_ttl") or self.limits.longest

    def all(self) -> list[Mount]:
        """Return all secrets engine and auth method mounts."""
        return [*self.mounts.values(), *self.auth.values()]

    def now(self, entry: MountEntry) -> Mount | None:
        """Return the running mount with the path and UUID of `entry`, or None if that mount has been disabled."""
        mount = self._table_of(entry).get(entry.path)
        return mount if mount is not None and mount.entry.uuid == entry.uuid else None

    def _table_of(self, entry: MountEntry) -> Table:
        return self.auth if entry.table == "auth" else self.mounts

    def match(self, path: str) -> Mount | None:
        """Return the secrets engine mount that contains `path`, or None."""
        return self.mounts.holding(path)

    def match_auth(self, path: str) -> Mount | None:
        """Return the auth method mount that contains `path`, or None. `path` must begin with "auth/"."""
        return self.auth.holding(path, len(AUTH_PATH))

    def locate(self, path: str) -> tuple[Mount | None, MountRoute | None, Mapping[str, str]]:
        """Return the mount that contains `path`, the matching route in its backend, and the path's parameters."""
        mount = self.match_auth(path) if path[:5] == AUTH_PATH else self.mounts.holding(path)
        if mount is None or mount.engine is None:
            return mount, None, NO_PARAMS
        return mount, *mount.engine.routes.find(path[mount.start :])

    async def periodic(self) -> None:
        """Run the periodic work of each mount in turn. Raises StorageError."""
        for known in self.all():
            await asyncio.sleep(0)
            if (mount := self.now(known.entry)) is not None and mount.engine is not None:
                self.running.begin(mount.entry.uuid)
                try:
                    await mount.engine.periodic()
                finally:
                    self.running.end(mount.entry.uuid)

    def cubbyhole(self, owner: str) -> str:
        """Return the storage prefix of a token's cubbyhole.

        If the cubbyhole mount is missing, the prefix is an unused one.
        """
        mount = self.mounts.get("cubbyhole/")
        return f"{mount.entry.data if mount is not None else DATA_PREFIX + 'cubbyhole/'}{owner}/"

    async def wrote_lately(self, owner: str) -> bool:
        """Wait for the writes in progress to a cubbyhole, and return whether it was written recently."""
        if not self.running.wrote(owner):
            return False
        await self.running.over(owner)
        return True

    def conflict(self, entry: MountEntry) -> MountEntry | None:
        """Return the entry of a mount at, above or below the path of `entry`, or None if that path is free."""
        for path, mount in self._table_of(entry).items():
            if path.startswith(entry.path) or entry.path.startswith(path):
                return mount.entry
        return None

    async def enable(self, entry: MountEntry) -> None:
        """Add a mount. Raises ApiError 400 if the path is invalid or already in use."""
        check_path(entry)
        async with self.lock:
            await self.convert()
            if (other := self.conflict(entry)) is not None:
                raise ApiError(400, f"path is already in use at {other.path}")
            version = await self._barrier.transaction({entry.key: ABSENT}, {entry.key: entry.to_bytes()})
            if await self._still_current(entry.key, version):
                self._table_of(entry)[entry.path] = self._run(entry)

    async def change(self, before: MountEntry, change: Callable[[MountEntry], MountEntry]) -> None:
        """Apply `change` to the current entry of the mount that `before` identifies, and store the result.

        Raises ApiError 409 if that mount has been disabled or replaced. Errors from `change` propagate.
        """
        async with self.lock:
            await self.convert()
            mount, item = self.now(before), await self._barrier.get(before.key)
            if mount is None or item is None:
                raise ApiError(409, f"the mount {before.path} was changed by another request; try again")
            entry = change(mount.entry)
            expected = {entry.key: item.version}
            version = await self._barrier.transaction(expected, {entry.key: entry.to_bytes()})
            if (
                await self._still_current(entry.key, version)
                and (mount := self._table_of(entry).get(entry.path)) is not None
            ):
                if entry.next_options:  # From now on, the mount refuses requests.
                    self._table_of(entry)[entry.path] = self._run(entry)
                else:
                    mount.entry = entry
                    self._lease(mount)

    @frees_space
    async def disable(self, path: str, *, auth: bool = False) -> None:
        """Disable a secrets engine or auth method, if it exists, and delete its data.

        Raises ApiError 400 for built-in mounts.
        """
        if path in (PROTECTED_AUTH if auth else PROTECTED):
            raise ApiError(400, f'cannot unmount "{path}"')
        async with self.lock:
            await self.convert()
            mount = (self.auth if auth else self.mounts).get(path)
            if mount is not None:
                entry = mount.entry
                await self.disable_duplicates(entry)
                mark = UNMOUNTED_PREFIX + entry.uuid
                version = await self._barrier.transaction({}, {mark: entry.to_bytes()}, (entry.key,))
                if await self._still_current(mark, version):
                    self._table_of(entry).pop(path, None)
        try:
            # Also finish earlier unmounts of this path. Success must not be reported while the mount's tokens still
            # work.
            for mount_uuid in await self._barrier.list(UNMOUNTED_PREFIX):
                await self._purge(mount_uuid, (AUTH_PATH if auth else "") + path)
        except NotLeader:  # The next leader finishes the unmount.
            raise
        except (asyncio.CancelledError, StorageError):  # The request timed out, or the disk is full.
            self._interrupted()
            raise

    async def disable_duplicates(self, entry: MountEntry) -> None:
        """Disable other stored entries for the same path, which would otherwise take over from `entry`.

        Version 0.2.0 could create such duplicates on database storage.
        """
        if entry.table != "auth" or self._barrier.steady:
            return
        for other in (await read_tables(self._barrier))[1]:
            if other.path == entry.path and other.uuid != entry.uuid:
                await self._barrier.transaction({}, {UNMOUNTED_PREFIX + other.uuid: other.to_bytes()}, (other.key,))

    async def _still_current(self, key: str, version: Version) -> bool:
        """Return whether a mount change that this server has just stored is still in storage.

        Only then may it be applied in memory.

        It is if `key` still has the written `version`, and is not if a snapshot restore has replaced the data. There is
        no await between the last check and the return.
        """
        self.changes += 1
        while True:
            table = self.mounts  # This object is replaced whenever the state is reloaded.
            stands = await self._barrier.version(key) == version
            if self.mounts is table:
                return stands

    async def _purge(self, mount_uuid: str, prefix: str = "") -> None:
        """Delete the data of a disabled mount, and then the stored marker that says this deletion is pending.

        Stop if the marker changes or disappears. Each batch is conditional on the marker, because a concurrent restore
        may bring the mount back. If `prefix` is given, do nothing unless the mount was at that path.
        """
        mark = UNMOUNTED_PREFIX + mount_uuid
        item = await self._barrier.get(mark)
        if item is None:
            return
        entry, version = MountEntry.from_bytes(item.value), item.version
        if prefix not in ("", entry.prefix) or self.now(entry) is not None or mount_uuid in self.copies:
            return
        try:
            # Wait for requests already routed to the mount. A login among them may still create a token.
            await self.running.over(mount_uuid)
            await self._retire(entry)
            async for page in self._barrier.scan(entry.data):
                for batch in batches(page):
                    await self._barrier.transaction({mark: version}, {}, batch)
            await self._barrier.transaction({mark: version}, {}, (mark,))
        except PreconditionFailed:
            return

    @frees_space
    async def finish(self) -> None:
        """Convert the stored mount tables to one entry per mount, and finish deleting the data of disabled mounts.

        A new leader calls this. Only data that `disable` has marked is deleted. Data that belongs to no known mount is
        kept, because it may come from another version or from other software.
        """
        async with self.lock:
            await self.convert()
        for mount_uuid in await self._barrier.list(UNMOUNTED_PREFIX):
            async with self.lock:
                mark = UNMOUNTED_PREFIX + mount_uuid
                version = await self._barrier.version(mark)
                if version != ABSENT and any(mount.entry.uuid == mount_uuid for mount in self.all()):
                    await self._barrier.transaction({mark: version}, {}, (mark,))
                    continue
            await self._purge(mount_uuid)
