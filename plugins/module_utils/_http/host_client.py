# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A small API client for programs on the hosts, which have only the standard library."""

from __future__ import annotations

import contextlib
import dataclasses
import http.client
import json
import os
import ssl
import typing as t
from urllib.parse import urlsplit

from .._base.errors import Unreachable, api_error
from .bulk.connection import HttpConnection
from .tls import PARTIAL_CHAIN

CHUNK = 1 << 18
REDIRECT = 307
T = t.TypeVar("T")
Body = t.Mapping[str, t.Any]


@dataclasses.dataclass(frozen=True)
class Api:
    """A client for one server.

    Every request raises Unreachable if there is no response, and ApiError for an error status.

    `ca` holds the trusted certificates as PEM. Without it, the system's are used.
    """

    url: str
    token: str = dataclasses.field(default="", repr=False)
    ca: str = ""
    tls_server_name: str = ""
    timeout: float = 60.0

    def request(self, method: str, path: str, body: Body | None = None) -> Body:
        """Send a request and return the response's JSON body. A standby's redirect to the leader is followed once."""
        pieces: list[bytes] = []
        payload = None if body is None else json.dumps(body)
        self._exchange(method, path, payload, pieces.append, follows=True)
        return _decoded(b"".join(pieces))

    def download(self, path: str, write: t.Callable[[bytes], t.Any]) -> None:
        """Pass the body of `GET path` to `write` piece by piece. The caller must check that it is complete."""
        self._exchange("GET", path, None, write, follows=False)

    def upload(self, path: str, file: t.BinaryIO) -> None:
        """Send a whole file as the body of `POST path`, piece by piece."""
        self._exchange("POST", path, file, lambda _piece: None, follows=False)

    def bulk_connection(self) -> HttpConnection:
        """Return a connection for very many small requests."""
        headers = {"Host": urlsplit(self.url).netloc, "X-Vault-Token": self.token}
        return HttpConnection(lambda: self._connect().sock, headers)

    def _exchange(
        self, method: str, path: str, body: str | t.BinaryIO | None, write: t.Callable[[bytes], t.Any], follows: bool
    ) -> None:
        """Send a request, and pass the response's body to `write`. An error of `write` is raised as it is."""
        request_url = f"{self.url}/v1/{path}"
        headers = {"X-Vault-Request": "true"}
        if self.token:
            headers["X-Vault-Token"] = self.token
        if body is not None and not isinstance(body, str):
            headers["Content-Length"] = str(os.fstat(body.fileno()).st_size)
        with contextlib.closing(_attempt(request_url, self._connect)) as connection:
            _attempt(request_url, lambda: connection.request(method, f"/v1/{path}", body, headers))
            response = _attempt(request_url, connection.getresponse)
            leader = urlsplit(response.getheader("Location", ""))
            if response.status == REDIRECT and follows and leader.scheme == urlsplit(self.url).scheme:
                leader_api = dataclasses.replace(self, url=f"{leader.scheme}://{leader.netloc}")
                leader_api._exchange(method, path, body, write, follows=False)
            elif response.status in (200, 204):
                while piece := _attempt(request_url, lambda: response.read(CHUNK)):
                    write(piece)
                if response.length:
                    raise Unreachable(f"the response of {request_url} ended early")
            else:
                messages = _decoded(_attempt(request_url, response.read)).get("errors") or ()
                raise api_error(request_url, response.status, messages)

    def _connect(self) -> http.client.HTTPConnection:
        parts = urlsplit(self.url)
        secure = parts.scheme == "https"
        host = parts.hostname or ""
        default_port = 443 if secure else 80
        connection = http.client.HTTPConnection(host, parts.port or default_port, timeout=self.timeout, blocksize=CHUNK)
        connection.connect()
        if secure:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.verify_flags |= PARTIAL_CHAIN  # As in Go, an intermediate CA is a trust anchor too.
            if self.ca:
                context.load_verify_locations(cadata=self.ca)
            else:
                context.load_default_certs()
            connection.sock = context.wrap_socket(connection.sock, server_hostname=self.tls_server_name or host)
        return connection


def _attempt(request_url: str, step: t.Callable[[], T]) -> T:
    """Run one step of the request to `request_url`. Raise Unreachable if the connection fails."""
    try:
        return step()
    except (OSError, http.client.HTTPException) as exc:
        reason = getattr(exc, "strerror", None) or exc
        raise Unreachable(f"the request to {request_url} failed: {reason}") from exc


def _decoded(content: bytes) -> Body:
    try:
        body = json.loads(content)
    except ValueError:
        return {}
    return body if isinstance(body, dict) else {}
