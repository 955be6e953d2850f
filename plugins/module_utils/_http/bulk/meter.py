# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The progress of this process's long work, as a line that an action plugin shows.

On the controller, the line goes into the file that the environment names. In a sandbox, it is served on a socket. It
has only numbers, and no names from the cluster.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import socket
import threading
import time

FILE_VARIABLE = "HOLDFAST_PROGRESS_FILE"
WRITE_INTERVAL_S = 1.0


class Meter:
    """The count of one activity, such as "Reading secrets". One without a name is not shown.

    A `total` of 0 means that it is not known.
    """

    current: Meter | None = None

    def __init__(self, activity: str, total: int = 0) -> None:
        self.activity = activity
        self.total = total
        self.count = 0
        self._began = self._written = time.monotonic()

    def advance(self, count: int = 1) -> None:
        """Count finished work. The caller keeps other threads from doing so at the same time."""
        if not self.activity:
            return
        self.count += count
        Meter.current = None if self.count == self.total else self  # Other work follows, such as an upgrade.
        now = time.monotonic()
        if now - self._written >= WRITE_INTERVAL_S:
            self._written = now
            if path := os.environ.get(FILE_VARIABLE):
                with contextlib.suppress(OSError):
                    pathlib.Path(path).write_text(str(self), encoding="utf-8")

    def __str__(self) -> str:
        rate = self.count / max(time.monotonic() - self._began, 0.001)
        total = f" of {self.total:,}" if self.total else ""
        return f"{self.activity}: {self.count:,}{total}, {rate:,.0f} per second"


def serve(descriptor: int) -> None:
    """Send the current line to each client of a listening socket, in the background. Nothing is received."""

    def respond() -> None:
        with socket.socket(fileno=descriptor) as listener, contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as client, contextlib.suppress(OSError):
                    client.sendall(str(Meter.current or "").encode())

    threading.Thread(target=respond, daemon=True).start()
