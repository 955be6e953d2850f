# SPDX-License-Identifier: Apache-2.0
"""Passwords with bcrypt, which takes tens of milliseconds on purpose: in threads of its own, for which nothing else waits."""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import bcrypt

from holdfast.logical.response import ApiError, client_gone

_COST = 10  # OpenBao's
_LEAST, _MOST = 5, 12  # of hashes that were made elsewhere
_LONGEST = 72  # bytes that bcrypt looks at
_HASH = re.compile(r"\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{21}[.Oeu][./A-Za-z0-9]{31}", re.ASCII)
_THREADS = ThreadPoolExecutor(max(1, (os.cpu_count() or 1) // 2), "passwords")  # the other cores stay free


async def hashed(password: str) -> bytes:
    """What is stored of a password. Raises ApiError 400 for one that is too long."""
    if len(password.encode()) > _LONGEST:
        raise ApiError(400, f"bcrypt: password length exceeds {_LONGEST} bytes")
    return await asyncio.wrap_future(_THREADS.submit(_hash, password.encode()))


def imported(text: str) -> bytes:
    """A hash that was made elsewhere, as it is stored. Raises ApiError 400."""
    found = _HASH.fullmatch(text.strip())
    if found is None:
        raise ApiError(400, "password_hash is not a valid bcrypt hash")
    cost = int(found[1])
    if cost < _LEAST:
        raise ApiError(400, f"bcrypt cost of {cost} is too low, want {_LEAST} at minimum")
    if cost > _MOST:
        raise ApiError(400, f"bcrypt cost of {cost} exceeds maximum cost of {_MOST}")
    return found[0].encode()


async def matches(password: str, stored: bytes, gone: Callable[[], bool]) -> bool:
    """Return whether it is the password of the hash `stored`. Without a hash it takes as long, so nobody learns who is a user.

    Raises ApiError, without hashing, if the client is `gone` when a thread becomes free.
    """

    def check() -> bool:
        if gone():
            raise client_gone()
        return _check(password.encode()[:_LONGEST], stored)

    return await asyncio.wrap_future(_THREADS.submit(check))


def _hash(password: bytes) -> bytes:
    return bcrypt.hashpw(password, bcrypt.gensalt(_COST, b"2a"))


def _check(password: bytes, stored: bytes) -> bool:
    try:
        return bcrypt.checkpw(password, stored)
    except ValueError:  # it is no hash
        _hash(password)
        return False
