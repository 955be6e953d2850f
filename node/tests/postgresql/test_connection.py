# SPDX-License-Identifier: Apache-2.0
"""Tests of connecting to the database: passwords, TLS and the driver."""

from __future__ import annotations

import logging
import sys
from dataclasses import replace
from typing import Any

import psycopg
import pytest

from holdfast.storage.member import BackendContext
from holdfast.storage.postgresql.conninfo import conninfo
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.table import PostgresTable
from holdfast.storage.registry.postgresql import PostgresConfig
from holdfast.storage.types import StorageError
from tests.postgres import PASSWORD, Postgres
from tests.stores import keys_of

from .conftest import database, run

SURROUNDINGS = BackendContext((("127.0.0.1", 0),), "", "", "0")


async def test_the_password_is_in_no_error_no_log_and_no_repr(
    postgres: Postgres, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    wrong = [
        postgres.url("none"),
        postgres.url().replace("holdfast:", "nobody:"),
        postgres.url(sslrootcert="/nowhere"),
        postgres.url().replace(f":{postgres.port}", ":1"),
        postgres.url().replace("postgres://", "postgres//"),
        postgres.url(nonsense="1"),
        postgres.url().replace(PASSWORD, f"x@{PASSWORD}"),
        postgres.url().replace(PASSWORD, f"x/{PASSWORD}"),
        postgres.url().replace(PASSWORD, f"{PASSWORD}/x"),
    ]
    said = [repr(PostgresSettings(wrong[0])), repr(PostgresConfig(PostgresSettings(wrong[0])))]
    for url in wrong:
        with pytest.raises(StorageError) as failed:
            await database(PostgresSettings(url, max_connect_retries=1)).start()
        said.append(str(failed.value))
    assert PASSWORD not in "\n".join((*said, caplog.text, *(str(vars(record)) for record in caplog.records)))
    assert said[2] == "cannot open the database: does not exist"
    assert "password authentication failed" in said[3]
    assert "connection_url of the database cannot be read" in said[-1]


@pytest.mark.parametrize(
    ("url", "variables", "expected"),
    [
        ("postgres://u:p@db.test/x", {}, {"sslmode": "require", "ssl_min_protocol_version": "TLSv1.3"}),
        ("postgres://u:p@db.test/x?sslmode=disable", {}, {"sslmode": "disable", "ssl_min_protocol_version": None}),
        ("postgres://u:p@db.test/x?sslmode=verify-full", {}, {"sslmode": "verify-full"}),
        ("postgres:///x?host=/run/pg", {}, {"sslmode": None, "ssl_min_protocol_version": None}),
        ("postgres://db.test/x", {"PGSSLMODE": "prefer"}, {"sslmode": None}),
        ("host=db.test dbname=x", {}, {"sslmode": "require", "dbname": "x"}),
        ("dbname=x", {"PGHOSTADDR": "10.0.0.1"}, {"sslmode": "require"}),
        ("host=/run/pg,10.0.0.1", {}, {"sslmode": "require"}),
        ("host=/run/pg,@abstract", {}, {"sslmode": None}),
        ("service=x sslmode=prefer", {}, {"sslmode": "prefer"}),
        (
            "postgres://db.test/x?ssl_min_protocol_version=TLSv1.2&connect_timeout=2",
            {},
            {"ssl_min_protocol_version": "TLSv1.2", "connect_timeout": "2"},
        ),
    ],
)
def test_tls_is_on_unless_it_is_switched_off(
    url: str, variables: dict[str, str], expected: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PGSSLMODE", raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    found = psycopg.conninfo.conninfo_to_dict(conninfo(url))
    assert {name: found.get(name) for name in expected} == expected


@pytest.mark.parametrize(("url", "variables"), [("service=x", {}), ("", {"PGSERVICE": "x"})])
def test_a_service_has_to_come_with_an_sslmode(
    url: str, variables: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PGSSLMODE", raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with pytest.raises(StorageError, match="name an sslmode"):
        conninfo(url)


def test_a_missing_driver_names_the_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "holdfast.storage.postgresql.table", None)
    with pytest.raises(StorageError, match=r"add it to holdfast_extras, or .*/node\[postgresql\]"):
        PostgresConfig(PostgresSettings("postgres://x")).open(SURROUNDINGS)


@pytest.mark.parametrize("encoding", ["SQL_ASCII", "LATIN1"])
async def test_a_database_with_another_encoding_is_refused_untouched(postgres: Postgres, encoding: str) -> None:
    name = f"in_{encoding.lower()}"
    run(postgres, f"CREATE DATABASE {name} TEMPLATE template0 ENCODING '{encoding}' LC_COLLATE 'C' LC_CTYPE 'C'")
    with pytest.raises(StorageError, match=f"has the encoding {encoding}, and holdfast needs UTF8; .*CREATE DATABASE"):
        await database(PostgresSettings(postgres.url(name))).start()
    async with await psycopg.AsyncConnection.connect(postgres.url(name)) as connection:
        found = await connection.execute("SELECT count(*) FROM pg_tables WHERE schemaname = 'public'")
        assert await found.fetchone() == (0,)


@pytest.mark.parametrize("where", ["environment", "URL", "role"])
async def test_strings_are_sent_as_utf8_regardless_of_configuration(
    postgres: Postgres, settings: PostgresSettings, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    if where == "environment":
        monkeypatch.setenv("PGCLIENTENCODING", "LATIN1")
    elif where == "URL":
        settings = replace(settings, connection_url=postgres.url(client_encoding="LATIN1"))
    else:
        run(postgres, "ALTER ROLE holdfast SET client_encoding = 'LATIN1'")
    storage = database(settings)
    try:
        await storage.start()
        await storage.transaction({}, {"€/é": b"1"})
        assert await keys_of(storage) == ["€/é"]
        assert await storage.list("") == ["€/"]
    finally:
        await storage.stop()
        monkeypatch.delenv("PGCLIENTENCODING", raising=False)
        run(postgres, "ALTER ROLE holdfast RESET client_encoding")


class Pooled:
    """A fake pooler that gives every client the most recently used session, like PgBouncer in transaction mode."""

    def __init__(self, session: psycopg.AsyncConnection[Any]) -> None:
        self._session = session

    def __getattr__(self, name: str) -> Any:
        return getattr(self._session, name)

    async def __aenter__(self) -> Pooled:
        return self

    async def __aexit__(self, *_: object) -> None:
        return None


async def test_a_pooler_that_changes_sessions_is_refused(
    settings: PostgresSettings, postgres: Postgres, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with await psycopg.AsyncConnection.connect(postgres.url(), autocommit=True) as session:

        async def connect(*_: Any, **__: Any) -> Pooled:
            return Pooled(session)

        monkeypatch.setattr(psycopg.AsyncConnection, "connect", connect)
        with pytest.raises(StorageError, match="a pool with pool_mode = session"):
            await PostgresTable(settings).open()
