# SPDX-License-Identifier: Apache-2.0
"""Random pauses, as on an overloaded machine, for the nightly run."""

from __future__ import annotations

import contextlib
import ctypes
import random
import threading
from collections.abc import Iterator

from tests.integration.harness import SERVERS

_INTERVAL_S = (1.0, 6.0)
_PAUSE_S = (0.05, 0.35)  # Below the election timeout, so a test may expect its leader to remain.


def _pause_this_process(seconds: float) -> None:
    ctypes.PyDLL(None).usleep(int(seconds * 1e6))  # PyDLL holds the GIL, which stops the other threads.


@contextlib.contextmanager
def random_pauses(seed: str) -> Iterator[None]:
    """Pause a running server now and then during the block, or this process if there is none."""
    choices = random.Random(seed)
    finished = threading.Event()

    def pause_repeatedly() -> None:
        while not finished.wait(choices.uniform(*_INTERVAL_S)):
            seconds = choices.uniform(*_PAUSE_S)
            servers = [reference() for reference in SERVERS]
            if running := [server for server in servers if server and not server.ended()]:
                choices.choice(running).pause(seconds)
            else:
                _pause_this_process(seconds)

    thread = threading.Thread(target=pause_repeatedly, name="pauses")
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()
