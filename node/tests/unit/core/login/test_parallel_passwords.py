# SPDX-License-Identifier: Apache-2.0
"""Tests of how parallel password logins share the cores. Each test decides when a hash ends."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable
from typing import Any

import pytest

from holdfast.auth import passwords

RIGHT, WRONG = "a password", "another one"
FLOOD, OTHER, THIRD = "10.0.0.1", "10.0.0.2", "10.0.0.3"


class Logins:
    """The clients of a server, and a replacement for the threads that hash their passwords."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.cores = 2
        self.running: list[asyncio.Event] = []
        self.hashes = 0

    async def run(self, work: Callable[[], Any]) -> Any:
        end = asyncio.Event()
        self.running.append(end)
        self.hashes += 1
        await end.wait()
        return work()

    async def send(
        self, count: int, address: str = FLOOD, password: str = RIGHT, path: str = "a/login/ann"
    ) -> list[Any]:
        async def status() -> int:
            return (await self.node.call("POST", f"auth/{path}", {"password": password}, "", address=address))[0]

        tasks = [asyncio.create_task(status()) for _ in range(count)]
        await settle()
        return tasks

    async def end_hash(self, index: int = 0) -> None:
        self.running.pop(index).set()
        await settle()

    async def end_all(self) -> None:
        while self.running:
            await self.end_hash()


async def settle() -> None:
    await asyncio.sleep(0.02)  # The controlled clock jumps when every task waits.


@pytest.fixture
async def logins(leader: Any, monkeypatch: pytest.MonkeyPatch) -> Any:
    for mount in "ab":
        await leader.done("POST", f"sys/auth/{mount}", {"type": "userpass"})
        await leader.done("POST", f"auth/{mount}/users/ann", {"password": RIGHT})
    logins = Logins(leader)
    monkeypatch.setattr(passwords._THREADS, "run", logins.run)
    monkeypatch.setattr(passwords._THREADS, "capacity", lambda: logins.cores)
    yield logins
    await logins.end_all()
    assert not passwords._CHECKS._waiting
    assert not passwords._CHECKS._running


@pytest.mark.parametrize("cores", [1, 2, 8])
async def test_correct_logins_of_one_user_and_address_use_all_cores(logins: Logins, cores: int) -> None:
    logins.cores = cores
    sent = await logins.send(10)
    for left in range(10, 0, -1):
        assert len(logins.running) == min(cores, left)
        await logins.end_hash()
    assert [login.result() for login in sent] == [200] * 10


@pytest.mark.parametrize("cores", [1, 2, 4])
async def test_another_address_gets_the_next_core_during_a_flood(logins: Logins, cores: int) -> None:
    logins.cores = cores
    for path in ("a/login/ann", "a/login/nobody", "b/login/ann"):
        await logins.send(3, path=path)
    (other,) = await logins.send(1, OTHER)
    assert len(logins.running) == cores
    await logins.end_hash()
    await logins.end_hash(-1)
    assert other.result() == 200


async def test_a_core_that_becomes_idle_goes_to_the_address_without_one(logins: Logins) -> None:
    await logins.send(4)
    logins.cores = 3
    (other,) = await logins.send(1, OTHER)
    await logins.end_hash(-1)
    assert other.result() == 200


async def test_addresses_take_turns(logins: Logins) -> None:
    logins.cores = 1
    sent = [await logins.send(2, address) for address in (FLOOD, OTHER, THIRD)]
    for turn in range(2):
        for of_address in sent:
            await logins.end_hash()
            assert of_address[turn].result() == 200


async def test_cancelled_logins_neither_gain_nor_lose_cores(logins: Logins) -> None:
    for _ in range(3):
        for login in await logins.send(4):
            login.cancel()
    (other,) = await logins.send(1, OTHER)
    assert len(logins.running) == 2
    await logins.end_all()
    assert other.result() == 200
    assert logins.hashes == 3
    await logins.send(3)
    assert len(logins.running) == 2


async def test_a_failed_hash_frees_its_core(logins: Logins) -> None:
    checks = [asyncio.create_task(passwords.matches(RIGHT, b"", FLOOD, lambda: True)) for _ in range(3)]
    await settle()
    await logins.end_all()
    assert all(isinstance(check.exception(), passwords.ApiError) for check in checks)


@pytest.mark.parametrize(("wrong_before", "status"), [(4, 200), (5, 403), (9, 403)])
async def test_parallel_guesses_under_all_spellings_share_five_attempts(
    logins: Logins, wrong_before: int, status: int
) -> None:
    logins.cores = 16
    (right,) = await logins.send(1, path="a/login/anN")
    guesses = []
    for name, address in (("ann", FLOOD), ("ANN", FLOOD), ("Ann", OTHER)):
        guesses += await logins.send(3, address, WRONG, f"a/login/{name}")
    order = random.Random(wrong_before)
    for _ in range(wrong_before):
        await logins.end_hash(order.randrange(1, len(logins.running)))
    await logins.end_hash()
    assert right.result() == status
    assert [guess.result() for guess in guesses if guess.done()].count(400) == min(wrong_before, 5)


async def test_guesses_that_end_together_share_five_attempts(logins: Logins) -> None:
    logins.cores = 16
    sent = await logins.send(8, password=WRONG) + await logins.send(1)
    while logins.running:
        logins.running.pop(0).set()
    assert sorted(await asyncio.gather(*sent)) == [400] * 5 + [403] * 4


async def test_a_cancelled_login_does_not_reset_the_failures(logins: Logins) -> None:
    await logins.send(4, password=WRONG)
    await logins.end_all()
    (cancelled,) = await logins.send(1)
    cancelled.cancel()
    sent = await logins.send(1, password=WRONG) + await logins.send(1)
    await logins.end_all()
    assert [login.result() for login in sent] == [400, 403]


@pytest.mark.parametrize(("password", "status"), [(RIGHT, 200), (WRONG, 400)])
async def test_waiting_logins_follow_a_rewritten_password(logins: Logins, password: str, status: int) -> None:
    sent = await logins.send(3)
    write = asyncio.create_task(logins.node.done("POST", "auth/a/users/ann", {"password": password}))
    await settle()
    await logins.end_hash(-1)
    await write
    await logins.end_all()
    assert [login.result() for login in sent] == [status] * 3
