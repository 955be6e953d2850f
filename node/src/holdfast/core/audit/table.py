# SPDX-License-Identifier: Apache-2.0
"""The cluster's stored audit configuration, in OpenBao's format: devices, their salts, and audited headers.

Every unsealed server uses it. Before a leader serves requests, it updates the stored devices to match the `audit`
blocks in its own configuration.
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

from holdfast.audit.types import DeviceConfig
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import BarrierError
from holdfast.core.audit.devices import Devices
from holdfast.core.audit.hashing import Salt
from holdfast.core.mounts.entry import MountEntry, whole_table
from holdfast.core.mounts.table import MountTable
from holdfast.logical.response import ApiError
from holdfast.storage.space_freeing import frees_space
from holdfast.storage.types import ABSENT, StorageError, Version

TABLE_KEY, LOCAL_KEY = "core/audit", "core/local-audit"
HEADERS_KEY = "sys/audited-headers-config/audited-headers"
_MAX_HEADERS = 50  # A standby forwards these headers, and a leader accepts at most 100 headers.
_BY_API, _DECLARED = "audit", "audit-config"  # Values of an entry's `table` field.
# The UUID namespace for devices declared in the configuration.
_UUID_NAMESPACE = uuid.UUID("0b1f5c0e-6d57-4a4e-9c59-2f6a7d3e8a41")
# Seconds between checks for a changed table. Ten times as long if each check is a request to remote storage.
_POLL_INTERVAL_S = 1.0
_LOGGER = logging.getLogger("holdfast.audit")


class _Stored(NamedTuple):
    """The stored audit configuration.

    `version` is that of TABLE_KEY, which every change rewrites. `salts` is keyed by device UUID.
    """

    entries: list[MountEntry]
    salts: dict[str, Salt]
    version: Version
    headers: dict[str, bool]


_EMPTY_TABLE = _Stored([], {}, ABSENT, {})


class AuditTable:
    """The audit table of an unsealed server.

    `leads()` returns whether this server is the leader and may write to it.
    """

    def __init__(self, barrier: Barrier, mounts: MountTable, devices: Devices, leads: Callable[[], bool]) -> None:
        self._barrier = barrier
        self._mounts = mounts
        self._devices = devices
        self._leads = leads
        self._lock = asyncio.Lock()  # Prevents an older read from overwriting a newer one.
        self._stored = _EMPTY_TABLE
        self._settings = devices.settings  # The settings with which the table was loaded.
        self._differing: list[str] = []
        self.lacking = (
            # True while one of this server's `audit` blocks is missing from the table, such as just after a restore.
            False
        )
        self._wake = asyncio.Event()
        self._closed = False
        self._watching = asyncio.get_running_loop().create_task(self._watch())

    @property
    def entries(self) -> list[MountEntry]:
        """Return the cluster's audit devices."""
        return self._stored.entries

    def salt(self, path: str) -> Salt | None:
        """Return the key (salt) with which the audit device at `path` hashes values, or None if there is none."""
        return next((self._stored.salts.get(entry.uuid) for entry in self.entries if entry.path == path), None)

    async def load(self, barrier: Barrier) -> None:
        """Enable the audit devices in the stored table. A leader first updates the table from its own `audit` blocks.

        Raises ApiError for an unknown storage format, BarrierError and StorageError.
        """
        async with self._lock:
            await self._load(barrier)

    async def enable(self, device: DeviceConfig) -> None:
        """Test a new audit device on this server, and enable it for the whole cluster.

        Raises ApiError 400 and StorageError.
        """
        settings = self._devices.settings
        if not settings.by_api:
            raise ApiError(
                400, "cannot enable audit device via API; use declarative, config-based audit device management instead"
            )
        if "prefix" in device.options and not settings.prefixing:
            raise ApiError(400, "audit log prefixing is not allowed")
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
        """Disable the audit device at `path`, if it exists, and delete its hashing key (salt).

        Raises ApiError 400 if the device is declared in the configuration, and StorageError.
        """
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
        """Start auditing a request header, or stop if `hashed` is None. Raises ApiError 400 and StorageError."""
        async with self._lock:
            stored = await _read(self._barrier)
            changed = {**stored.headers, name: hashed}
            headers = {key: value for key, value in changed.items() if value is not None}
            if len(headers) > _MAX_HEADERS and hashed is not None:
                raise ApiError(400, f"no more than {_MAX_HEADERS} headers can be audited; delete one first")
            await _store(self._barrier, stored._replace(headers=headers), stored.entries)
            await self._load(self._barrier)

    def check_soon(self) -> None:
        """Wake the background task to check whether the audit settings have changed."""
        self._wake.set()

    def close(self) -> None:
        """Close the audit devices, and drop their hashing keys (salts) from memory."""
        self._closed, self._stored = True, _EMPTY_TABLE
        self._watching.cancel()
        self._devices.drop()

    async def _load(self, barrier: Barrier) -> None:
        while True:
            stored, settings = await _read(barrier), self._devices.settings
            wanted = _as_declared(stored.entries, settings.declared)
            settled = wanted == stored.entries and all(entry.uuid in stored.salts for entry in wanted)
            if settled or not self._leads():
                break
            await _store(barrier, stored, wanted)
            for path in {entry.path for entry in stored.entries} - {entry.path for entry in wanted}:
                why = "audit device disabled: this server is the leader, and its configuration has no block for it"
                _LOGGER.warning(why, extra={"fields": {"path": path}})
        if self._closed:
            return
        self._stored, self._settings = stored, settings
        # This server's own block takes precedence, because the leader's may name a file that exists only on its host.
        own = {device.path: device for device in settings.declared}
        used = [(own.get(entry.path) or _device(entry), stored.salts.get(entry.uuid)) for entry in stored.entries]
        self._devices.broker.headers = stored.headers
        self._devices.use(used, self._mount_of)
        self.lacking = not own.keys() <= {entry.path for entry in stored.entries}
        self._log_differences(own.keys() ^ {entry.path for entry in stored.entries if entry.table == _DECLARED})

    def _log_differences(self, paths: Collection[str]) -> None:
        differing = sorted(paths)
        if differing and differing != self._differing:
            why = "the audit blocks of this server differ from the leader's, which apply; configure all servers alike"
            _LOGGER.warning(why, extra={"fields": {"paths": ", ".join(differing)}})
        self._differing = differing

    def _mount_of(self, path: str) -> MountEntry | None:
        mount = self._mounts.locate(path)[0]
        return None if mount is None else mount.entry

    async def _watch(self) -> None:
        """Poll the stored audit table, and reload it whenever it or this server's audit settings change.

        Polling is needed because a standby can reject, and must then audit, a request without reading the table.
        """
        barrier = self._barrier
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_POLL_INTERVAL_S if barrier.steady else 10 * _POLL_INTERVAL_S):
                    await self._wake.wait()
            self._wake.clear()
            # The loader also runs into any persistent error.
            with contextlib.suppress(ApiError, BarrierError, StorageError):
                same = self._settings is self._devices.settings
                if barrier.opened is not ABSENT and not (
                    same and await barrier.version(TABLE_KEY) == self._stored.version
                ):
                    await self.load(barrier)


def _check_free(entries: list[MountEntry], path: str) -> None:
    if any(entry.path.startswith(path) or path.startswith(entry.path) for entry in entries):
        raise ApiError(400, "path already in use")


def _as_declared(entries: list[MountEntry], declared: Collection[DeviceConfig]) -> list[MountEntry]:
    """Return the audit table's `entries` updated to match the devices `declared` in the server's configuration.

    A device path keeps its salt when its options change, and when it is removed and later declared again.
    """
    left = {device.path: device for device in declared}
    kept = []
    for entry in entries:
        if (device := left.pop(entry.path, None)) is not None:
            kept.append(replace(_entry(device, _DECLARED, entry.uuid), accessor=entry.accessor, more=entry.more))
        elif entry.table != _DECLARED:
            kept.append(entry)
    kept += [_entry(device, _DECLARED, str(uuid.uuid5(_UUID_NAMESPACE, path))) for path, device in left.items()]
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


@frees_space  # May use the disk reserve: a leader that cannot store this serves no requests, not even deletions.
async def _store(barrier: Barrier, before: _Stored, entries: list[MountEntry], deletes: Collection[str] = ()) -> None:
    puts = {HEADERS_KEY: json.dumps({name: {"hmac": hashed} for name, hashed in before.headers.items()}).encode()}
    for key, local in ((TABLE_KEY, False), (LOCAL_KEY, True)):
        listed = [json.loads(entry.to_bytes()) for entry in entries if entry.local == local]
        puts[key] = b"G" + gzip.compress(json.dumps({"type": "audit", "entries": listed or None}).encode() + b"\n")
    for entry in entries:
        if not await barrier.secret(_salt_key(entry)):
            puts[_salt_key(entry)] = str(uuid.UUID(bytes=secrets.token_bytes(16))).encode()
    await barrier.transaction({TABLE_KEY: before.version}, puts, deletes)
