# SPDX-License-Identifier: Apache-2.0
"""Port allocation for test servers.

Ephemeral ports are avoided because an outgoing connection could take one before the server binds it.
"""

from __future__ import annotations

import os
import random
import socket

_FIRST, _EACH, _WORKERS = 10_000, 3_000, 3  # below the ephemeral range and the playbook tests' range
_BLOCKED = 10_080  # Browsers refuse to connect to it.
_RANDOM = random.SystemRandom()


def free_ports(count: int) -> list[int]:
    """Return ports from this test process's range that are free on 127.0.0.1."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:]) % _WORKERS
    found: list[int] = []
    while len(found) < count:
        port = _FIRST + worker * _EACH + _RANDOM.randrange(_EACH)
        if port in found or port == _BLOCKED:
            continue
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        found.append(port)
    return found
