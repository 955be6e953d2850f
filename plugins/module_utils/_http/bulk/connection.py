# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""An HTTP/1.1 connection for very many small requests.

With http.client, the client needs about as much processor time as the server.
"""

from __future__ import annotations

import abc
import re
import socket
import typing as t

from ..incomplete import INCOMPLETE, is_cut

MAX_LINE_BYTES = 1 << 16
NO_CONTENT = 204
_STATUS_LINE = re.compile(rb"HTTP/1\.([01]) ([2-5]\d\d)")
_UNSAFE = re.compile(r"[^\x20-\xff]")


class Response(t.NamedTuple):
    """A complete response. `retry_after` is the header with that name."""

    status: int
    content: bytes
    retry_after: str = ""


class Connection(abc.ABC):
    """A way to send one request at a time to a server. A failure raises OSError or Unreachable."""

    def request(self, method: str, target: str, body: bytes | None) -> Response:
        """Send a request, and return its complete response."""
        self.begin(method, target, body)
        return self.finish()

    @abc.abstractmethod
    def begin(self, method: str, target: str, body: bytes | None) -> None:
        """Send a request for a quoted path below /v1/."""

    @abc.abstractmethod
    def finish(self) -> Response:
        """Wait for the response."""

    @abc.abstractmethod
    def close(self) -> None:
        """Close the connection."""


class HttpConnection(Connection):
    """A connection that stays open. `connect` returns its socket, and `prefix` is the path before /v1/."""

    def __init__(self, connect: t.Callable[[], socket.socket], headers: t.Mapping[str, str], prefix: str = "") -> None:
        self._connect = connect
        self._prefix = prefix
        self._headers = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self._has_unsafe_header = any(map(_UNSAFE.search, headers.values()))
        self._open: tuple[socket.socket, t.BinaryIO] | None = None

    def begin(self, method: str, target: str, body: bytes | None) -> None:
        if self._has_unsafe_header or _UNSAFE.search(target):
            raise OSError("the path, the token or the namespace has a line break or another invalid character")
        head = f"{method} {self._prefix}/v1/{target} HTTP/1.1\r\n{self._headers}"
        if body is not None:
            head += f"Content-Length: {len(body)}\r\n"
        try:
            if not self._open:
                stream = self._connect()
                self._open = (stream, stream.makefile("rb"))
            self._open[0].sendall(f"{head}\r\n".encode("latin-1") + (body or b""))
        except OSError:
            self.close()
            raise

    def finish(self) -> Response:
        if not self._open:
            raise OSError("the connection is closed")
        stays_open = False
        try:
            response, stays_open = _read_response(self._open[1])
        except ValueError:
            raise OSError(INCOMPLETE) from None
        finally:
            if not stays_open:
                self.close()
        return response

    def close(self) -> None:
        for resource in self._open or ():
            resource.close()
        self._open = None


def _read_response(incoming: t.BinaryIO) -> tuple[Response, bool]:
    """Return a response, and whether another request may follow. Raise ValueError if it is malformed or cut off."""
    status_line = _STATUS_LINE.match(incoming.readline(MAX_LINE_BYTES))
    if not status_line:
        raise ValueError
    status = int(status_line[2])
    headers = _read_headers(incoming)
    stays_open = status_line[1] == b"1" and b"close" not in headers.get(b"connection", b"")
    if status == NO_CONTENT:
        content = b""
    elif b"chunked" in headers.get(b"transfer-encoding", b""):
        content = _read_chunks(incoming)
    elif b"content-length" in headers:
        content = _read_exactly(incoming, int(headers[b"content-length"]))
    else:
        content = incoming.read()
        stays_open = False
        if is_cut(status, content):
            raise ValueError
    return Response(status, content, headers.get(b"retry-after", b"").strip().decode()), stays_open


def _read_headers(incoming: t.BinaryIO) -> dict[bytes, bytes]:
    headers = {}
    while (line := incoming.readline(MAX_LINE_BYTES)) != b"\r\n":
        name, value = line.lower().split(b":", 1)  # This also fails at the end of the stream.
        headers[name] = value
    return headers


def _read_chunks(incoming: t.BinaryIO) -> bytes:
    chunks = []
    while size := int(incoming.readline(MAX_LINE_BYTES).partition(b";")[0], 16):
        chunks.append(_read_exactly(incoming, size))
        _read_exactly(incoming, len(b"\r\n"))
    _read_headers(incoming)
    return b"".join(chunks)


def _read_exactly(incoming: t.BinaryIO, length: int) -> bytes:
    content = incoming.read(length)
    if len(content) != length:
        raise ValueError
    return content
