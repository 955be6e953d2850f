# SPDX-License-Identifier: Apache-2.0
"""Retries for calls to a key service that fail temporarily, for example on a connection reset or throttling."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import TypeVar

from holdfast.seals.types import SealUnavailable

T = TypeVar("T")
_RETRY_DELAYS_S = (0.1, 0.4, 1.5)  # Seconds between attempts.


class Transient(SealUnavailable):
    """A temporary failure: the key service is unreachable, busy or failing."""


async def retried(call: Callable[[], Awaitable[T]], deadline: float) -> T:
    """Return the result of `call`, retrying a few times on Transient, for at most `deadline` seconds.

    Raises the last error from `call`, or TimeoutError if no attempt finished in time.
    """
    last: Transient | None = None
    try:
        async with asyncio.timeout(deadline):
            for pause in _RETRY_DELAYS_S:
                try:
                    return await call()
                except Transient as error:
                    last = error
                await asyncio.sleep(pause)
            return await call()
    except TimeoutError:
        if last is None:
            raise
        raise last from None
