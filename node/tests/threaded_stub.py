# SPDX-License-Identifier: Apache-2.0
"""An HTTP server on loopback that runs in threads, for tests whose own thread or loop cannot serve."""

from __future__ import annotations

import contextlib
import socket
import ssl
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

Reply = tuple[int, bytes, dict[str, str]]  # The status 0 closes the connection.


class Request(BaseHTTPRequestHandler):
    """A request, with `command`, `path`, `headers` and `body`."""

    server: ThreadedStub

    def do_GET(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        status, content, headers = self.server.respond(self)
        if status:
            self.send_response(status)
            self.send_header("Content-Length", str(len(content)))
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(content)

    do_PUT = do_POST = do_CONNECT = do_GET

    def log_message(self, *_: object) -> None:
        """Log nothing."""


class ThreadedStub(ThreadingHTTPServer):
    """A running server that replies with `respond`, and a context manager that stops it."""

    def __init__(self, respond: Callable[[Request], Reply], context: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.respond = respond
        if context is not None:
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.address = f"{'https' if context else 'http'}://127.0.0.1:{self.server_port}"
        self._thread = threading.Thread(target=self.serve_forever, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)  # Otherwise the thread would notice only at its next poll.
        self.shutdown()
        self._thread.join()
        self.server_close()

    def __exit__(self, *_: object) -> None:
        self.stop()
