# SPDX-License-Identifier: Apache-2.0
"""Detection of two servers that run under the same node ID.

A server started from a copy of a data directory, such as a cloned machine or a backup, has the same ID and certificate
as the original. It could vote a second time in a term and acknowledge entries that the original does not have.

Each process therefore sends a random process number (`life`) in its hello. While one process is connected, any
other is rejected. Servers also tell each other which processes they are connected to, because a restarted server may
meet the copy first.
"""

from __future__ import annotations

import secrets
from collections.abc import Mapping

import msgpack

from holdfast.consensus.transport.codec import MAX_NUMBER, WireError
from holdfast.consensus.transport.peer_map import MAX_PEERS, unpack
from holdfast.eventloop import clock

PROCESS = secrets.randbelow(MAX_NUMBER) + 1  # this process's number; 0 stands for a version that sends none
REPORT_TTL_S = 2.5  # seconds until a peer's report expires; members send one every second

Processes = Mapping[str, tuple[int, float]]  # node_id -> (process number, seconds connected)


def pack(met: Processes) -> bytes:
    """Encode the report (a LIVES frame) of which process of each peer this server is connected to, and for how long."""
    packed: bytes = msgpack.packb({name: [life, int(age * 1000)] for name, (life, age) in met.items()})
    return packed


class CloneGuard:
    """A detector of two processes with the same node ID, based on the peers' reports of their connections."""

    def __init__(self) -> None:
        self._told: dict[str, tuple[float, Processes]] = {}

    def heard(self, peer: str, payload: bytes) -> None:
        """Store a peer's report of which server processes it is connected to. Raises WireError if it is malformed."""
        said = unpack(payload)
        if (
            not isinstance(said, dict)
            or len(said) > MAX_PEERS
            or not all(_is_valid_report(*item) for item in said.items())
        ):
            raise WireError("the peer's report of its connected server processes is malformed")
        self._told[peer] = (clock.now(), {name: (life, age / 1000) for name, (life, age) in said.items()})

    def forget(self, peer: str) -> None:
        """Drop a disconnected peer's list of the server processes that it was connected to.

        The list is used to detect cloned servers.
        """
        self._told.pop(peer, None)

    def other(self, name: str, life: int, age: float = 0.0) -> bool:
        """Return whether any peer is connected to a second process, such as a clone, with the node ID `name`.

        `life` is the random number that identifies the expected process. Only connections older than `age` seconds
        count.
        """
        now = clock.now()
        return any(
            name in met and met[name][0] != life and met[name][1] > age
            for at, met in self._told.values()
            if now - at < REPORT_TTL_S
        )


def _is_valid_report(name: object, said: object) -> bool:
    return (
        isinstance(name, str)
        and isinstance(said, list)
        and len(said) == 2
        and all(type(number) is int and 0 <= number <= MAX_NUMBER for number in said)
    )
