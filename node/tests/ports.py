# SPDX-License-Identifier: Apache-2.0
"""Port allocation for test servers.

Ephemeral ports are avoided because an outgoing connection could take one before the server binds it. A process reserves
blocks of ports until it exits, and hands out each port once, so a stopped server can always return to its own.
"""

from __future__ import annotations

import socket
import threading
from collections.abc import Iterator
from itertools import islice

# Above the last port that browsers refuse, and below those of the collection's tests.
_BLOCKS = range(10_100, 20_000, 50)
_LOCK = threading.Lock()
_RESERVATIONS: list[socket.socket] = []


def _reserve(base: int) -> bool:
    """Reserve a block, unless another process has it. The kernel releases the name when this process ends."""
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0holdfast-test-ports-{base}")
    except OSError:
        reservation.close()
        return False
    _RESERVATIONS.append(reservation)
    return True


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def _reserved_ports() -> Iterator[int]:
    for base in _BLOCKS:
        if _reserve(base):
            yield from filter(_is_free, range(base, base + _BLOCKS.step))


_PORTS = _reserved_ports()


def free_ports(count: int) -> list[int]:
    """Return ports that are free on 127.0.0.1, and that no other test gets while this process runs."""
    with _LOCK:
        ports = list(islice(_PORTS, count))
    assert len(ports) == count, f"all ports from {_BLOCKS.start} to {_BLOCKS.stop} are in use or reserved"
    return ports
