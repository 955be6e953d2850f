# SPDX-License-Identifier: Apache-2.0
"""Tests of the event loop watchdog, and that long-running work does not block the loop."""

from __future__ import annotations

import asyncio
import gc
import logging
import time
from collections.abc import Awaitable, Callable, Iterator
from types import SimpleNamespace
from typing import Any

import pytest

from holdfast.core.request import Request
from holdfast.eventloop import watchdog
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.http.envelope import encode, encode_in_slices
from holdfast.logical.response import Operation, Response
from holdfast.state.machine import State
from holdfast.storage.raft.backend import RaftStorage
from tests.modes import NIGHTLY
from tests.unit.http.conftest import run_server

Run = Callable[[Callable[[], Awaitable[Any]]], list[str]]


def work(seconds: float) -> None:
    until = time.thread_time() + seconds
    while time.thread_time() < until:
        pass


def work_until_seen() -> None:
    """Block the loop until the watchdog has captured the stack, which can be late on a busy machine."""
    work(0.05)
    while watchdog._steps is not None and not watchdog._steps._stack:
        work(0.001)


@pytest.fixture
def run(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> Iterator[Run]:
    """Yield a function that runs a job on a watched loop and returns the stacks of steps longer than 20 ms."""
    monkeypatch.setenv(watchdog.VARIABLE, "20")
    monkeypatch.setattr(watchdog, "_steps", None)

    def watched(job: Callable[[], Awaitable[Any]]) -> list[str]:
        async def main() -> None:
            watchdog.watch()
            await asyncio.sleep(0)  # the current step still counts as startup
            await job()

        caplog.clear()
        with asyncio.Runner(loop_factory=watchdog.new_event_loop) as runner:
            runner.run(main())
        return [record.fields["stack"] for record in caplog.records if record.message == watchdog.MESSAGE]

    callbacks = gc.callbacks[:]
    with caplog.at_level(logging.DEBUG):
        yield watched
    gc.callbacks[:] = callbacks


def check(run: Run, job: Callable[[], Awaitable[None]]) -> None:
    """Run a job. The nightly run also fails if three attempts have slow steps; a busy machine can slow down any one."""
    slow_steps = run(job)
    if NIGHTLY:
        assert not (slow_steps and run(job) and run(job)), slow_steps


def test_slow_steps_are_logged_with_their_stack(run: Run) -> None:
    async def in_a_task() -> None:
        work_until_seen()
        await asyncio.sleep(0)
        asyncio.get_running_loop().call_later(0, work_until_seen)
        for _ in range(10):
            await asyncio.sleep(0.001)
            work(0.005)

    found = run(in_a_task)
    assert len(found) == 2
    assert all("test_watchdog.py" in stack for stack in found)


def test_a_protocol_is_watched_too(run: Run) -> None:
    received = asyncio.Event()

    class Slow(asyncio.Protocol):
        def data_received(self, data: bytes) -> None:
            work_until_seen()
            received.set()

    async def job() -> None:
        loop = asyncio.get_running_loop()
        server = await loop.create_server(Slow, "127.0.0.1", 0)
        _, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
        writer.write(b"x")
        await asyncio.wait_for(received.wait(), 60)
        writer.close()
        server.close()

    found = run(job)
    assert len(found) == 1
    assert "data_received" in found[0]


def test_the_step_that_ends_the_startup_is_not_logged(run: Run) -> None:
    async def job() -> None:
        watchdog.watch()
        work(0.2)

    assert run(job) == []


@pytest.mark.nightly
def test_time_sliced_work_does_not_block_the_loop(run: Run) -> None:
    async def job() -> None:
        async def long() -> None:
            with TimeSlicer() as rest:
                for _ in range(300):
                    work(0.0005)
                    await rest()

        await asyncio.gather(long(), long())

    check(run, job)


def test_a_long_listing_does_not_block_the_loop(run: Run) -> None:
    keys = [f"a/{number:07}{'/x' if number % 5 == 0 else ''}" for number in range(300_000 if NIGHTLY else 30_000)]
    state = State.load((key, (b"", 1)) for key in keys)
    storage = object.__new__(RaftStorage)
    storage._life = SimpleNamespace(replica=SimpleNamespace(machine=SimpleNamespace(state=state)))
    found: list[str] = []

    async def job() -> None:
        found[:] = await storage.list("a/")
        assert await storage.list("a/", "0000004", 2) == ["0000005/", "0000006"]
        assert len([key async for page in storage.scan("a/") for key in page]) == len(keys)

    check(run, job)
    assert found == [key[2:].removesuffix("x") for key in keys]


def test_a_long_response_does_not_block_the_loop(run: Run) -> None:
    keys = [f"{number:012}" for number in range(600_000 if NIGHTLY else 60_000)]

    async def job() -> None:
        async with run_server() as running:
            running.core.answer = lambda request: Response({"keys": keys, "other": 1})
            connection = await running.connect()
            await connection.send(b"LIST /v1/secret/a HTTP/1.1\r\nhost: a\r\n\r\n")
            head = await connection.reader.readuntil(b"\r\n\r\n")
            size = int(head.lower().partition(b"content-length: ")[2].split()[0])
            received = commas = 0
            while received < size:  # in pieces: the client is on the same loop
                piece = await connection.reader.read(65536)
                received += len(piece)
                commas += piece.count(b",")
            assert commas >= len(keys)
            connection.writer.close()

    check(run, job)


def test_thousands_of_requests_in_one_packet_do_not_block_the_loop(run: Run) -> None:
    """The requests are of several kinds and are answered in order."""
    kinds = (
        b"GET /v1/a/%d HTTP/1.1\r\n\r\n",
        b"LIST /v1/a/%d HTTP/1.1\r\n\r\n",
        b"POST /v1/a/%d HTTP/1.1\r\ncontent-length: 2\r\n\r\n{}",
    )
    requests = [kinds[number % 3] % number for number in range(3000 if NIGHTLY else 300)]
    packet = b"".join(requests)
    found: list[str] = []

    def answer(request: Request) -> Response:
        found.append(request.path.rstrip("/"))
        return Response({"keys": ["a"]})

    async def job() -> None:
        found.clear()
        async with run_server() as running:
            running.core.answer = answer
            connection = await running.connect()
            await connection.send(packet)
            for _ in requests:
                assert (await connection.answer()).status == 200
            connection.writer.close()

    check(run, job)
    assert found == [f"a/{number}" for number in range(len(requests))]


@pytest.mark.parametrize("detailed", [None, 0, 25_001])
async def test_time_sliced_encoding_gives_the_same_response(detailed: int | None) -> None:
    keys = [f"é{number}" for number in range(25_001)]
    details = {} if detailed is None else {"key_info": {key: {"name": key} for key in keys[:detailed]}}
    answer = Response({"keys": keys, "other": 1, **details})
    plain = encode(answer, Operation.LIST, "id")
    in_turns = await encode_in_slices(answer, Operation.LIST, "id")
    assert in_turns.body == plain.body
    assert in_turns.header_list() == plain.header_list()
