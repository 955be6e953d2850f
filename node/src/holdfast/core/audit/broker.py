# SPDX-License-Identifier: Apache-2.0
"""The audit point: where request, caller and answer are seen together, before anything leaves the server.

Every request passes it exactly once on the server that answers: also one that is refused, and one that another server
has carried here. Only what each server answers to anybody and in every state does not: health, unseal and their like.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Iterable

from holdfast.audit.types import PendingWrite
from holdfast.core.request import AuditDevice, AuthRequirement, Outcome, Request, ServedBy
from holdfast.logical.response import ApiError, Operation
from holdfast.telemetry.rate_limit import RateLimitedLog

_CARRIED = b"x-holdfast-audited-"  # before their names, of which some mean something between servers
_FAILED = "an audit device failed, and no other has written, so {}; the server's log has the cause"


class AuditBroker:
    """The devices of a server; none while it is sealed. All are told everything, and one that has written is enough.

    Without devices it costs nothing: look at `devices` and `Request.audited` before a call.
    """

    def __init__(self) -> None:
        self.devices: list[AuditDevice] = []  # replaced, not changed: requests that are under way have the former ones
        self.headers: dict[str, bool] = {}  # of requests that are written down too, in lower case: whether hashed
        self.request_failures = self.response_failures = 0  # entries that no device has written
        self._log = RateLimitedLog(logging.getLogger("holdfast.audit"), level=logging.ERROR)

    async def request(self, request: Request) -> None:
        """Tell the devices. Raises ApiError 500 when none has written."""
        devices = self.devices
        if not devices or _is_exempt(request):
            return
        if not await self._any(device.request(request) for device in devices):
            self.request_failures += 1
            if not _is_scrape(request):
                raise ApiError(500, _FAILED.format("the request is not carried out"))
        request.audited = devices

    async def response(self, request: Request, outcome: Outcome) -> None:
        """Tell the devices that have the request, also when the server was sealed meanwhile. Raises as `request`."""
        devices = request.audited or self.devices
        if not devices or _is_exempt(request):
            return
        if not await self._any(device.response(request, outcome) for device in devices):
            self.response_failures += 1
            if not _is_scrape(request):
                done = "its answer is withheld, though the request may have been carried out"
                raise ApiError(500, _FAILED.format(done if request.audited else "the request is not carried out"))

    def carried(self, request: Request) -> list[tuple[bytes, bytes]]:
        """The headers that a standby sends on for the leader's entries."""
        return [(_CARRIED + name.encode(), value) for name, value in self.sent(request).items()]

    def sent(self, request: Request) -> dict[str, bytes]:
        """Those of `headers` that the client has sent."""
        before = _CARRIED if request.forwarded else b""
        found = ((name, request.headers.get(before + name.encode())) for name in self.headers)
        return {name: value for name, value in found if value is not None}

    async def _any(self, calls: Iterable[Awaitable[PendingWrite | None]]) -> bool:
        """Whether one device has written. The others are not waited for: they go on by themselves."""
        pending: set[PendingWrite] = set()
        written = False
        for call in calls:
            try:
                writing = await call
            except Exception as error:  # its text may be of the request
                self._log.line("an audit entry cannot be made", {"error": type(error).__name__})
                continue
            if writing is None:
                written = True
            else:
                pending.add(writing)
        while pending and not written:
            if len(pending) == 1:
                return not await pending.pop()
            done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            written = not all(writing.result() for writing in done)
        return written


def _is_exempt(request: Request) -> bool:
    route = request.route
    return (
        route is not None
        and route.served_by is ServedBy.HERE
        and AuthRequirement.NONE in (route.token, request.auth_requirement)
    )


def _is_scrape(request: Request) -> bool:
    """What a server says of itself is recorded where that can be, and answered anyway: it is how a failed device is noticed."""
    return (
        request.route is not None and request.route.served_by is ServedBy.HERE and request.operation is Operation.READ
    )
