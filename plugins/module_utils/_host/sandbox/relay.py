# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The only way out of a sandbox: a relay that passes a seal's requests on to its key service, and no others.

See decision 43.

The sandbox listens on its own loopback interface, and hands that socket to the program outside, which accepts the
connections.
"""

from __future__ import annotations

import array
import contextlib
import http.server
import socket
import threading
import typing as t

from ..._base.errors import RaftError
from ..._http.bulk.connection import Response
from ..seal.key_service import KMS_TYPE, KeyService

ADDRESS = ("127.0.0.1", 8300)
URL = f"http://{ADDRESS[0]}:{ADDRESS[1]}"
MAX_BODY_BYTES = 1 << 20
DENIED = Response(http.HTTPStatus.FORBIDDEN, b'{"errors": ["the sandbox may only encrypt and decrypt"]}')
UNAVAILABLE = Response(http.HTTPStatus.BAD_GATEWAY, b'{"errors": ["the key service is unavailable"]}')


def listen(channel: int) -> None:
    """Listen at ADDRESS, and send the socket through the open file `channel`. This runs in the sandbox."""
    with socket.socket(fileno=channel) as outside, socket.create_server(ADDRESS) as listener:
        outside.sendmsg([b"."], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [listener.fileno()]))])


class Relay:
    """A relay to `service`.

    The sandbox must inherit the open file `channel`. `failure` is the last error of the service.
    """

    def __init__(self, service: KeyService) -> None:
        self._service = service
        self.failure: RaftError | None = None
        self._host_end, self._sandbox_end = socket.socketpair()
        self.channel = self._sandbox_end.fileno()
        threading.Thread(target=self._serve, daemon=True).start()

    def respond(self, path: str, action: str, body: bytes) -> Response:
        """Return the response to one request of the sandbox."""
        try:
            return self._service.forward(path, action, body) or DENIED
        except RaftError as exc:
            self.failure = exc
            return UNAVAILABLE

    def _serve(self) -> None:
        descriptors = array.array("i")
        for _level, _kind, data in self._host_end.recvmsg(1, socket.CMSG_LEN(descriptors.itemsize))[1]:
            descriptors.frombytes(data)
            with socket.socket(fileno=descriptors[0]) as listener:
                while True:
                    threading.Thread(target=self._handle, args=listener.accept(), daemon=True).start()

    def _handle(self, connection: socket.socket, peer: tuple[str, int]) -> None:
        with connection, contextlib.suppress(OSError, ValueError):
            _Handler(connection, peer, t.cast(t.Any, self))


class _Handler(http.server.BaseHTTPRequestHandler):
    """The handler of one connection. Its `server` is the relay."""

    def do_POST(self) -> None:
        action = self.headers.get("X-Amz-Target", "")
        size = int(self.headers.get("Content-Length") or 0)
        relay = t.cast(Relay, self.server)
        if 0 <= size <= MAX_BODY_BYTES:
            status, body, _retry_after = relay.respond(self.path, action, self.rfile.read(size))
        else:
            status, body, _retry_after = DENIED
        self.send_response(status)
        self.send_header("Content-Type", KMS_TYPE if action else "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_PUT = do_POST

    def log_message(self, *_arguments: t.Any) -> None:
        """Log nothing."""
