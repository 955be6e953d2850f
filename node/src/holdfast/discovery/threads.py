# SPDX-License-Identifier: Apache-2.0
"""Blocking searches, each in a thread of its own that holds up neither the event loop nor the end of the process."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Callable
from typing import TypeVar

from holdfast.discovery.types import DiscoveryError, configured

T = TypeVar("T")
Check = Callable[[], None]  # raises Ended when nobody waits any more
SECONDS = 10.0  # for one search

# Anybody may ask for a search with a join: such searches never take the places of those that the configuration has.
_FREE = {True: threading.BoundedSemaphore(8), False: threading.BoundedSemaphore(4)}


class SearchCancelled(Exception):
    """The search was cancelled or has taken too long; its thread ends with this."""


async def in_thread(call: Callable[[Check], T], subject: str) -> T:
    """What `call` returns or raises; it is given a check to call between its steps.

    Ends after SECONDS, and at once when it is cancelled: `call` then ends at its next step. Raises DiscoveryError, whose
    sentence begins with `subject`, when the time is over, or when too many earlier searches have not ended.
    """
    free = _FREE[configured.get()]
    if not free.acquire(blocking=False):
        raise DiscoveryError(
            f"{subject} is not asked, because earlier searches still wait: check the network of this server"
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
        except Exception as error:  # for the one who waits, whatever it is
            failure = error
        finally:
            free.release()
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(settle, result, failure)

    try:
        threading.Thread(target=run, name="discovery", daemon=True).start()
    except RuntimeError:
        free.release()
        raise DiscoveryError(f"{subject} is not asked, because this system has no room for another thread") from None
    try:
        # Not asyncio.timeout: a TimeoutError of the call itself would look the same.
        done, _ = await asyncio.wait([future], timeout=SECONDS)
    finally:
        ended.set()
        future.cancel()  # unless it is done, so that nobody misses what it is set to later
    if not done:
        raise DiscoveryError(f"{subject} gave no answer within {SECONDS:g} s")
    return future.result()
