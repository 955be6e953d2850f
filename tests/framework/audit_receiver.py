# SPDX-License-Identifier: GPL-3.0-or-later
"""A receiver of audit entries on loopback, which can turn away the servers that have not connected yet."""

from __future__ import annotations

import contextlib
import socket
import threading

from framework import processes
from tools.local_cluster import reserve_ports


class AuditReceiver:
    """A context manager for the receiver. `device` is its entry in holdfast_audit."""

    def __init__(self) -> None:
        self._port, self._reservation = reserve_ports(processes.PORTS, offsets=(0,))
        self.device = {"type": "socket", "options": {"address": f"127.0.0.1:{self._port}", "socket_type": "tcp"}}

    def __enter__(self) -> AuditReceiver:
        self.listen()
        return self

    def __exit__(self, *_error: object) -> None:
        self.refuse_new_connections()
        self._reservation.close()

    def listen(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", self._port))
        threading.Thread(target=_accept, args=(self._listener,), daemon=True).start()

    def refuse_new_connections(self) -> None:
        """Act as if only the hosts whose servers are connected had a receiver."""
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()


def _accept(listener: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while True:
            connection, _address = listener.accept()
            threading.Thread(target=_discard_entries, args=(connection,), daemon=True).start()


def _discard_entries(connection: socket.socket) -> None:
    with connection, contextlib.suppress(OSError):
        while connection.recv(65536):
            pass
