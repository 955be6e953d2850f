# SPDX-License-Identifier: Apache-2.0
"""Repeats a call to a key service after a failure that may pass, such as a reset connection or throttling."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import TypeVar

from holdfast.seals.types import SealUnavailable

T = TypeVar("T")
_PAUSES = (0.1, 0.4, 1.5)  # seconds between the attempts


class Transient(SealUnavailable):
    """The service could not be reached, or is busy or failing."""


async def retried(call: Callable[[], Awaitable[T]], deadline: float) -> T:
    """Return the result of `call`, which is repeated while it raises Transient and fewer than `deadline` seconds have passed.

    Raises the last error of `call`, or TimeoutError if no attempt has ended.
    """
    last: Transient | None = None
    try:
        async with asyncio.timeout(deadline):
            for pause in _PAUSES:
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
