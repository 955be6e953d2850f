# SPDX-License-Identifier: Apache-2.0
"""The configuration of the `storage "postgresql"` block, which takes the same keys as in OpenBao."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from holdfast.hcl import environment
from holdfast.hcl import values as v
from holdfast.hcl.block import Block
from holdfast.hcl.errors import ConfigError
from holdfast.hcl.read import Reader, scalars, unknown
from holdfast.storage.member import BackendContext, RetryJoin
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.statements import named, names_collide
from holdfast.storage.types import Backend, StorageError

if TYPE_CHECKING:
    from holdfast.storage.postgresql.table import PostgresTable
    from holdfast.storage.raft.backend import RaftStorage
    from holdfast.storage.shared import FencedTable

_KEYS: dict[str, Reader] = {
    "connection_url": v.string,
    "table": v.string,
    "max_parallel": v.natural,
    "max_idle_connections": v.natural,
    "max_connect_retries": v.natural,
    "skip_create_table": v.boolean,
}
_HA = {"ha_enabled": v.boolean, "ha_table": v.string}
_ENVIRONMENT = {"PG_CONNECTION_URL": "connection_url"}
EXTRA = (
    'storage "postgresql" needs the packages of the extra postgresql: add it to holdfast_extras, or install it from a '
    "clone: "
    "pip install './node[postgresql]'"
)


@dataclass(frozen=True, slots=True)
class PostgresConfig:
    """The settings of `storage "postgresql"`, for one server or for several that elect a leader in `ha_table`."""

    settings: PostgresSettings
    storage_type: ClassVar[str] = "postgresql"
    directories: ClassVar[tuple[Path, ...]] = ()
    retry_join: ClassVar[tuple[RetryJoin, ...]] = ()
    retry_join_as_non_voter: ClassVar[bool] = False

    @property
    def clustered(self) -> bool:
        """Return whether other servers connect to this one, so that it needs addresses that they can reach."""
        return bool(self.settings.ha_table)

    def describe(self) -> str:
        """Return the description of the storage that the server prints at startup. See `StorageConfig.describe`."""
        locks = f", ha_table: {self.settings.ha_table}" if self.settings.ha_table else ""
        return f"postgresql (table: {self.settings.table}{locks})"

    def table(
        self, leads: Callable[[], tuple[str, int] | None] | None = None, *, certain: bool = True
    ) -> PostgresTable:
        """Return the table of values. Raises StorageError for an invalid connection_url or a missing driver."""
        try:
            from holdfast.storage.postgresql.table import PostgresTable
        except ImportError:
            raise StorageError(EXTRA) from None
        return PostgresTable(self.settings, leads, certain=certain)

    def beside_raft(self, _: Path) -> PostgresConfig:
        """Return these settings without the lock table, because Raft elects the leader."""
        return PostgresConfig(replace(self.settings, ha_table=""))

    def shared(self, raft: RaftStorage) -> FencedTable:
        """Return the PostgreSQL table that holds all servers' data when Raft only elects the leader (`ha_storage`).

        Only the leader of `raft` may write to it.
        """
        from holdfast.storage.shared import leadership_getter

        return self.table(leadership_getter(raft))

    def open(self, surroundings: BackendContext) -> Backend:
        """Return the backend, with leader election if `ha_table` is set. Raises like `table`."""
        from holdfast.storage.database import Database
        from holdfast.storage.shared import Shared

        if not self.settings.ha_table:
            return Database("postgresql", self.table())
        try:
            from holdfast.storage.postgresql.election import Election
        except ImportError:
            raise StorageError(EXTRA) from None
        election = Election(self.settings, surroundings.api_addr)
        return Shared("postgresql", self.table(election.leads, certain=False), election)


def parse(block: Block, environ: Mapping[str, str], warnings: list[str]) -> PostgresConfig:
    """Parse and validate a `storage "postgresql"` block. Raises ConfigError."""
    found = scalars(block, _KEYS, environment.overrides(environ, _ENVIRONMENT))
    unknown(block, {*_KEYS, *_HA}, 'storage "postgresql"', warnings)
    ha = {"ha_table": "openbao_ha_locks"} | scalars(block, _HA)
    settings = PostgresSettings(**found, ha_table=ha["ha_table"] if ha.get("ha_enabled") else "")
    for key, table in (("table", settings.table), ("ha_table", ha["ha_table"])):
        try:
            named(table)
        except ValueError as error:
            raise ConfigError(f"{block.where(key)}: {key}: {error}") from None
    if settings.ha_table and names_collide(settings.table, settings.ha_table):
        raise ConfigError(
            f"{block.where('ha_table')}: ha_table: {settings.ha_table} is reserved for the table {settings.table} "
            "that holds the data; name another one for the locks"
        )
    if settings.max_parallel < 1:
        raise ConfigError(f"{block.where('max_parallel')}: max_parallel: at least one connection is needed")
    if not settings.connection_url and not any(environ.get(name) for name in ("PGHOST", "PGSERVICE", "PGHOSTADDR")):
        raise ConfigError(
            f'{block.where()}: storage "postgresql" needs a connection_url; the environment variable '
            "BAO_PG_CONNECTION_URL keeps its password out of this file"
        )
    return PostgresConfig(settings)
