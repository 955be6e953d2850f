# SPDX-License-Identifier: Apache-2.0
"""Tests with a database that has lost acknowledged writes, for example after a failover to a lagging replica."""

from __future__ import annotations

import contextlib
from typing import Any

import psycopg
import pytest

from holdfast.storage.database import Database
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.table import PostgresTable
from holdfast.storage.types import ABSENT, OutcomeUnknown, Unavailable
from tests.postgres import Postgres
from tests.stores import value_of, values_of

from .conftest import run


class Copy:
    """A copy of the tables as a lagging replica would have them."""

    def __init__(self, postgres: Postgres, table: str) -> None:
        self._postgres, self._tables = postgres, (table, f"{table}_fence")
        run(postgres, *(f"CREATE TABLE {name}_copy AS SELECT * FROM {name}" for name in self._tables))

    def takes_over(self) -> None:
        """Replace the tables with the copy in one transaction, which is how clients see a failover."""
        steps = [f"TRUNCATE {name}; INSERT INTO {name} SELECT * FROM {name}_copy" for name in self._tables]
        run(self._postgres, "; ".join(["BEGIN", *steps, "COMMIT"]))


MODES: dict[str, Any] = {
    "alone": {},
    "ha_storage": {"leads": lambda: ("c", 3)},
    "ha_enabled": {"leads": lambda: ("ha_enabled", 3), "certain": False},
}


@pytest.fixture(params=MODES)
def mode(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def storage(settings: PostgresSettings, mode: str) -> Database:
    return Database("postgresql", PostgresTable(settings, **MODES[mode]))


@pytest.mark.parametrize("first", ["read", "write"])
async def test_writes_lost_by_a_lagging_replica_are_detected_and_the_cache_is_not_used(
    storage: Database, settings: PostgresSettings, postgres: Postgres, mode: str, first: str, caplog: Any
) -> None:
    told: list[int] = []
    storage.on_replaced(lambda: told.append(1))
    await storage.start()
    await storage.transaction({}, {"k": b"old", "kept": b"1"})
    copy = Copy(postgres, settings.table)
    await storage.transaction({}, {"k": b"new"})
    assert told == []
    copy.takes_over()
    if first == "read" and mode != "ha_storage":  # where the leader is certain of its lead, its next write finds out
        with pytest.raises(Unavailable, match="has gone back to an earlier state"):
            await storage.read_barrier()
    else:
        with pytest.raises(Unavailable, match="has gone back to an earlier state"):
            await storage.transaction({}, {"l": b"1"})
    assert told == [1]
    assert "the database holds less than it has acknowledged" in caplog.text
    await storage.read_barrier()
    assert await values_of(storage) == {"k": b"old", "kept": b"1"}
    await storage.transaction({"l": ABSENT}, {"l": b"2"})
    await storage.read_barrier()
    assert await value_of(storage, "l") == b"2"
    assert told == [1]
    await storage.stop()


async def test_a_claim_that_is_lost_is_made_again(
    storage: Database, settings: PostgresSettings, postgres: Postgres
) -> None:
    before = Database("postgresql", PostgresTable(settings))
    await before.start()
    await before.transaction({}, {"k": b"old"})
    run(postgres, f"UPDATE {settings.table}_fence SET term = 1, cluster_id = ''")
    await before.stop()
    copy = Copy(postgres, settings.table)
    await storage.start()
    await storage.transaction({}, {"k": b"new"})
    copy.takes_over()
    with pytest.raises(Unavailable, match="has gone back to an earlier state"):
        await storage.transaction({}, {"l": b"1"})
    await storage.read_barrier()
    assert await values_of(storage) == {"k": b"old"}
    await storage.transaction({}, {"l": b"2"})
    await storage.stop()


@pytest.mark.parametrize("lags", [True, False])
async def test_a_failover_in_the_middle_of_a_write(
    storage: Database, settings: PostgresSettings, postgres: Postgres, monkeypatch: pytest.MonkeyPatch, lags: bool
) -> None:
    await storage.start()
    await storage.transaction({}, {"k": b"old"})
    copy = Copy(postgres, settings.table)
    if lags:
        await storage.transaction({}, {"k": b"new"})
    table: Any = storage._table
    write = table._write

    async def cut(puts: Any, deletes: Any) -> None:
        monkeypatch.setattr(table, "_write", write)
        await write(puts, deletes)
        copy.takes_over()
        raise psycopg.OperationalError("server closed the connection unexpectedly")

    monkeypatch.setattr(table, "_write", cut)
    if lags:
        with pytest.raises(OutcomeUnknown):
            await storage.transaction({}, {"l": b"1"})
        await storage.read_barrier()
        assert await values_of(storage) == {"k": b"old"}
    else:
        with contextlib.suppress(OutcomeUnknown):
            await storage.transaction({}, {"l": b"1"})
    await storage.read_barrier()
    await storage.transaction({}, {"m": b"2"})
    await storage.stop()


async def test_a_write_after_one_whose_outcome_stayed_unknown(
    storage: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The fence holds a name that the server never saw confirmed."""
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    table: Any = storage._table
    rows = table._rows

    async def silent(statement: str, values: Any = ()) -> Any:
        found = await rows(statement, values)
        if statement == table._sql.write:
            raise psycopg.OperationalError("server closed the connection unexpectedly")
        return found

    with monkeypatch.context() as patched:
        patched.setattr("holdfast.storage.postgresql.table._OUTCOME_TIMEOUT_S", 0)
        patched.setattr(table, "_rows", silent)
        with pytest.raises(OutcomeUnknown):
            await storage.transaction({}, {"k": b"2"})
    await storage.read_barrier()
    assert await value_of(storage, "k") == b"2"
    await storage.transaction({}, {"k": b"3"})
    assert await value_of(storage, "k") == b"3"
    await storage.stop()
