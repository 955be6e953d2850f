# SPDX-License-Identifier: Apache-2.0
"""The memory of large responses that unauthenticated clients are still reading (docs/decisions/0063)."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

DOWNLOADS_LIMIT = 67_108_864  # Maximum bytes of all different bodies. A larger body is sent alone.
OWN_BYTES = 128  # The start of a body is not shared, because an envelope has its request's ID there.


@dataclass(eq=False, slots=True)
class _SharedBody:
    """A body, with a function for each connection that is sending it, which aborts that connection."""

    content: bytes | bytearray
    aborts: set[Callable[[], None]] = field(default_factory=set)

    def can_replace(self, body: bytes | bytearray) -> bool:
        """Return whether `body` differs at most in its first OWN_BYTES."""
        if body is self.content:
            return True
        return len(body) == len(self.content) and self.content.endswith(memoryview(body)[OWN_BYTES:])


class Downloads:
    """The bodies that all listeners are sending. Equal ones are kept once, and the others share `limit` bytes."""

    def __init__(self, limit: int = DOWNLOADS_LIMIT) -> None:
        self._limit = limit
        self._bodies: list[_SharedBody] = []  # The most recently requested one is last.

    @contextlib.contextmanager
    def sharing(self, body: bytes | bytearray, abort: Callable[[], None]) -> Iterator[bytes | bytearray]:
        """Yield a body to send instead of `body`, except for its first OWN_BYTES.

        `abort` is called if newer responses need the memory. Refusing those would let stalled clients block a CRL.
        """
        shared = self._add(body)
        del body
        shared.aborts.add(abort)
        try:
            yield shared.content
        finally:
            shared.aborts.discard(abort)
            if not shared.aborts and shared in self._bodies:
                self._bodies.remove(shared)

    def _add(self, body: bytes | bytearray) -> _SharedBody:
        shared = next((known for known in reversed(self._bodies) if known.can_replace(body)), None)
        if shared is None:
            self._free(len(body))
            shared = _SharedBody(body)
        else:
            self._bodies.remove(shared)
        self._bodies.append(shared)
        return shared

    def _free(self, size: int) -> None:
        """Abort the downloads of the least recently requested bodies until `size` more bytes fit."""
        needed = size + sum(len(shared.content) for shared in self._bodies)
        while self._bodies and needed > self._limit:
            oldest = self._bodies.pop(0)
            needed -= len(oldest.content)
            for abort in list(oldest.aborts):
                abort()
