# SPDX-License-Identifier: Apache-2.0
"""Memory limits for request bodies, for one request and for all requests together."""

from __future__ import annotations

ANONYMOUS_LIMIT = 1_048_576  # Maximum bytes of an unauthenticated body, regardless of max_request_size.
LARGE_BODY_BYTES = 65_536  # Larger unauthenticated bodies are decoded one at a time, and their connection is closed.
BODIES_LIMIT = 67_108_864  # Maximum bytes of all bodies that are arriving or being processed.
ANONYMOUS_TOTAL_LIMIT = 16_777_216  # The part of that limit that unauthenticated requests may use.


class Budget:
    """A memory allowance, in bytes, that the bodies of concurrent requests share."""

    def __init__(self, total: int = BODIES_LIMIT) -> None:
        self._left = total

    def take(self, size: int) -> bool:
        """Reserve `size` bytes of the memory allowance for request bodies. Return False if not enough are left."""
        if size > self._left:
            return False
        self._left -= size
        return True

    def give(self, size: int) -> None:
        """Return `size` reserved bytes to the memory allowance for request bodies."""
        self._left += size
