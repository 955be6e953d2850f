# SPDX-License-Identifier: Apache-2.0
"""One server runs under a name.

A copy of its data directory that runs beside it (a cloned machine, a backup that was started) has its name and its certificate. It
would vote a second time in a term, and acknowledge entries that the other one has not got. So the number of a server's life, that of
its process, is part of its hello: while one life is heard, another one is turned away. Servers tell each other whom they hear, since
one that was restarted may have met the copy first.
"""

from __future__ import annotations

import secrets
from collections.abc import Mapping

import msgpack

from holdfast.consensus.transport.codec import MAX_NUMBER, WireError
from holdfast.consensus.transport.peer_map import MAX, unpack
from holdfast.eventloop import clock

LIFE = secrets.randbelow(MAX_NUMBER) + 1  # of this process; 0 stands for that of a version which does not say
SILENT = 2.5  # seconds after which what was heard counts no more: members speak every second

Met = Mapping[str, tuple[int, float]]  # node_id -> its life, and for how many seconds it has been connected


def pack(met: Met) -> bytes:
    """The payload of a frame."""
    packed: bytes = msgpack.packb({name: [life, int(age * 1000)] for name, (life, age) in met.items()})
    return packed


class CloneGuard:
    """What connected servers say of whom they are connected to."""

    def __init__(self) -> None:
        self._told: dict[str, tuple[float, Met]] = {}

    def heard(self, peer: str, payload: bytes) -> None:
        """A peer says it. Raises WireError for a malformed frame."""
        said = unpack(payload)
        if not isinstance(said, dict) or len(said) > MAX or not all(_is_met(*item) for item in said.items()):
            raise WireError("malformed lives frame")
        self._told[peer] = (clock.now(), {name: (life, age / 1000) for name, (life, age) in said.items()})

    def forget(self, peer: str) -> None:
        """Its connection is gone."""
        self._told.pop(peer, None)

    def other(self, name: str, life: int, age: float = 0.0) -> bool:
        """Whether somebody has been connected to another life of `name` for more than `age` seconds."""
        now = clock.now()
        return any(
            name in met and met[name][0] != life and met[name][1] > age
            for at, met in self._told.values()
            if now - at < SILENT
        )


def _is_met(name: object, said: object) -> bool:
    return (
        isinstance(name, str)
        and isinstance(said, list)
        and len(said) == 2
        and all(type(number) is int and 0 <= number <= MAX_NUMBER for number in said)
    )
