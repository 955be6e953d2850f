# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a connection_url converts to environment variables with the same meaning for libpq."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import libpq

psycopg_conninfo = pytest.importorskip("psycopg.conninfo")

FINE = [
    "postgres://user:pass@db.example:5432/name?sslmode=verify-full&sslrootcert=/etc/ca.pem",
    "postgresql://db.example",
    "postgres://u:p%40%2F%3A%25+%C3%A4@db/na%20me",
    "postgres:///name?host=/run/postgresql&user=u",
    "postgres://%2Frun%2Fpostgresql/name",
    "postgres://u@[fd00::1]:5433/name",
    "postgres://u:p@one:1,two:2/name?target_session_attrs=read-write&options=-c%20geqo%3Doff",
    "postgres://one,two/name?password=a+b",
    "postgres://u:@db/name?application_name=x&connect_timeout=3",
    "host=db port=5432 user=u password='it\\'s a \\\\ secret' dbname=name",
    "  host = 'a b'  password=x\\ y user=''",
    "service=mine sslmode=require ssl_min_protocol_version=TLSv1.3",
]


@pytest.mark.parametrize("url", FINE)
def test_urls_are_parsed_as_libpq_does(url: str) -> None:
    names = {
        option.keyword.decode(): (option.envvar or b"").decode()
        for option in psycopg_conninfo.pq.Conninfo.get_defaults()
    }
    expected = {names[name]: str(value) for name, value in psycopg_conninfo.conninfo_to_dict(url).items()}
    assert {name: value for name, value in libpq.environment_of(url).items() if value} == {
        k: v for k, v in expected.items() if v
    }


def test_variable_names_match_libpq() -> None:
    known = {
        option.keyword.decode(): (option.envvar or b"").decode()
        for option in psycopg_conninfo.pq.Conninfo.get_defaults()
    }
    for name in (*libpq._KNOWN, *libpq._NAMES):
        assert known.get(name, libpq.variable(name)) == libpq.variable(name)


def test_options_without_a_variable_are_dropped_or_refused() -> None:
    assert libpq.environment_of("host=a keepalives_idle=5 tcp_user_timeout=1") == {"PGHOST": "a"}
    with pytest.raises(RaftError, match="the parameter sslpassword is not known"):
        libpq.environment_of("host=a sslpassword=planted")


@pytest.mark.parametrize(
    "url",
    [
        "planted",
        "postgres://u:plan@ted@db/name",
        "postgres://u:planted/x@db/name",
        "postgres://u:planted@db:port/name",
        "postgres://u:planted@db/name?sslmode",
        "postgres://u:planted@db/name#x",
        "host=a password='planted",
        "host=a planted",
        "postgres://u:planted@db/name\n",
    ],
)
def test_an_invalid_url_is_not_echoed(url: str) -> None:
    with pytest.raises(RaftError) as failed:
        libpq.environment_of(url)
    assert "planted" not in str(failed.value)
    assert "ted" not in str(failed.value).replace("postgres://user:password", "")


def test_a_connection_over_the_network_is_encrypted() -> None:
    assert libpq.with_tls({"PGHOST": "db"})["PGSSLMODE"] == "require"
    assert libpq.with_tls({"PGHOST": "db", "PGSSLMODE": "disable"})["PGSSLMODE"] == "disable"
    assert "PGSSLMODE" not in libpq.with_tls({"PGHOST": "/run/postgresql"})
