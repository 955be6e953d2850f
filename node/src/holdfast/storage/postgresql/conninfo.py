# SPDX-License-Identifier: Apache-2.0
"""The libpq connection string: the user's connection_url combined with holdfast's defaults."""

from __future__ import annotations

import os
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from holdfast.storage.types import StorageError

CONNECT_TIMEOUT_S = 5  # connection timeout in seconds
_UNREADABLE = (
    "the connection_url of the database cannot be read; it has the form postgres://user:password@host:5432/name, "
    "with %40 for an @ in the password, %2F for a slash and %3A for a colon"
)


def conninfo(url: str) -> str:
    """Return the connection string for libpq. Raises StorageError, whose message never quotes `url`."""
    try:
        given = conninfo_to_dict(url)
    except psycopg.ProgrammingError:
        raise StorageError(_UNREADABLE) from None

    def said(*names: str) -> list[str]:
        """Return the first of these PostgreSQL options that the URL or a PG* variable sets, split at commas."""
        for name in names:
            value = str(given.get(name) or os.environ.get("PG" + name.upper()) or "")
            if value:
                return value.split(",")
        return []

    hosts = said("host") + said("hostaddr")
    if any("@" in host.lstrip("@") for host in hosts) or not all(port.isdigit() for port in said("port")):
        raise StorageError(_UNREADABLE)
    mode = str(given.get("sslmode") or os.environ.get("PGSSLMODE") or "")
    if not mode and said("service"):
        raise StorageError(
            "a PostgreSQL connection that uses service= or PGSERVICE must name an sslmode, "
            "in the connection_url or in PGSSLMODE"
        )
    options: dict[str, Any] = {
        "connect_timeout": CONNECT_TIMEOUT_S,
        "application_name": "holdfast",
        "keepalives_idle": 5,
        "keepalives_interval": 2,
        "keepalives_count": 3,
        "tcp_user_timeout": 10_000,
    }
    if not mode and any(not host.startswith(("/", "@")) for host in hosts):
        mode = options["sslmode"] = "require"
    if mode and mode not in ("disable", "allow", "prefer"):
        options["ssl_min_protocol_version"] = "TLSv1.3"
    return make_conninfo("", **{**options, **given, "client_encoding": "UTF8"})
