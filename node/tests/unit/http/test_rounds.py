# SPDX-License-Identifier: Apache-2.0
"""Tests of fair scheduling: unauthenticated clients wait for each other and do not delay authenticated ones."""

from __future__ import annotations

import asyncio
import itertools
from typing import Any

from holdfast.core.request import Request
from holdfast.eventloop.fair_share import FairScheduler
from holdfast.logical.response import Response


class Turns:
    """A recorder of the order in which the scheduler admits clients."""

    def __init__(self) -> None:
        self.rounds = FairScheduler()
        self.had: list[str] = []

    def ask(self, name: str, address: str, hurried: bool = False) -> asyncio.Task[None]:
        async def one() -> None:
            await self.rounds.turn(address, hurried=hurried)
            self.had.append(name)

        return asyncio.create_task(one())


async def test_each_round_admits_few_requests() -> None:
    turns = Turns()
    tasks = [turns.ask("", "a") for _ in range(100)]
    seen = []
    while not all(task.done() for task in tasks):
        seen.append(len(turns.had))
        await asyncio.sleep(0)
    assert max(after - before for before, after in itertools.pairwise(seen)) <= 4
    await asyncio.gather(*tasks)


async def test_addresses_alternate_and_hurried_clients_come_last() -> None:
    turns = Turns()
    tasks = [turns.ask("hurried", "a", hurried=True) for _ in range(40)]
    tasks += [turns.ask("flood", "a") for _ in range(40)]
    tasks.append(turns.ask("other", "b"))
    await asyncio.gather(*tasks)
    assert turns.had.index("other") < 10
    last = len(turns.had) - turns.had[::-1].index("flood")
    assert turns.had[last:].count("hurried") >= 36


async def test_cancelled_waiters_are_skipped() -> None:
    turns = Turns()
    tasks = [turns.ask("gone", "a") for _ in range(40)]
    await asyncio.sleep(0)
    for task in tasks:
        task.cancel()
    await asyncio.wait_for(turns.ask("other", "a"), 5)
    assert turns.had[-1] == "other"


async def test_a_client_with_a_token_does_not_wait_for_unauthenticated_ones(serve: Any) -> None:
    """Sixty unauthenticated clients send all their requests at once and never read the responses."""
    strangers, begin = 0, asyncio.Event()

    async def answer(request: Request) -> Response:
        nonlocal strangers
        if request.token:
            request.client = object()
        else:
            await begin.wait()
            strangers += 1
        return Response(data={})

    async with serve() as running:
        running.core.answer = answer
        honest = await running.connect()
        flood = [await running.connect() for _ in range(60)]
        for connection in flood:
            await connection.send(b"GET /v1/secret/a HTTP/1.1\r\nHost: t\r\n\r\n" * 50)
        begin.set()
        for _ in range(10):
            honest.writer.write(b"GET /v1/secret/a HTTP/1.1\r\nHost: t\r\nX-Vault-Token: good\r\n\r\n")
            assert (await honest.answer()).status == 200
        assert 0 < strangers < 1000
