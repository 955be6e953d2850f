# SPDX-License-Identifier: Apache-2.0
"""What a cluster stores of its audit, in OpenBao's form: devices, their salts, headers. Every unsealed server uses it.

The leader keeps the part of it that comes of `audit` blocks as its own configuration says, before it serves anything.
"""

from __future__ import annotations

import asyncio
import contextlib
import gzip
import json
import logging
import secrets
import uuid
from collections.abc import Callable, Collection
from dataclasses import replace
from typing import NamedTuple

from holdfast.audit.types import AuditSettings, DeviceConfig
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import BarrierError
from holdfast.core.audit.devices import Devices
from holdfast.core.audit.hashing import Salt
from holdfast.core.mounts.entry import MountEntry, whole_table
from holdfast.core.mounts.table import MountTable
from holdfast.core.upgrade_guard import SAFEGUARDS, needs_format
from holdfast.logical.response import ApiError
from holdfast.storage.space_freeing import makes_room
from holdfast.storage.types import ABSENT, RaftMembership, StorageError, Version

TABLE_KEY, LOCAL_KEY = "core/audit", "core/local-audit"
HEADERS_KEY = "sys/audited-headers-config/audited-headers"
_MOST_HEADERS = 50  # a standby sends them on, and a leader takes 100
_BY_API, _DECLARED = "audit", "audit-config"  # `table` of an entry
_NAMES = uuid.UUID("0b1f5c0e-6d57-4a4e-9c59-2f6a7d3e8a41")  # of which the uuids of declared devices are made
_LOOK = 1.0  # seconds between two looks for another table; ten times as many where a look is a request
_LOGGER = logging.getLogger("holdfast.audit")


class _Stored(NamedTuple):
    """`version` is that of TABLE_KEY, which is written at every change; `salts` by uuid."""

    entries: list[MountEntry]
    salts: dict[str, Salt]
    version: Version
    headers: dict[str, bool]


_NOTHING = _Stored([], {}, ABSENT, {})


def check_format(cluster: RaftMembership | None, settings: AuditSettings) -> None:
    """Raises ApiError 400 for blocks that a leader of an earlier version would not honour. A server without state cannot tell."""
    if settings.declared and cluster is not None and 0 < cluster.format < SAFEGUARDS:
        raise ApiError(
            400,
            "audit blocks have to wait until the upgrade is finished, since an earlier version would not audit: take them out of "
            "this server's configuration until every server runs the new version and 'holdfast operator raft finish-upgrade' is done",
        )


class AuditTable:
    """Of one unsealed state. `leads()`: whether this server may write."""

    def __init__(
        self,
        barrier: Barrier,
        mounts: MountTable,
        devices: Devices,
        cluster: RaftMembership | None,
        leads: Callable[[], bool],
    ) -> None:
        self._barrier = barrier
        self._mounts = mounts
        self._devices = devices
        self._cluster = cluster
        self._leads = leads
        self._lock = asyncio.Lock()  # what was read earlier never takes the place of what was read later
        self._stored = _NOTHING
        self._settings = devices.settings  # with which it was loaded
        self._differing: list[str] = []
        self.lacking = (
            False  # a block of this server is not in the table: after a restore, until the leader has stored it again
        )
        self._wake = asyncio.Event()
        self._closed = False
        self._watching = asyncio.get_running_loop().create_task(self._watch())

    @property
    def entries(self) -> list[MountEntry]:
        """The devices of the cluster."""
        return self._stored.entries

    def salt(self, path: str) -> Salt | None:
        """Of the device at `path`."""
        return next((self._stored.salts.get(entry.uuid) for entry in self.entries if entry.path == path), None)

    async def load(self, barrier: Barrier) -> None:
        """Use the devices that are stored; a leader first stores what its configuration says.

        Raises ApiError for an unknown form and for blocks that have to wait, BarrierError and StorageError.
        """
        async with self._lock:
            await self._load(barrier)

    async def enable(self, device: DeviceConfig) -> None:
        """Add a device that has written a first line here. Raises ApiError 400, and StorageError."""
        settings = self._devices.settings
        if not settings.by_api:
            raise ApiError(
                400, "cannot enable audit device via API; use declarative, config-based audit device management instead"
            )
        if "prefix" in device.options and not settings.prefixing:
            raise ApiError(400, "audit log prefixing is not allowed")
        needs_format(self._cluster, SAFEGUARDS, "an audit device")
        _check_free(self.entries, device.path)
        try:
            await self._devices.test(device)
        except ValueError as error:
            raise ApiError(400, str(error)) from None
        async with self._lock:
            stored = await _read(self._barrier)
            _check_free(stored.entries, device.path)
            await _store(self._barrier, stored, [*stored.entries, _entry(device, _BY_API, str(uuid.uuid4()))])
            await self._load(self._barrier)

    async def disable(self, path: str) -> None:
        """Remove a device, where there is one, and its salt. Raises ApiError 400 for a declared one, and StorageError."""
        async with self._lock:
            stored = await _read(self._barrier)
            entry = next((entry for entry in stored.entries if entry.path == path), None)
            if entry is None:
                return
            if entry.table == _DECLARED:
                raise ApiError(400, "cannot disable configuration-managed audit device")
            others = [other for other in stored.entries if other is not entry]
            await _store(self._barrier, stored, others, [_salt_key(entry)])
            await self._load(self._barrier)

    async def set_header(self, name: str, hashed: bool | None) -> None:
        """Have a header of requests written down, or no longer (None). Raises ApiError 400, and StorageError."""
        async with self._lock:
            stored = await _read(self._barrier)
            changed = {**stored.headers, name: hashed}
            headers = {key: value for key, value in changed.items() if value is not None}
            if len(headers) > _MOST_HEADERS and hashed is not None:
                raise ApiError(400, f"no more than {_MOST_HEADERS} headers can be audited; delete one first")
            await _store(self._barrier, stored._replace(headers=headers), stored.entries)
            await self._load(self._barrier)

    def look(self) -> None:
        """The settings may be others."""
        self._wake.set()

    def close(self) -> None:
        """Drop salts and devices."""
        self._closed, self._stored = True, _NOTHING
        self._watching.cancel()
        self._devices.drop()

    async def _load(self, barrier: Barrier) -> None:
        while True:
            stored, settings = await _read(barrier), self._devices.settings
            check_format(self._cluster, settings)
            wanted = _as_declared(stored.entries, settings.declared)
            settled = wanted == stored.entries and all(entry.uuid in stored.salts for entry in wanted)
            if settled or not self._leads():
                break
            await _store(barrier, stored, wanted)
            for path in {entry.path for entry in stored.entries} - {entry.path for entry in wanted}:
                why = "audit device disabled: the configuration of this server, which leads, has no block for it"
                _LOGGER.warning(why, extra={"fields": {"path": path}})
        if self._closed:
            return
        self._stored, self._settings = stored, settings
        # Where a server writes is for its own block to say: the leader's may name a file that only its host has.
        own = {device.path: device for device in settings.declared}
        used = [(own.get(entry.path) or _device(entry), stored.salts.get(entry.uuid)) for entry in stored.entries]
        self._devices.point.headers = stored.headers
        self._devices.use(used, self._mount_of)
        self.lacking = not own.keys() <= {entry.path for entry in stored.entries}
        self._tell_differences(own.keys() ^ {entry.path for entry in stored.entries if entry.table == _DECLARED})

    def _tell_differences(self, paths: Collection[str]) -> None:
        differing = sorted(paths)
        if differing and differing != self._differing:
            why = "the audit blocks of this server are not those of the cluster; the leader's count: give all the same"
            _LOGGER.warning(why, extra={"fields": {"paths": ", ".join(differing)}})
        self._differing = differing

    def _mount_of(self, path: str) -> MountEntry | None:
        mount = self._mounts.locate(path)[0]
        return None if mount is None else mount.entry

    async def _watch(self) -> None:
        """Take up other settings, and a table that nobody has asked for: a standby refuses requests without a look at it."""
        barrier = self._barrier
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_LOOK if barrier.steady else 10 * _LOOK):
                    await self._wake.wait()
            self._wake.clear()
            with contextlib.suppress(ApiError, BarrierError, StorageError):  # what lasts is met by the loader too
                same = self._settings is self._devices.settings
                if barrier.opened is not ABSENT and not (
                    same and await barrier.version(TABLE_KEY) == self._stored.version
                ):
                    await self.load(barrier)


def _check_free(entries: list[MountEntry], path: str) -> None:
    if any(entry.path.startswith(path) or path.startswith(entry.path) for entry in entries):
        raise ApiError(400, "path already in use")


def _as_declared(entries: list[MountEntry], declared: Collection[DeviceConfig]) -> list[MountEntry]:
    """The table as these blocks want it. A name keeps its salt: when its options change, and when it was away for a while."""
    left = {device.path: device for device in declared}
    kept = []
    for entry in entries:
        if (device := left.pop(entry.path, None)) is not None:
            kept.append(replace(_entry(device, _DECLARED, entry.uuid), accessor=entry.accessor, more=entry.more))
        elif entry.table != _DECLARED:
            kept.append(entry)
    kept += [_entry(device, _DECLARED, str(uuid.uuid5(_NAMES, path))) for path, device in left.items()]
    return sorted(kept, key=lambda entry: entry.path)


def _entry(device: DeviceConfig, table: str, identity: str) -> MountEntry:
    accessor = f"audit_{device.type}_{secrets.token_hex(4)}"
    return MountEntry(
        device.path,
        device.type,
        device.description,
        identity,
        accessor,
        dict(device.options),
        local=device.local,
        table=table,
    )


def _device(entry: MountEntry) -> DeviceConfig:
    return DeviceConfig(entry.path, entry.type, entry.description, entry.options or {}, entry.local)


def _salt_key(entry: MountEntry) -> str:
    return f"audit/{entry.uuid}/salt"


async def _read(barrier: Barrier) -> _Stored:
    item = await barrier.get(TABLE_KEY)
    found = [*(whole_table(TABLE_KEY, item) or ()), *(whole_table(LOCAL_KEY, await barrier.get(LOCAL_KEY)) or ())]
    entries = sorted(map(MountEntry.from_dict, found), key=lambda entry: entry.path)
    salts = {entry.uuid: Salt(key) for entry in entries if (key := await barrier.secret(_salt_key(entry)))}
    listed = await barrier.get(HEADERS_KEY)
    headers = {name: bool(about["hmac"]) for name, about in (json.loads(listed.value) or {}).items()} if listed else {}
    return _Stored(entries, salts, item.version if item else ABSENT, headers)


@makes_room  # a leader that could not store these few bytes would serve nothing, not even a deletion
async def _store(barrier: Barrier, before: _Stored, entries: list[MountEntry], deletes: Collection[str] = ()) -> None:
    puts = {HEADERS_KEY: json.dumps({name: {"hmac": hashed} for name, hashed in before.headers.items()}).encode()}
    for key, local in ((TABLE_KEY, False), (LOCAL_KEY, True)):
        listed = [json.loads(entry.to_bytes()) for entry in entries if entry.local == local]
        puts[key] = b"G" + gzip.compress(json.dumps({"type": "audit", "entries": listed or None}).encode() + b"\n")
    for entry in entries:
        if not await barrier.secret(_salt_key(entry)):
            puts[_salt_key(entry)] = str(uuid.UUID(bytes=secrets.token_bytes(16))).encode()
    await barrier.transaction({TABLE_KEY: before.version}, puts, deletes)
