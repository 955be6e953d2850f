# SPDX-License-Identifier: Apache-2.0
"""Polling for the server's tests: `wait_for` in ordinary code, and `eventually` in coroutines."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable
from typing import Any


def wait_for(condition: Callable[[], Any], what: str, timeout: float = 60.0, *, interval: float = 0.03) -> Any:
    """Poll until `condition()` is true and return its value. Fail with `what` after `timeout` seconds."""
    deadline = time.monotonic() + timeout
    while not (value := condition()):
        if time.monotonic() >= deadline:
            raise AssertionError(f"timed out waiting until {what}")
        time.sleep(interval)
    return value


async def eventually(condition: Callable[[], Any], timeout: float = 15.0, *, interval: float = 0.01) -> Any:
    """Poll until `condition()` is true and return its value. Raise TimeoutError after `timeout` seconds.

    The condition may be a coroutine function.
    """
    async with asyncio.timeout(timeout):
        while True:
            value = condition()
            if inspect.iscoroutine(value):
                value = await value
            if value:
                return value
            await asyncio.sleep(interval)
