# SPDX-License-Identifier: Apache-2.0
"""Tests of handling existing tables and creating missing ones."""

from __future__ import annotations

import asyncio
import random
import string
import uuid

import pytest

from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.statements import LONGEST_KEY, Statements, row_of
from holdfast.storage.types import EntryTooLarge, StorageError
from tests.postgres import Postgres
from tests.stores import keys_of

from .conftest import database, run


async def test_a_table_that_another_program_has_filled_is_refused_untouched(
    settings: PostgresSettings, postgres: Postgres
) -> None:
    name = settings.table
    run(
        postgres,
        f'CREATE TABLE {name} (parent_path TEXT COLLATE "C" NOT NULL, path TEXT COLLATE "C", key TEXT COLLATE "C", '
        f"value BYTEA, CONSTRAINT {name}_pkey PRIMARY KEY (path, key))",
        f"INSERT INTO {name} VALUES ('/', '/core/', 'seal-config', 'x')",
    )
    with pytest.raises(StorageError, match=f"the table {name} is not empty and was not written by holdfast"):
        await database(settings).start()
    assert run(postgres, f"SELECT to_regclass('{name}_fence')") == [(None,)]
    assert run(postgres, f"SELECT count(*) FROM pg_indexes WHERE tablename = '{name}'") == [(1,)]


async def test_an_empty_table_of_openbao_is_taken(settings: PostgresSettings, postgres: Postgres) -> None:
    name = settings.table
    run(
        postgres,
        f'CREATE TABLE {name} (parent_path TEXT COLLATE "C" NOT NULL, path TEXT COLLATE "C", key TEXT COLLATE "C", '
        f"value BYTEA, CONSTRAINT {name}_pkey PRIMARY KEY (path, key))",
    )
    storage = database(settings)
    await storage.start()
    await storage.transaction({}, {"a/b/c": b"1", "a/b": b"2", "a": b"3"})
    await storage.stop()
    assert run(postgres, f"SELECT parent_path, path, key FROM {name} ORDER BY path") == [
        ("", "/", "a"),
        ("/", "/a/", "b"),
        ("/a/", "/a/b/", "c"),
    ]


@pytest.mark.parametrize("table", ['we"ird name', "Some.Schema", "plain"])
async def test_names_are_quoted(own_schema: str, postgres: Postgres, table: str) -> None:
    storage = database(PostgresSettings(postgres.url(), table=f"{own_schema}.{table.replace('.', '_')}"))
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    assert await keys_of(storage) == ["k"]
    await storage.stop()


@pytest.fixture
def own_schema(postgres: Postgres) -> str:
    name = f"s{uuid.uuid4().hex[:12]}"
    run(postgres, f"CREATE SCHEMA {name}")
    return name


@pytest.mark.parametrize("table", ["", ".", ".x", "x.", "x" * 58, "a%b", "a\0b", "ä" * 29])
def test_invalid_table_names_are_refused(table: str) -> None:
    with pytest.raises(ValueError, match=r"table|name"):
        Statements(table)


async def test_the_error_for_missing_tables_says_how_to_create_them(
    settings: PostgresSettings, postgres: Postgres
) -> None:
    skipping = PostgresSettings(settings.connection_url, settings.table, skip_create_table=True)
    with pytest.raises(StorageError, match=f"the table {settings.table} does not exist.*create it with: ") as error:
        await database(skipping).start()
    run(postgres, str(error.value).split("create it with: ")[1])
    storage = database(skipping)
    await storage.start()
    await storage.transaction({}, {"k": b"1"})
    await storage.stop()


async def test_many_servers_that_start_at_once_make_the_tables_once(settings: PostgresSettings) -> None:
    found = [database(settings) for _ in range(8)]
    await asyncio.gather(*(one.start() for one in found))
    for one in found:
        await one.stop()


# -- settings and secrets


@pytest.mark.parametrize(
    ("key", "row"),
    [
        ("a", ("", "/", "a")),
        ("a/b", ("/", "/a/", "b")),
        ("a/b/c", ("/a/", "/a/b/", "c")),
        ("a/", ("/", "/a/", "")),
        ("a//b", ("/a/", "/a//", "b")),
        ("/a", ("/", "//", "a")),
    ],
)
def test_rows_are_those_of_openbao(key: str, row: tuple[str, str, str]) -> None:
    assert row_of(key) == row
    assert row[1] + row[2] == "/" + key


@pytest.mark.parametrize("folders", [0, 1, 40])
async def test_the_longest_key_fits_into_the_indexes_and_a_longer_one_is_refused(
    settings: PostgresSettings, folders: int
) -> None:
    storage = database(settings)
    await storage.start()
    text = "".join(random.Random(folders).choices(string.ascii_letters + string.digits, k=LONGEST_KEY))
    for number in range(folders):  # at the end and in the middle
        text = text[: -2 - 60 * number] + "/" + text[-1 - 60 * number :]
    await storage.transaction({}, {text: b"1"})
    assert await keys_of(storage) == [text]
    with pytest.raises(EntryTooLarge, match=f"max key size is {LONGEST_KEY}"):
        await storage.transaction({}, {text + "x": b"1"})
    await storage.transaction({}, {}, [text + "x", text])
    await storage.stop()
