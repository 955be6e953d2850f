# SPDX-License-Identifier: Apache-2.0
"""Tests that blocking searches time out for the caller and leave no thread running."""

from __future__ import annotations

import asyncio
import threading

import pytest

from holdfast.discovery import threads
from holdfast.discovery.threads import Check, SearchCancelled, in_thread
from holdfast.discovery.types import DiscoveryError, configured


class Slow:
    """A search that blocks until `go` is set."""

    def __init__(self) -> None:
        self.started = threading.Event()
        self.go = threading.Event()
        self.ended = threading.Event()

    def __call__(self, check: Check) -> str:
        self.started.set()
        self.go.wait(20)
        try:
            check()
        except SearchCancelled:
            self.ended.set()
            raise
        return "found"


async def test_results_and_exceptions_reach_the_caller() -> None:
    def broken(_check: Check) -> str:
        raise TimeoutError("of the call itself")

    assert await in_thread(lambda _check: "found", "x") == "found"
    with pytest.raises(TimeoutError, match="of the call itself"):
        await in_thread(broken, "x")


async def test_a_slow_search_times_out_and_its_thread_then_stops(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threads, "SEARCH_TIMEOUT_S", 0.05)
    slow = Slow()
    with pytest.raises(DiscoveryError, match=r"the API did not respond within 0\.05 s"):
        await in_thread(slow, "the API")
    slow.go.set()
    assert await asyncio.to_thread(slow.ended.wait, 20)


async def test_cancelling_stops_the_search() -> None:
    slow = Slow()
    task = asyncio.create_task(in_thread(slow, "the API"))
    assert await asyncio.to_thread(slow.started.wait, 20)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    slow.go.set()
    assert await asyncio.to_thread(slow.ended.wait, 20)


async def test_searches_that_never_end_do_not_pile_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threads, "SEARCH_TIMEOUT_S", 0.01)
    monkeypatch.setattr(threads, "_THREAD_SLOTS", {False: threading.BoundedSemaphore(1)})
    slow = Slow()
    with pytest.raises(DiscoveryError, match="did not respond"):
        await in_thread(slow, "the API")
    with pytest.raises(DiscoveryError, match="the API was not queried, because earlier searches are still running"):
        await in_thread(slow, "the API")
    slow.go.set()
    assert await asyncio.to_thread(slow.ended.wait, 20)


async def test_searches_work_again_after_threads_failed_to_start(monkeypatch: pytest.MonkeyPatch) -> None:
    """A search whose thread fails to start must release its slot."""

    def refuse(_: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        for _ in range(9):
            with pytest.raises(DiscoveryError, match="cannot start another thread"):
                await in_thread(lambda _: 1, "somebody")
    assert await in_thread(lambda _: 1, "somebody") == 1


async def test_requested_searches_do_not_use_the_slots_of_configured_ones() -> None:
    """`join` needs no token, so searches that hang must not keep a server from finding its configured cluster."""
    slow = [Slow() for _ in range(4)]
    searches = [asyncio.create_task(in_thread(one, "somebody")) for one in slow]
    try:
        await asyncio.gather(*(asyncio.to_thread(one.started.wait, 5) for one in slow))
        with pytest.raises(DiscoveryError, match="earlier searches are still running"):
            await in_thread(lambda _: 1, "somebody")
        before = configured.set(True)
        assert await in_thread(lambda _: 1, "our own") == 1
        configured.reset(before)
    finally:
        for one in slow:
            one.go.set()
        await asyncio.gather(*searches, return_exceptions=True)
