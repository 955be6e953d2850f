# SPDX-License-Identifier: Apache-2.0
"""Key shares that do not belong to the cluster under test."""

from __future__ import annotations

from collections.abc import Iterable


def strange_share(keys: Iterable[str]) -> str:
    """Return a well-formed share (66 hex digits) of a different key than the hex shares `keys`.

    A share ends in a random x byte (HashiCorp's shamir package). A fixed share would sometimes have the same x as a
    real one, and the server would then report a duplicate instead of a wrong key.
    """
    taken = {key[-2:] for key in keys}
    return "11" * 32 + next(x for x in (f"{n:02x}" for n in range(1, 256)) if x not in taken)
