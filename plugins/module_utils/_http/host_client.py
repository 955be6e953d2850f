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
import socket
import ssl
import typing as t
from urllib.parse import urlsplit

from .._base.connections import open_connection
from .._base.errors import Unreachable, api_error
from .._base.reading import json_or_none
from .bulk.connection import HttpConnection, Response
from .incomplete import INCOMPLETE, is_cut, is_malformed, shows_its_end
from .tls import verifying_context

CHUNK = 1 << 18
REDIRECT = 307
UNIX = "unix://"
CONNECTION_ERRORS = (OSError, http.client.HTTPException)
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
        content = b"".join(pieces)
        if content and json_or_none(content) is None:
            raise Unreachable(f"the request to {self.url}/v1/{path} failed: the response is incomplete or is not JSON")
        return _decoded(content)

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
                lacks_body = response.status != http.HTTPStatus.NO_CONTENT
                while piece := _attempt(request_url, lambda: response.read(CHUNK)):
                    lacks_body = False
                    write(piece)
                if response.length or (lacks_body and not shows_its_end(response.headers)):
                    raise Unreachable(f"the request to {request_url} failed: {INCOMPLETE}")
            else:
                messages = _decoded(_attempt(request_url, lambda: _read(response))).get("errors") or ()
                raise api_error(request_url, response.status, messages)

    def _connect(self) -> http.client.HTTPConnection:
        return _connect(self.url, self.timeout, self._tls_context, self.tls_server_name)

    def _tls_context(self) -> ssl.SSLContext:
        context = verifying_context()
        if self.ca:
            context.load_verify_locations(cadata=self.ca)
        else:
            context.load_default_certs()
        return context


def send(
    url: str,
    method: str,
    path: str,
    headers: t.Mapping[str, str],
    timeout: float,
    body: bytes | None = None,
    tls_context: t.Callable[[], ssl.SSLContext] = verifying_context,
    server_name: str = "",
) -> Response:
    """Send one request to any HTTP service, and return its response, whatever the status is.

    Raise one of CONNECTION_ERRORS, or ValueError for an invalid address or header.
    """
    with contextlib.closing(_connect(url, timeout, tls_context, server_name)) as connection:
        connection.request(method, path, body, headers)
        with _quoting_no_response():
            response = connection.getresponse()
            return Response(response.status, _read(response))


def _read(response: http.client.HTTPResponse) -> bytes:
    content = response.read()
    if not shows_its_end(response.headers) and is_cut(response.status, content):
        raise OSError(INCOMPLETE)
    return content


@contextlib.contextmanager
def _quoting_no_response() -> t.Iterator[None]:
    try:
        yield
    except http.client.HTTPException as exc:
        if is_malformed(exc):
            raise OSError(INCOMPLETE) from None
        raise


def _connect(
    url: str, timeout: float, tls_context: t.Callable[[], ssl.SSLContext], server_name: str
) -> http.client.HTTPConnection:
    parts = urlsplit("http://localhost" if url.startswith(UNIX) else url)
    host = parts.hostname or ""
    context = tls_context() if parts.scheme == "https" else None
    default_port = 443 if context else 80
    connection = http.client.HTTPConnection(host, parts.port or default_port, timeout=timeout, blocksize=CHUNK)
    if url.startswith(UNIX):
        with socket.socket(socket.AF_UNIX) as stream:
            stream.settimeout(timeout)
            stream.connect(url[len(UNIX) :])
            connection.sock = stream.dup()
    else:
        connection.sock = open_connection(host, connection.port, timeout)
    if context:
        connection.sock = context.wrap_socket(connection.sock, server_hostname=server_name or host)
    return connection


def _attempt(request_url: str, step: t.Callable[[], T]) -> T:
    """Run one step of the request to `request_url`. Raise Unreachable if the connection fails."""
    try:
        with _quoting_no_response():
            return step()
    except CONNECTION_ERRORS as exc:
        reason = getattr(exc, "strerror", None) or exc
        raise Unreachable(f"the request to {request_url} failed: {reason}") from exc


def _decoded(content: bytes) -> Body:
    body = json_or_none(content)
    return body if isinstance(body, dict) else {}
