# SPDX-License-Identifier: Apache-2.0
"""The audit point: where request, caller and final status are seen together, before anything leaves the server.

Every request passes it exactly once on the server that answers: also one that is refused, and one that another server
has carried here. There is no device yet: a new one is a file in `audit/` and a line in its registry.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol

from holdfast.core.request import Request
from holdfast.logical.answer import ApiError


@dataclass(frozen=True, slots=True)
class Outcome:
    """How a request ends: the HTTP status, and the texts of `errors` in the answer."""

    status: int
    errors: tuple[str, ...] = ()


class AuditDevice(Protocol):
    """Writes down what passes. Whatever it raises refuses the request: what cannot be recorded is not answered.

    An entry must not keep the request: its body and token are secrets, and memory.
    """

    async def request(self, request: Request) -> None:
        """A request that its token and the policies permit, before its handler runs."""

    async def response(self, request: Request, outcome: Outcome) -> None:
        """A request and how it ends, before the answer leaves. `request.client` is None when nobody was authenticated."""


class AuditPoint:
    """The devices of a server, all of which see everything. Without devices it costs nothing."""

    def __init__(self) -> None:
        self.devices: list[AuditDevice] = []
        self.request_failures = self.response_failures = 0  # for metrics

    async def request(self, request: Request) -> None:
        """Tell all devices. Raises ApiError 500 when one of them fails."""
        try:
            for device in self.devices:
                await device.request(request)
        except Exception:
            self.request_failures += 1
            raise _failed() from None

    async def response(self, request: Request, outcome: Outcome) -> None:
        """As `request`."""
        try:
            for device in self.devices:
                await device.response(request, outcome)
        except Exception:
            self.response_failures += 1
            raise _failed() from None


def _failed() -> ApiError:
    return ApiError(500, "an audit device failed, so the request is not answered; check the log and the audit devices")
