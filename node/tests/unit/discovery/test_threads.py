# SPDX-License-Identifier: Apache-2.0
"""Blocking searches end for the caller in time, and leave no thread that goes on."""

from __future__ import annotations

import asyncio
import threading

import pytest

from holdfast.discovery import threads
from holdfast.discovery.threads import Check, SearchCancelled, in_thread
from holdfast.discovery.types import DiscoveryError, configured


class Slow:
    """A search whose steps do not end before `go`."""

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


async def test_what_the_call_returns_or_raises() -> None:
    def broken(_check: Check) -> str:
        raise TimeoutError("of the call itself")

    assert await in_thread(lambda _check: "found", "x") == "found"
    with pytest.raises(TimeoutError, match="of the call itself"):
        await in_thread(broken, "x")


async def test_a_slow_search_ends_for_the_caller_and_then_for_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threads, "SECONDS", 0.05)
    slow = Slow()
    with pytest.raises(DiscoveryError, match=r"the API gave no answer within 0\.05 s"):
        await in_thread(slow, "the API")
    slow.go.set()
    assert await asyncio.to_thread(slow.ended.wait, 20)


async def test_cancelling_ends_it() -> None:
    slow = Slow()
    task = asyncio.create_task(in_thread(slow, "the API"))
    assert await asyncio.to_thread(slow.started.wait, 20)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    slow.go.set()
    assert await asyncio.to_thread(slow.ended.wait, 20)


async def test_searches_that_never_end_do_not_pile_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(threads, "SECONDS", 0.01)
    monkeypatch.setattr(threads, "_FREE", {False: threading.BoundedSemaphore(1)})
    slow = Slow()
    with pytest.raises(DiscoveryError, match="no answer"):
        await in_thread(slow, "the API")
    with pytest.raises(DiscoveryError, match="the API was not queried, because earlier searches are still running"):
        await in_thread(slow, "the API")
    slow.go.set()
    assert await asyncio.to_thread(slow.ended.wait, 20)


async def test_searches_go_on_after_the_system_had_no_room_for_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each that could not begin kept its place, and after eight of them nobody was asked any more."""

    def refuse(_: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        for _ in range(9):
            with pytest.raises(DiscoveryError, match="cannot start another thread"):
                await in_thread(lambda _: 1, "somebody")
    assert await in_thread(lambda _: 1, "somebody") == 1


async def test_strangers_do_not_take_the_places_of_the_configuration() -> None:
    """A join needs no token: with names whose servers never answer it kept a server from finding its cluster."""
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
