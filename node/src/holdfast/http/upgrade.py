# SPDX-License-Identifier: Apache-2.0
"""Support for ignoring protocol upgrades, such as that of `curl --http2` (RFC 9110 §7.8).

httptools treats upgrade and CONNECT requests as having no body, and would parse the body as the next request. An
attacker could use that to smuggle a request into a proxy's connection. A new parser therefore reads such a message from
the end of its head.
"""

from __future__ import annotations

from typing import Any

_FRAMING = (b"content-length", b"transfer-encoding", b"connection")


def head_without_upgrade(headers: list[tuple[bytes, bytes]], version: str) -> bytes:
    """Return a request head with the same framing headers but no upgrade. The header names must be in lower case."""
    lines = [b"%b: %b\r\n" % (name, value) for name, value in headers if name in _FRAMING]
    return b"POST / HTTP/%b\r\n%b\r\n" % (version.encode("ascii"), b"".join(lines))


class ResumedParserCallbacks:
    """Parser callbacks that skip the first head, which the protocol has already seen, and pass on the rest."""

    def __init__(self, protocol: Any) -> None:
        self._protocol = protocol
        self._known = True
        self.on_body, self.on_message_complete = protocol.on_body, protocol.on_message_complete

    def on_message_begin(self) -> None:
        if not self._known:
            self._protocol.on_message_begin()

    def on_url(self, url: bytes) -> None:
        if not self._known:
            self._protocol.on_url(url)

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self._known:
            self._protocol.on_header(name, value)

    def on_headers_complete(self) -> None:
        if not self._known:
            self._protocol.on_headers_complete()
        self._known = False
