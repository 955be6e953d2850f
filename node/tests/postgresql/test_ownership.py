# SPDX-License-Identifier: Apache-2.0
"""Tests of table ownership: which server may write, under a Raft term, under a lock, or standalone."""

from __future__ import annotations

import asyncio
import os
import signal
from typing import Any

import psycopg
import pytest

from holdfast.storage.database import Database
from holdfast.storage.postgresql.election import Election
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.table import PostgresTable
from holdfast.storage.types import ABSENT, NotLeader, OutcomeUnknown, TakenOver, Unavailable
from tests.polling import eventually
from tests.postgres import Postgres
from tests.stores import value_of

from .conftest import database, run


async def test_only_the_latest_claimant_of_the_table_writes_and_reads(settings: PostgresSettings) -> None:
    first, second = database(settings), database(settings)
    await first.start()
    await second.start()
    await first.transaction({"k": ABSENT}, {"k": b"first", "only": b"1"})
    assert await value_of(first, "k") == b"first"
    assert await value_of(second, "k") == b"first"  # not the owner: it asks the database, and keeps nothing
    await second.read_barrier()
    await second.transaction({}, {"k": b"second"})
    with pytest.raises(Unavailable, match=r"the database was taken over by .*: this server is sealed; restart it"):
        await first.transaction({}, {"k": b"late"})
    for refused in (first.get("only"), first.read_barrier(), first.list(""), first.transaction({}, {"l": b""})):
        with pytest.raises(TakenOver, match="was taken over"):
            await refused
    assert await value_of(second, "k") == b"second"
    await first.stop()
    again = database(settings)
    await again.start()
    await again.read_barrier()
    with pytest.raises(TakenOver, match="was taken over"):
        await second.read_barrier()
    await second.stop()
    await again.stop()


async def test_a_read_barrier_alone_finds_out_that_the_table_is_lost(settings: PostgresSettings) -> None:
    first, second = database(settings), database(settings)
    await first.start()
    await second.start()
    await first.transaction({}, {"k": b"1"})
    await second.read_barrier()
    results = await asyncio.gather(*(first.read_barrier() for _ in range(20)), return_exceptions=True)
    assert {type(result) for result in results} == {TakenOver}
    await first.stop()
    await second.stop()


@pytest.mark.parametrize("claims", [0, 999_999])
async def test_a_statement_under_an_earlier_name_writes_nothing_however_late_it_comes(
    settings: PostgresSettings, postgres: Postgres, claims: int
) -> None:
    table = PostgresTable(settings)
    await table.open()
    await table.confirm()
    if claims:
        table._names = claims - 1
        await table._claim_again()
    before = table._me
    await table._claim_again()
    table._me, after = before, table._me
    with pytest.raises(TakenOver):
        await table.write({"k": b"late"}, ["x"], table.epoch)
    await table.close()
    assert before < after
    assert run(postgres, f"SELECT count(*) FROM {settings.table}") == [(0,)]


class Term:
    """A fake of a server's Raft leadership state."""

    def __init__(self) -> None:
        self.leads: tuple[str, int] | None = None

    def __call__(self) -> tuple[str, int] | None:
        return self.leads


async def test_under_raft_the_leader_of_the_latest_term_writes(settings: PostgresSettings) -> None:
    terms = Term(), Term()
    tables = [PostgresTable(settings, term) for term in terms]
    first, second = (Database("postgresql", table) for table in tables)
    await first.start()
    await second.start()
    for storage in (first, second):
        with pytest.raises(NotLeader):
            await storage.transaction({}, {"k": b"0"})
    terms[0].leads = ("c", 5)
    await first.transaction({}, {"k": b"5"})
    assert not await tables[1].reserve("d")
    terms[1].leads = ("c", 6)  # the first one does not know it yet
    await second.read_barrier()
    await second.transaction({}, {"k": b"6"})
    with pytest.raises(NotLeader):
        await first.transaction({}, {"k": b"late"})
    assert not tables[0].owned
    with pytest.raises(NotLeader):
        await first.read_barrier()
    terms[0].leads = None
    assert await value_of(first, "k") == b"6"  # as any server reads that does not lead
    terms[0].leads, terms[1].leads = ("c", 9), None
    assert not tables[1].owned
    await first.read_barrier()
    assert await value_of(first, "k") == b"6"
    await first.transaction({}, {"k": b"9"})
    assert await value_of(second, "k") == b"9"
    terms[1].leads = ("another cluster", 99)
    with pytest.raises(NotLeader):
        await second.transaction({}, {"k": b"99"})
    assert await value_of(first, "k") == b"9"
    await first.stop()
    await second.stop()


async def test_the_cache_is_cleared_when_the_term_ends(settings: PostgresSettings) -> None:
    terms = Term(), Term()
    first, second = (Database("postgresql", PostgresTable(settings, term)) for term in terms)
    await first.start()
    await second.start()
    terms[0].leads = ("c", 1)
    await first.transaction({}, {"k": b"1"})
    assert await value_of(first, "k") == b"1"
    terms[0].leads, terms[1].leads = None, ("c", 2)
    await second.transaction({}, {"k": b"2"})
    terms[0].leads, terms[1].leads = ("c", 3), None  # nothing was asked of it in between
    await first.read_barrier()
    assert await value_of(first, "k") == b"2"
    await first.stop()
    await second.stop()


async def test_a_standalone_server_cannot_take_a_table_from_a_cluster(settings: PostgresSettings) -> None:
    term = Term()
    clustered, alone = Database("postgresql", PostgresTable(settings, term)), database(settings)
    await clustered.start()
    await alone.start()
    term.leads = ("c", 1)
    await clustered.transaction({}, {"k": b"1"})
    with pytest.raises(Unavailable, match="belongs to servers with ha_storage"):
        await alone.read_barrier()
    with pytest.raises(Unavailable, match="belongs to servers with ha_storage"):
        await alone.transaction({}, {"k": b"2"})
    await clustered.transaction({}, {"k": b"3"})
    await clustered.stop()
    await alone.stop()


async def test_of_clusters_that_are_formed_at_once_one_gets_the_table(settings: PostgresSettings) -> None:
    tables = [PostgresTable(settings, Term()) for _ in range(6)]
    for table in tables:
        await table.open()
    won = await asyncio.gather(*(table.reserve(f"c{n}") for n, table in enumerate(tables)))
    assert sum(won) == 1
    await tables[0].give_back(f"c{won.index(True)}")
    assert await tables[3].reserve("c9")
    for table in tables:
        await table.close()


async def test_a_cluster_that_has_claimed_the_table_gives_it_back(settings: PostgresSettings) -> None:
    term = Term()
    table = PostgresTable(settings, term)
    await table.open()
    assert await table.reserve("c")
    term.leads = ("c", 1)
    await table.confirm()
    assert not await table.reserve("d")
    await table.give_back("c")
    assert await table.reserve("d")
    await table.close()


class Overtaken:
    """A leader that loses its connection during a write and is replaced before it checks the outcome."""

    def __init__(self, settings: PostgresSettings) -> None:
        self.term, self.other_term = Term(), Term()
        self.table: Any = PostgresTable(settings, self.term)
        self.storage = Database("postgresql", self.table)
        self.other = Database("postgresql", PostgresTable(settings, self.other_term))

    async def start(self) -> None:
        await self.storage.start()
        await self.other.start()
        self.term.leads = ("c", 1)
        await self.storage.transaction({}, {"k": b"0"})

    async def stop(self) -> None:
        await self.storage.stop()
        await self.other.stop()

    def cut(self, monkeypatch: pytest.MonkeyPatch, *, applied: bool, again: bool) -> None:
        """Drop the connection during the next write.

        `applied`: the write takes effect first.
        `again`: this server becomes the leader again, in a third term.
        """
        write = self.table._write

        async def cut(puts: Any, deletes: Any) -> None:
            monkeypatch.setattr(self.table, "_write", write)
            if applied:
                await write(puts, deletes)
            self.term.leads, self.other_term.leads = None, ("c", 2)
            item = await self.other.get("k")
            assert item is not None
            await self.other.transaction({"k": item.version}, {"k": b"of the other"})
            if again:
                self.other_term.leads, self.term.leads = None, ("c", 3)
                await self.storage.read_barrier()
            raise psycopg.OperationalError("server closed the connection unexpectedly")

        monkeypatch.setattr(self.table, "_write", cut)


@pytest.mark.parametrize("again", [True, False])
@pytest.mark.parametrize("applied", [True, False])
async def test_a_write_ends_with_the_term_that_it_was_decided_in(
    settings: PostgresSettings, monkeypatch: pytest.MonkeyPatch, applied: bool, again: bool
) -> None:
    case = Overtaken(settings)
    await case.start()
    item = await case.storage.get("k")
    assert item is not None
    case.cut(monkeypatch, applied=applied, again=again)
    with pytest.raises(OutcomeUnknown):
        await case.storage.transaction({"k": item.version}, {"k": b"mine"})
    assert await value_of(case.storage, "k") == b"of the other"
    assert await value_of(case.other, "k") == b"of the other"
    await case.stop()


async def test_a_result_that_arrives_after_the_term_is_not_cached(
    settings: PostgresSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    case = Overtaken(settings)
    await case.start()
    write = case.table._write

    async def late(puts: Any, deletes: Any) -> None:
        monkeypatch.setattr(case.table, "_write", write)
        await write(puts, deletes)
        case.term.leads, case.other_term.leads = None, ("c", 2)
        await case.other.transaction({}, {"k": b"of the other"})
        case.other_term.leads, case.term.leads = None, ("c", 3)
        await case.storage.read_barrier()

    monkeypatch.setattr(case.table, "_write", late)
    await case.storage.transaction({}, {"k": b"mine"})
    await case.storage.read_barrier()
    assert await value_of(case.storage, "k") == b"of the other"
    await case.stop()


async def test_a_lock_with_a_hung_connection_is_checked_on_another_connection(postgres: Postgres) -> None:
    """Otherwise the server would consider itself the leader for as long as its database session hangs."""
    settings = PostgresSettings(postgres.url(), table="t_silent", ha_table="t_silent_locks")
    table = PostgresTable(settings, lambda: None, certain=False)
    await table.open()
    election = Election(settings, "http://one")
    await election.start()
    try:
        election.set_eligible(True)
        await eventually(election.is_leader)
        assert election._connection is not None
        session = election._connection.info.backend_pid
        os.kill(session, signal.SIGSTOP)
        try:
            await eventually(
                lambda: election._connection is not None and election._connection.info.backend_pid != session, 60
            )
            await eventually(election.is_leader, 60)
        finally:
            os.kill(session, signal.SIGCONT)
    finally:
        await election.stop()
        await table.close()


async def test_a_lock_from_before_the_databases_clock_was_set_back(postgres: Postgres) -> None:
    """If the lock's holder is dead, a new leader must not have to wait for the clock to catch up."""
    settings = PostgresSettings(postgres.url(), table="t_back", ha_table="t_back_locks")
    table = PostgresTable(settings, lambda: None, certain=False)
    await table.open()
    one, two = Election(settings, "http://one"), Election(settings, "http://two")
    try:
        await one.start()
        one.set_eligible(True)
        await eventually(one.is_leader)
        await one.stop()
        async with await psycopg.AsyncConnection.connect(postgres.url(), autocommit=True) as connection:
            await connection.execute(
                "INSERT INTO t_back_locks (ha_key, ha_identity, ha_value, valid_until) "
                "VALUES ('t_back', 'dead', 'http://one', now() + interval '1 hour') "
                "ON CONFLICT (ha_key) DO UPDATE SET ha_identity = 'dead', valid_until = now() + interval '1 hour'"
            )
        await two.start()
        two.set_eligible(True)
        await eventually(two.is_leader, 30)
    finally:
        await two.stop()
        await table.close()
