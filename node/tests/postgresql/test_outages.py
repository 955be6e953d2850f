# SPDX-License-Identifier: Apache-2.0
"""Tests of writes whose connection or database is lost."""

from __future__ import annotations

import asyncio
import contextlib
import signal
from typing import Any

import psycopg
import pytest

from holdfast.storage.database import Database
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.types import ABSENT, NoSpace, OutcomeUnknown, TakenOver, Unavailable
from tests.polling import eventually
from tests.postgres import Postgres
from tests.stores import value_of

from .conftest import database, run

pytestmark = pytest.mark.gate


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGQUIT])
@pytest.mark.postgres
async def test_a_restart_of_the_database_under_load_loses_and_doubles_nothing(
    own: Postgres, how: signal.Signals
) -> None:
    storage = database(PostgresSettings(own.url(), max_parallel=4))
    await storage.start()
    acknowledged = failed = 0
    ended = False

    async def count() -> None:
        nonlocal acknowledged, failed
        while not ended:
            try:
                item = await storage.get("counter")
                number = int(item.value) + 1 if item else 1
                await storage.transaction({"counter": item.version if item else ABSENT}, {"counter": b"%d" % number})
                acknowledged += 1
            except OutcomeUnknown:
                raise AssertionError("the outcome could have been looked up") from None
            except TakenOver:
                raise AssertionError("nobody has") from None
            except Unavailable:
                failed += 1
                await asyncio.sleep(0.05)

    async def read() -> None:
        while not ended:
            try:
                await storage.read_barrier()
            except TakenOver:
                raise AssertionError("nobody has") from None
            except Unavailable:
                pass
            await asyncio.sleep(0)

    counting = asyncio.create_task(count())
    reading = [asyncio.create_task(read()) for _ in range(8)]
    for _ in range(3):
        before = acknowledged
        await eventually(lambda before=before: acknowledged >= before + 20, 60)
        await asyncio.to_thread(own.restart, how)
    before = acknowledged
    await eventually(lambda: acknowledged >= before + 20, 60)
    ended = True
    await asyncio.gather(counting, *reading)
    assert int(await value_of(storage, "counter")) == acknowledged
    assert run(own, "SELECT convert_from(value, 'UTF8') FROM openbao_kv_store WHERE key = 'counter'") == [
        (str(acknowledged),)
    ]
    await storage.stop()


@pytest.mark.parametrize("applied", [True, False])
async def test_a_write_whose_answer_is_lost_is_looked_up(
    storage: Database, monkeypatch: pytest.MonkeyPatch, applied: bool
) -> None:
    table: Any = storage._table
    write, calls = table._write, 0

    async def cut(puts: Any, deletes: Any) -> None:
        nonlocal calls
        calls += 1
        if calls > 1:
            await write(puts, deletes)
            return
        if applied:
            await write(puts, deletes)
        raise psycopg.OperationalError("server closed the connection unexpectedly")

    await storage.transaction({}, {"gone": b"x"})
    monkeypatch.setattr(table, "_write", cut)
    name = table._me
    await storage.transaction({"k": ABSENT}, {"k": b"1"}, ["gone"])
    assert calls == (1 if applied else 2)
    assert (await value_of(storage, "k"), await storage.get("gone")) == (b"1", None)
    assert table._me > name


@pytest.mark.postgres
async def test_a_database_that_stays_away_is_unavailable_and_comes_back(
    own: Postgres, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("holdfast.storage.postgresql.table._OUTCOME_TIMEOUT_S", 0.2)
    monkeypatch.setattr("holdfast.storage.postgresql.table.CONNECT_TIMEOUT_S", 0.3)
    storage = database(PostgresSettings(own.url()))
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    own.stop()
    for refused in (storage.read_barrier(), storage.list("")):
        with pytest.raises(Unavailable, match="the database cannot be reached"):
            await refused
    # the outcome on the connection that was just lost is unknown
    with contextlib.suppress(Unavailable, OutcomeUnknown):
        await storage.transaction({}, {"k": b"2"})
    with pytest.raises(Unavailable, match="the database cannot be reached"):  # this one was never sent
        await storage.transaction({}, {"k": b"2"})
    own.start()
    async with asyncio.timeout(20):
        while True:
            try:
                await storage.read_barrier()
                break
            except Unavailable:
                await asyncio.sleep(0.1)
    await storage.transaction({}, {"k": b"3"})
    assert await value_of(storage, "k") == b"3"
    await storage.stop()


@pytest.mark.postgres
async def test_reconnect_attempts_do_not_slow_down_during_a_long_outage(own: Postgres) -> None:
    storage = database(PostgresSettings(own.url()))
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    own.stop()
    enough = asyncio.Event()
    attempts = 0

    def refuse(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal attempts
        attempts += 1
        writer.close()
        if attempts >= 9:  # with pauses that double this takes minutes
            enough.set()

    async with await asyncio.start_server(refuse, "127.0.0.1", own.port):
        with pytest.raises(Unavailable, match="the database cannot be reached"):
            await storage.read_barrier()
        async with asyncio.timeout(60):
            await enough.wait()
    own.start()
    while True:
        with contextlib.suppress(Unavailable):
            assert await value_of(storage, "k") == b"1"
            break
    await storage.stop()


@pytest.mark.postgres
async def test_a_read_only_database_says_so(own: Postgres) -> None:
    storage = database(PostgresSettings(own.url()))
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    run(own, "ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()")
    async with asyncio.timeout(10):
        while True:  # the sessions see the change a moment later
            try:
                await storage.transaction({}, {"k": b"2"})
            except Unavailable as error:
                refused = str(error)
                break
    assert refused == "the database is read-only, so nothing can be written"
    assert await value_of(storage, "k") in (b"1", b"2")
    run(own, "SET default_transaction_read_only = off", "ALTER SYSTEM RESET ALL", "SELECT pg_reload_conf()")
    async with asyncio.timeout(10):
        while await value_of(storage, "k") != b"3":
            try:
                await storage.transaction({}, {"k": b"3"})
            except Unavailable:
                await asyncio.sleep(0.05)
    await storage.stop()


async def test_a_full_disk_raises_no_space(storage: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    async def full(*_: Any) -> None:
        raise psycopg.errors.DiskFull("could not extend file")

    monkeypatch.setattr(storage._table, "_write", full)
    with pytest.raises(NoSpace, match="the disk of the database is full"):
        await storage.transaction({}, {"k": b"1"})
