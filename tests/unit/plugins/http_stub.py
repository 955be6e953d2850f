# SPDX-License-Identifier: GPL-3.0-or-later
"""An HTTP server on loopback whose responses come from a function."""

from __future__ import annotations

import contextlib
import functools
import json
import pathlib
import socket
import ssl
import sys
import threading
import weakref
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class HttpStub(ThreadingHTTPServer):
    """A running server, and a context manager that stops it.

    `respond` gets a Request, and returns the status, the body and the headers. A body of another type than bytes is
    sent as JSON. The status 0 closes the connection.
    """

    def __init__(self, respond, context: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.respond = respond
        if context:
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"{'https' if context else 'http'}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        """Print no traceback when a client hangs up or rejects the certificate."""
        if not isinstance(sys.exc_info()[1], OSError):
            super().handle_error(request, client_address)

    def stop(self) -> None:
        with contextlib.suppress(OSError):  # It may be stopped already.
            self.socket.shutdown(socket.SHUT_RDWR)  # This wakes the server's thread at once.
        self.shutdown()
        self.server_close()
        self._keep_port()

    def _keep_port(self) -> None:
        """Bind the port without listening, so that no other test's server answers in place of this stopped one."""
        placeholder = socket.socket()
        weakref.finalize(self, placeholder.close)
        placeholder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        with contextlib.suppress(OSError):
            placeholder.bind(self.server_address)

    def __exit__(self, *_error: object) -> None:
        self.stop()


class Request(BaseHTTPRequestHandler):
    """A request, with `command`, `path`, `headers` and `body`."""

    protocol_version = "HTTP/1.1"
    timeout = 10
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        status, body, headers = self.server.respond(self)
        if not status:
            self.close_connection = True
            return
        content = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"Content-Length": len(content), **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)

    do_HEAD = do_PUT = do_POST = do_DELETE = do_GET

    def log_message(self, *_arguments: object) -> None:
        """Log nothing."""


@functools.lru_cache(maxsize=8)
def server_context(tls: pathlib.Path, certificate: str = "server", mutual: bool = False) -> ssl.SSLContext:
    """Return a context with a certificate of the fixture `tls`. With `mutual`, it requires one from the client."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.num_tickets = 0
    context.load_cert_chain(tls / f"{certificate}.pem", tls / f"{certificate}.key")
    if mutual:
        context.load_verify_locations(tls / "ca.pem")
        context.verify_mode = ssl.CERT_REQUIRED
    return context
