# SPDX-License-Identifier: Apache-2.0
"""The connection settings and table names of the `postgresql` backend."""

from __future__ import annotations

from dataclasses import dataclass, field

NAME = 63  # maximum length of a PostgreSQL identifier in bytes
LONGEST_SUFFIX = "_fence"  # the longest suffix that is appended to the table's name


@dataclass(frozen=True, slots=True)
class PostgresSettings:
    """The settings of the `postgresql` backend.

    - `connection_url`: if empty, libpq uses the PG* environment variables.
    - `table`: the table of values, which may be "schema.table".
    - `ha_table`: the lock table for leader election, or "" for a single server.
    """

    connection_url: str = field(default="", repr=False)
    table: str = "openbao_kv_store"
    max_parallel: int = 16
    max_idle_connections: int = 2
    max_connect_retries: int = 1
    skip_create_table: bool = False
    ha_table: str = ""
