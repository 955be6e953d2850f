# SPDX-License-Identifier: Apache-2.0
"""The audit broker, which passes each request and its response to the audit devices before the response is sent.

Every request is audited exactly once, on the server that handles it. That includes rejected and forwarded requests. The
only exceptions are the unauthenticated endpoints that each server handles itself, such as health and unseal.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Iterable

from holdfast.audit.types import PendingWrite
from holdfast.core.request import AuditDevice, AuthRequirement, Outcome, Request, ServedBy
from holdfast.logical.response import ApiError, Operation, StandbyError
from holdfast.telemetry.rate_limit import RateLimitedLog

# Prefix for forwarded audited headers, because some header names have a meaning between servers.
_FORWARDED_PREFIX = b"x-holdfast-audited-"
_FAILED = "an audit device failed, and no other device recorded the entry, so {}; the server's log has the cause"


class AuditBroker:
    """A dispatcher that sends each audit entry to all devices.

    An entry counts as recorded once one device has written it.

    A sealed server has no devices. To avoid overhead without devices, check `devices` and `Request.audited` before
    calling.
    """

    def __init__(self) -> None:
        # Replace this list instead of changing it: requests in flight refer to the old one.
        self.devices: list[AuditDevice] = []
        # Maps the lower-case name of each audited request header to whether it is hashed.
        self.headers: dict[str, bool] = {}
        self.request_failures = self.response_failures = 0  # Entries that no device could write.
        self._log = RateLimitedLog(logging.getLogger("holdfast.audit"), level=logging.ERROR)

    async def request(self, request: Request, *, forwards: bool = False, waits: bool = True) -> None:
        """Record a request on all devices. If none can write it, raise StandbyError with `forwards`, or ApiError 500.

        Without `waits`, `response` raises that instead, and both entries are usually written together. That is only for
        a request whose handler has no effect.
        """
        devices = self.devices
        if not devices or _is_exempt(request):
            return
        writes = await self._begin(devices, request, None)
        if writes and not waits:
            request.unconfirmed = writes, forwards
        elif not await _any(writes):
            self._request_failed(request, forwards)
        request.audited = devices

    def _request_failed(self, request: Request, forwards: bool) -> None:
        self.request_failures += 1
        if not _is_scrape(request):
            request.audited = ()
            raise StandbyError if forwards else ApiError(500, _FAILED.format("the request is not carried out"))

    async def response(self, request: Request, outcome: Outcome) -> None:
        """Write a response to the audit devices that recorded its request, even if the server has been sealed since.

        Raises ApiError 500 if none of them could write it, and the errors of a `request` that did not wait.
        """
        devices = request.audited or self.devices
        if not devices or _is_exempt(request):
            return
        written = await _any(await self._begin(devices, request, outcome))
        self.response_failures += not written
        earlier, request.unconfirmed = request.unconfirmed, None
        if earlier and not await _any(earlier[0]):
            self._request_failed(request, earlier[1])
        if not written and not _is_scrape(request):
            done = "the response is withheld, though the request may have been carried out"
            raise ApiError(500, _FAILED.format(done if request.audited else "the request is not carried out"))

    def carried(self, request: Request) -> list[tuple[bytes, bytes]]:
        """Return the audited headers that a standby forwards, so that the leader can include them in its entries."""
        return [(_FORWARDED_PREFIX + name.encode(), value) for name, value in self.sent(request).items()]

    def sent(self, request: Request) -> dict[str, bytes]:
        """Return those of the client's request headers that are configured to be audited, by lower-case name."""
        before = _FORWARDED_PREFIX if request.forwarded else b""
        found = ((name, request.headers.get(before + name.encode())) for name in self.headers)
        return {name: value for name, value in found if value is not None}

    async def _begin(
        self, devices: Iterable[AuditDevice], request: Request, outcome: Outcome | None
    ) -> list[PendingWrite] | None:
        """Give an entry to all devices, and return their pending writes, or None if one has already written it."""
        pending, written = [], False
        for device in devices:
            try:
                writing = await (device.request(request) if outcome is None else device.response(request, outcome))
            except Exception as error:  # Log only the type, because the message may contain request data.
                self._log.line("an audit entry cannot be formatted", {"error": type(error).__name__})
                continue
            if writing is None:
                written = True
            else:
                pending.append(writing)
        return None if written else pending


async def _any(writes: Collection[PendingWrite] | None) -> bool:
    """Wait until one device has written an entry, and return False if all fail.

    Slower ones finish in the background.
    """
    if writes is None:
        return True
    while len(writes) > 1:
        done, writes = await asyncio.wait(writes, return_when=asyncio.FIRST_COMPLETED)
        if not all(writing.result() for writing in done):
            return True
    for last in writes:
        return not await last
    return False


def _is_exempt(request: Request) -> bool:
    route = request.route
    return (
        route is not None
        and route.served_by is ServedBy.HERE
        and AuthRequirement.NONE in (route.token, request.auth_requirement)
    )


def _is_scrape(request: Request) -> bool:
    """Return whether the request reads this server's own status, such as its metrics.

    Such a request succeeds even if auditing fails, because it is how operators notice a failed device.
    """
    return (
        request.route is not None and request.route.served_by is ServedBy.HERE and request.operation is Operation.READ
    )
