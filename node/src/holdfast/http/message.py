# SPDX-License-Identifier: Apache-2.0
"""Encoded responses, which are the same for an HTTP client and for a standby, and the ASGI types that carry them."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, MutableMapping
from dataclasses import dataclass, field
from typing import Any

JSON = b"application/json"
Headers = tuple[tuple[bytes, bytes], ...]
BODILESS = (204, 304)  # These have no body. A client would read one as the next response.


@dataclass(slots=True)
class Reply:
    """A response that is complete in memory.

    `headers` excludes Content-Type and Content-Length. The body is dropped if the status allows none.
    """

    status: int
    body: bytes | bytearray = field(default=b"", repr=False)
    content_type: bytes = JSON
    headers: Headers = ()

    def __post_init__(self) -> None:
        if self.status in BODILESS:
            self.body = b""

    def header_list(self) -> list[tuple[bytes, bytes]]:
        """Return all headers in the form that ASGI expects."""
        found = [*self.headers]
        if self.body or self.status != 307:
            found.append((b"content-type", self.content_type))
        if self.status not in BODILESS:
            found.append((b"content-length", b"%d" % len(self.body)))
        return found


@dataclass(slots=True)
class Stream:
    """A streamed response with all of its `headers`. Its `pieces` must be read to the end or closed."""

    status: int
    headers: list[tuple[bytes, bytes]]
    pieces: AsyncIterator[bytes] = field(repr=False)


class EarlyReply(Exception):
    """The request is not for an API route. `reply` is its response: a redirect, or a file of the web UI."""

    def __init__(self, reply: Reply) -> None:
        super().__init__(str(reply.status))
        self.reply = reply


Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Mapping[str, Any]]]
Send = Callable[[MutableMapping[str, Any]], Awaitable[None]]
