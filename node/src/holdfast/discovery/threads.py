# SPDX-License-Identifier: Apache-2.0
"""Threads for blocking searches, which delay neither the event loop nor the exit of the process."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Callable
from typing import TypeVar

from holdfast.discovery.types import DiscoveryError, configured

T = TypeVar("T")
Check = Callable[[], None]  # Raises SearchCancelled once the result is no longer wanted.
SEARCH_TIMEOUT_S = 10.0  # for one search

# Searches from unauthenticated join requests have their own limit, so they cannot starve the configured ones.
_THREAD_SLOTS = {True: threading.BoundedSemaphore(8), False: threading.BoundedSemaphore(4)}


class SearchCancelled(Exception):
    """The search was cancelled or timed out. This ends its thread."""


async def in_thread(call: Callable[[Check], T], subject: str) -> T:
    """Run the blocking address search `call` in a thread and return its result.

    `call` receives a function that it must call between its steps, and which raises SearchCancelled after a
    cancellation.

    Raise DiscoveryError if the search times out, or if too many earlier searches are still running. The message begins
    with `subject`.
    """
    free = _THREAD_SLOTS[configured.get()]
    if not free.acquire(blocking=False):
        raise DiscoveryError(
            f"{subject} was not queried, because earlier searches are still running for auto_join: check the network "
            "of this server"
        )
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()
    ended = threading.Event()

    def check() -> None:
        if ended.is_set():
            raise SearchCancelled

    def settle(result: T | None, error: Exception | None) -> None:
        if future.done():
            return
        if error is not None:
            future.set_exception(error)
        else:
            future.set_result(result)  # type: ignore[arg-type]

    def run() -> None:
        result: T | None = None
        failure: Exception | None = None
        try:
            result = call(check)
        except Exception as error:  # Every error is passed to the caller.
            failure = error
        finally:
            free.release()
        with contextlib.suppress(RuntimeError):  # The loop may be closed.
            loop.call_soon_threadsafe(settle, result, failure)

    try:
        threading.Thread(target=run, name="discovery", daemon=True).start()
    except RuntimeError:
        free.release()
        raise DiscoveryError(f"{subject} was not queried, because this system cannot start another thread") from None
    try:
        # With asyncio.timeout, a TimeoutError from the call itself would look the same.
        done, _ = await asyncio.wait([future], timeout=SEARCH_TIMEOUT_S)
    finally:
        ended.set()
        future.cancel()  # Otherwise a late exception would be logged as never retrieved.
    if not done:
        raise DiscoveryError(f"{subject} did not respond within {SEARCH_TIMEOUT_S:g} s")
    return future.result()
