# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A private socket on which an action plugin answers the module that it runs on the controller."""

from __future__ import annotations

import contextlib
import os
import socketserver
import tempfile
import threading
import typing as t

LONGEST_SOCKET_PARENT = 40  # bytes; the whole path of a socket is limited to about 100
POLL_INTERVAL_S = 0.02


class _Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = 128


def socket_directory() -> tempfile.TemporaryDirectory[str]:
    """Return a temporary directory with a short path, which only this user can enter."""
    parent = None if len(tempfile.gettempdirb()) <= LONGEST_SOCKET_PARENT else "/tmp"
    return tempfile.TemporaryDirectory(prefix="holdfast-", dir=parent)


@contextlib.contextmanager
def serve(handler: type[socketserver.StreamRequestHandler]) -> t.Iterator[str]:
    """Serve requests in the background, and yield the socket's path."""
    with socket_directory() as directory:
        address = os.path.join(directory, "socket")
        with _Server(address, handler) as server:
            # If this process is killed, a forked module must get an error, and not wait on its own copy of the socket.
            os.register_at_fork(after_in_child=server.socket.close)
            threading.Thread(target=server.serve_forever, args=(POLL_INTERVAL_S,), daemon=True).start()
            try:
                yield address
            finally:
                server.shutdown()


@contextlib.contextmanager
def task_environment(task: t.Any, variables: t.Mapping[str, str]) -> t.Iterator[None]:
    """Add environment variables for the modules that a task runs meanwhile."""
    environment = task.environment
    layers = environment if isinstance(environment, list) else [environment or {}]
    task.environment = [*layers, dict(variables)]
    try:
        yield
    finally:
        task.environment = environment
