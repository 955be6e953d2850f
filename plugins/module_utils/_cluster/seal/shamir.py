# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The arithmetic of Shamir's secret sharing, with which unseal keys are tested without a server."""

from __future__ import annotations

import typing as t


def combine(parts: t.Sequence[bytes]) -> bytes:
    """Reconstruct a secret from Shamir shares, by interpolation at 0 over GF(2^8) with 0x11B.

    The last byte of each share is its x coordinate. Shares that do not belong together give a wrong secret, not an
    error.
    """
    secret = bytearray(len(parts[0]) - 1)
    for part in parts:
        weight = 1
        for other in parts:
            if other is not part:
                weight = multiply(weight, multiply(other[-1], _inverse(other[-1] ^ part[-1])))
        for index in range(len(secret)):
            secret[index] ^= multiply(part[index], weight)
    return bytes(secret)


def multiply(a: int, b: int) -> int:
    """Multiply two elements of GF(2^8)."""
    product = 0
    while b:
        if b & 1:
            product ^= a
        a = a << 1 ^ (0x11B if a & 0x80 else 0)
        b >>= 1
    return product


def _inverse(a: int) -> int:
    """Return the inverse of `a` in GF(2^8), computed as a^254.

    Returns 0 for 0, which occurs if two shares have the same x.
    """
    result = 1
    for _round in range(7):
        a = multiply(a, a)
        result = multiply(result, a)
    return result
