# SPDX-License-Identifier: Apache-2.0
"""Password hashing with bcrypt.

Each hash deliberately takes tens of milliseconds, so it runs in a dedicated thread pool.
"""

from __future__ import annotations

import re
from collections.abc import Callable

import bcrypt

from holdfast.eventloop.compute import ComputePool
from holdfast.eventloop.fair_pool import FairPool
from holdfast.logical.response import ApiError, client_gone

_COST = 10  # The same bcrypt cost as OpenBao uses.
_MIN_COST, _MAX_COST = 5, 12  # The range of costs accepted for imported hashes.
_MAX_PASSWORD_BYTES = 72  # bcrypt ignores the bytes beyond this length.
_HASH = re.compile(r"\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{21}[.Oeu][./A-Za-z0-9]{31}", re.ASCII)
_THREADS = ComputePool("passwords")
_CHECKS = FairPool(_THREADS)  # All mounts share it, so that a flood gains nothing from using several.


async def hashed(password: str) -> bytes:
    """Return the bcrypt hash of a password. Raises ApiError 400 if the password is too long."""
    if len(password.encode()) > _MAX_PASSWORD_BYTES:
        raise ApiError(400, f"bcrypt: password length exceeds {_MAX_PASSWORD_BYTES} bytes")
    return await _THREADS.run(lambda: _hash(password.encode()))


def imported(text: str) -> bytes:
    """Validate a bcrypt hash that the client supplied, and return it in its stored form.

    Raises ApiError 400 if it is invalid.
    """
    found = _HASH.fullmatch(text.strip())
    if found is None:
        raise ApiError(400, "password_hash is not a valid bcrypt hash")
    cost = int(found[1])
    if cost < _MIN_COST:
        raise ApiError(400, f"bcrypt cost of {cost} is too low, want {_MIN_COST} at minimum")
    if cost > _MAX_COST:
        raise ApiError(400, f"bcrypt cost of {cost} exceeds maximum cost of {_MAX_COST}")
    return found[0].encode()


async def matches(password: str, stored: bytes, address: str, gone: Callable[[], bool]) -> bool:
    """Return whether `password`, from a client at `address`, matches the hash `stored`.

    The check takes just as long if `stored` is empty, so that timing does not reveal which users exist. If the client
    has disconnected (`gone`) by the time a thread is free, raise ApiError without hashing.
    """

    def check() -> bool:
        if gone():
            raise client_gone()
        return _check(password.encode()[:_MAX_PASSWORD_BYTES], stored)

    return await _CHECKS.run(address, check)


def _hash(password: bytes) -> bytes:
    return bcrypt.hashpw(password, bcrypt.gensalt(_COST, b"2a"))


def _check(password: bytes, stored: bytes) -> bool:
    try:
        return bcrypt.checkpw(password, stored)
    except ValueError:  # `stored` is not a valid hash.
        _hash(password)
        return False
