# SPDX-License-Identifier: Apache-2.0
"""Fixtures that give each test its own tables on a real PostgreSQL server."""

from __future__ import annotations

import uuid
from collections.abc import AsyncIterator, Iterator
from typing import Any

import psycopg
import pytest

from holdfast.storage.database import Database
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.table import PostgresTable
from tests.ports import free_ports
from tests.postgres import Postgres, programs


@pytest.fixture
def settings(postgres: Postgres) -> PostgresSettings:
    return PostgresSettings(postgres.url(), table=f"t{uuid.uuid4().hex[:12]}")


def database(settings: PostgresSettings) -> Database:
    return Database("postgresql", PostgresTable(settings))


@pytest.fixture
async def storage(settings: PostgresSettings) -> AsyncIterator[Database]:
    found = database(settings)
    await found.start()
    yield found
    await found.stop()


@pytest.fixture
def own() -> Iterator[Postgres]:
    """Yield a database server that the test may stop."""
    if programs() is None:
        pytest.skip(Postgres.missing)
    found = Postgres(port=free_ports(1)[0])
    yield found
    found.close()


def run(postgres: Postgres, *statements: str) -> list[Any]:
    """Run SQL statements as an administrator and return the rows of the last one."""
    with psycopg.connect(postgres.url(), autocommit=True) as connection:
        for statement in statements:
            cursor = connection.execute(statement.encode())
        return cursor.fetchall() if cursor.description else []


@pytest.fixture(scope="session")
def postgres() -> Iterator[Postgres]:
    """Yield a database server shared by all tests. Each test uses its own tables."""
    if programs() is None:
        pytest.skip(Postgres.missing)
    found = Postgres(port=free_ports(1)[0])
    yield found
    found.close()
