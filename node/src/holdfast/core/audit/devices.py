# SPDX-License-Identifier: Apache-2.0
"""The audit devices of one process: their configuration, and the open devices that the audit broker writes to."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable, Sequence
from functools import partial

from holdfast.audit.types import AuditSettings, DeviceConfig, PendingWrite, Sink
from holdfast.core.audit.broker import AuditBroker
from holdfast.core.audit.format import EntryFormatter, MountOf, probe
from holdfast.core.audit.hashing import Salt
from holdfast.core.request import Outcome, Request
from holdfast.telemetry.rate_limit import RateLimitedLog

_LOGGER = logging.getLogger("holdfast.audit")
# Seconds that shutdown waits for a slow device to write entries that another device has already recorded.
_DRAIN_TIMEOUT_S = 1.0


class EnabledDevice:
    """An enabled audit device, which implements `AuditDevice`.

    If this server cannot set the device up, every write fails with the reason.
    """

    def __init__(self, device: DeviceConfig, salt: Salt | None, owner: Devices, mount_of: MountOf) -> None:
        self.device, self.salt = device, salt
        self._sink: Sink | None = None
        self._lacks = "the audit device's HMAC salt is not stored yet"
        self._told = ""  # The last failure that was logged.
        self._log = RateLimitedLog(_LOGGER, burst=10, rate=0.2, level=logging.ERROR)
        self._retired = False
        self.last: PendingWrite | None = None
        if salt is not None:
            try:
                self._sink, style = owner.settings.parts(device)
                self._entries = EntryFormatter(salt, style, mount_of, owner.broker)
            except ValueError as error:
                self._lacks = str(error)

    async def request(self, request: Request) -> PendingWrite:
        """Start writing the audit entry for a request. See `AuditDevice`."""
        if self._sink is None:
            return self._failed()
        return self._write(self._sink, await self._entries.request(request))

    async def response(self, request: Request, outcome: Outcome) -> PendingWrite:
        """Start writing the audit entry for a response. See `AuditDevice`.

        A request that was rejected before its handler ran has no request entry yet, so both entries are written.
        """
        if self._sink is None:
            return self._failed()
        early = not request.audited and outcome.status >= 400
        first = await self._entries.request(request, outcome) if early else []
        return self._write(self._sink, first + await self._entries.response(request, outcome))

    def reopen(self) -> None:
        """Close and reopen the device's output, for example after log rotation."""
        if self._sink is not None:
            self._sink.close()
            self._sink.open().add_done_callback(partial(self._note, wrote=False))

    def retire(self) -> None:
        """Close an audit device that is no longer enabled.

        It still records the responses to requests that it has already recorded.
        """
        self._retired = True
        if self._sink is not None:
            self._sink.close()

    def _write(self, sink: Sink, line: Sequence[bytes]) -> PendingWrite:
        self.last = written = sink.write(line)
        written.add_done_callback(self._note)
        if self._retired:
            sink.close()
        return written

    def _failed(self) -> PendingWrite:
        written: PendingWrite = asyncio.get_running_loop().create_future()
        written.set_result(self._lacks)
        self._note(written)
        return written

    def _note(self, written: PendingWrite, *, wrote: bool = True) -> None:
        if written.cancelled() or (failure := written.result()) == self._told or not (failure or wrote):
            return
        self._told = failure
        if failure:
            self._log.line("an audit device cannot write", {"path": self.device.path, "error": failure})
        else:
            _LOGGER.info("an audit device writes again", extra={"fields": {"path": self.device.path}})


class Devices:
    """The enabled audit devices of one server.

    `settings` changes on reload, and `AuditTable` decides which devices to enable.
    """

    def __init__(self, settings: AuditSettings | None = None) -> None:
        self.settings = settings or AuditSettings()
        self.broker = AuditBroker()
        self.running: dict[str, EnabledDevice] = {}

    def use(self, wanted: Iterable[tuple[DeviceConfig, Salt | None]], mount_of: MountOf) -> None:
        """Enable exactly the `wanted` devices in the audit broker. A device that is unchanged stays open."""
        before, now = self.running, {}
        for device, salt in wanted:
            known = before.get(device.path)
            if known is not None and (known.device, known.salt) == (device, salt):
                now[device.path] = known
            else:
                now[device.path] = EnabledDevice(device, salt, self, mount_of)
                _LOGGER.info("audit device in use", extra={"fields": {"path": device.path, "type": device.type}})
        for path in before.keys() - now.keys():
            _LOGGER.warning("audit device is no longer in use", extra={"fields": {"path": path}})
        self._replace(now)

    def drop(self) -> None:
        """Close all audit devices. Call this when the server is sealed."""
        self._replace({})

    def _replace(self, now: dict[str, EnabledDevice]) -> None:
        before, self.running = self.running, now
        if before != now:
            self.broker.devices = list(now.values())
        for path, running in before.items():
            if now.get(path) is not running:
                running.retire()

    def reopen(self) -> None:
        """Close and reopen the outputs of all audit devices, for example after log rotation."""
        for running in self.running.values():
            running.reopen()

    async def drain(self) -> None:
        """Wait briefly for the audit devices to finish their pending writes, before the server shuts down."""
        if last := [running.last for running in self.running.values() if running.last is not None]:
            await asyncio.wait(last, timeout=_DRAIN_TIMEOUT_S)

    async def test(self, device: DeviceConfig) -> None:
        """Check a new device by opening it and writing a test entry.

        Raises ValueError with the reason if that fails.
        """
        sink, style = self.settings.parts(device)
        try:
            if failure := await sink.open():
                raise ValueError(f"sanity check failed; {failure}")
            if not style.skip_test and (failure := await sink.write(probe(style))):
                raise ValueError(f"audit backend failed test message: {failure}")
        finally:
            sink.close()
