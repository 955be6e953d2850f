# SPDX-License-Identifier: Apache-2.0
"""The PostgreSQL table of values, with its connection pool and write fence.

`<table>_fence` has one row, with a term and the name of the process that holds it. A process claims the fence with the
next term before it serves, and every write checks term and holder. A replaced process can therefore write nothing,
however late its statement arrives.

The holder's name ends in a counter that every write increments. This reveals a database that has lost acknowledged
writes, for example after failing over to a lagging replica.

With several servers, only the leader claims the fence. It uses Raft's term with `ha_storage`, and otherwise the term of
the lock (election.py).
"""

from __future__ import annotations

import asyncio
import logging
import math
import socket
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any, TypeVar

import psycopg
import psycopg_pool

from holdfast.storage.database import STORAGE_REVERTED
from holdfast.storage.postgresql.conninfo import CONNECT_TIMEOUT_S, conninfo
from holdfast.storage.postgresql.failures import failure, lost, reason
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.statements import COUNTER_DIGITS, LONGEST_KEY, Statements, row_of
from holdfast.storage.ranges import end_of
from holdfast.storage.types import NotLeader, OutcomeUnknown, StorageError, TakenOver, Unavailable

T = TypeVar("T")
Rows = list[tuple[Any, ...]]

log = logging.getLogger("holdfast.storage.postgresql")

_OUTAGE_CONNECT_TIMEOUT_S = 0.5  # how long a request waits for a connection while the database is known to be down
_RECONNECT_INTERVAL_S = 1.0  # between reconnection attempts
_STATEMENT_TIMEOUT_S = 20  # statement_timeout
_LOCK_TIMEOUT_S = 5  # lock_timeout
_OUTCOME_TIMEOUT_S = 8.0  # how long to try to determine the outcome of a write whose connection was lost
_WRITE_RETRY_DELAY_S = 0.1
_LOG_REPEAT_INTERVAL_S = 10.0  # before the same error is logged again
_OPEN_RETRY_DELAY_S = 1.5  # between connection attempts at startup
_CLUSTERS = (
    "this database belongs to servers with ha_storage or ha_enabled, so a server without it is not unsealed: "
    "use the same setting as the other servers (docs/reference/storage.md says how to leave a cluster for good)"
)
_FOREIGN = (
    "the table {} is not empty and was not written by holdfast (OpenBao or Vault may have initialised it); "
    "nothing was changed: give holdfast a table of its own"
)
_OLDER = (
    "the database holds less than it has acknowledged: a replica that lagged behind may have taken over, or an older "
    "copy was restored. What was written since is lost, and the server reloads its state"
)
_POOLER = (
    "the connection_url leads to a pooler that switches database sessions within a connection, as PgBouncer does with "
    "pool_mode = transaction: name the database itself, or a pool with pool_mode = session"
)
_ENCODING = (
    "the database has the encoding {}, and holdfast needs UTF8; nothing was changed: make another database with "
    "CREATE DATABASE name TEMPLATE template0 ENCODING 'UTF8', and name it in the connection_url"
)


def process_name() -> str:
    """Return a unique name for this process."""
    return f"{socket.gethostname()}-{uuid.uuid4().hex[:12]}"


class PostgresTable:
    """A `Table` in a PostgreSQL database. Raises StorageError for an invalid connection_url or table name.

    With several servers, `leads()` returns the cluster ID and term while this server is the leader, and None otherwise.
    `certain` means that callers of `confirm` have already verified leadership through Raft. If it is False, `confirm`
    queries the fence every time.
    """

    longest_key = LONGEST_KEY
    rewriting = 0.0

    def __init__(
        self,
        settings: PostgresSettings,
        leads: Callable[[], tuple[str, int] | None] | None = None,
        *,
        certain: bool = True,
    ) -> None:
        self._settings = settings
        try:
            self._sql = Statements(settings.table, settings.ha_table)
        except ValueError as error:
            raise StorageError(f"the table of the postgresql storage cannot be used: {error}") from None
        self._target = conninfo(settings.connection_url)
        self._pool: psycopg_pool.AsyncConnectionPool[psycopg.AsyncConnection[tuple[Any, ...]]] | None = None
        self._leads = leads
        self._certain = leads is not None and certain
        self._process = process_name()
        self._names = 0  # the highest counter value sent so far
        self._me = self._name()  # this process's name in the fence as of the last acknowledged write
        self._unsettled = False  # a write was sent and its outcome is unknown
        self._listener: Callable[[], None] = lambda: None
        self._epoch = 0
        self._away = False  # the last connection attempt failed
        self._told = ("", 0.0)  # the last logged error, and until when it is suppressed
        self._term: int | None = None  # the term that this process has claimed
        self._replaced = ""  # the error message once another process has taken over; all access then fails
        self._fence_lock = asyncio.Lock()  # one fence check at a time
        self._queued_check: asyncio.Task[None] | None = None  # the queued fence check that has not started yet

    @property
    def owned(self) -> bool:
        """Return whether only this process can write to the table now, so that reads may be cached."""
        if self._term is None or self._replaced:
            return False
        leads = self._leads() if self._leads is not None else None
        return self._leads is None or (leads is not None and leads[1] == self._term)

    @property
    def epoch(self) -> int:
        """Return a number that changes whenever this process becomes, or stops being, the table's only writer."""
        return self._epoch

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Register `listener` to be called if the database loses acknowledged writes. See `Table.on_replaced`."""
        self._listener = listener

    # -- connections

    async def open(self) -> None:
        """Connect to PostgreSQL, and create the tables if they are missing. See `Table.open`."""
        settings = self._settings
        for attempt in range(max(1, settings.max_connect_retries)):
            if attempt:
                await asyncio.sleep(_OPEN_RETRY_DELAY_S)
            try:
                async with await psycopg.AsyncConnection.connect(self._target, autocommit=True) as connection:
                    await self._prepare(connection)
                    await self._refuse_pooler(connection)
                break
            except psycopg.Error as error:
                why = reason(error)
                log.warning("cannot open the database", extra={"fields": {"reason": why}})
        else:
            raise StorageError(f"cannot open the database: {why}")
        logging.getLogger("psycopg").setLevel(logging.CRITICAL)  # its messages contain the details that `reason` omits
        self._pool = psycopg_pool.AsyncConnectionPool(
            self._target,
            kwargs={"autocommit": True},
            min_size=min(settings.max_idle_connections, settings.max_parallel) or 1,
            max_size=settings.max_parallel,
            # The pool's backoff has no upper limit, so make it give up early and start again.
            reconnect_timeout=_RECONNECT_INTERVAL_S,
            reconnect_failed=self._not_connected,
            configure=self._connected,
            open=False,
        )
        await self._pool.open()

    async def close(self) -> None:
        """Close the pool of connections to PostgreSQL."""
        pool, self._pool = self._pool, None
        if pool is not None:
            await pool.close()

    async def _prepare(self, connection: psycopg.AsyncConnection[Any]) -> None:
        """Create any missing tables, but refuse a table that holds another program's data."""
        sql = self._sql
        encoding = await _first(connection, "SHOW server_encoding")
        if encoding != "UTF8":
            raise StorageError(_ENCODING.format(encoding))
        missing = [
            name for name, table in sql.tables.items() if not await _first(connection, "SELECT to_regclass(%s)", table)
        ]
        entries = sql.table not in missing and await _first(connection, sql.any_entry)
        fence = f"{sql.table}_fence" not in missing and await _first(connection, sql.any_fence)
        if entries and not fence:
            raise StorageError(_FOREIGN.format(sql.table))
        if self._settings.skip_create_table:
            if missing:
                raise StorageError(
                    f"the table {missing[0]} does not exist and skip_create_table is set; create it with: "
                    + "; ".join(sql.create)
                )
            return
        try:
            async with connection.transaction():
                # Serialise servers that start at the same time. Concurrent CREATE TABLE IF NOT EXISTS can fail.
                await connection.execute("SELECT pg_advisory_xact_lock(hashtext(%s))", (sql.tables[sql.table],))
                for statement in sql.create:
                    await connection.execute(statement.encode())
        except psycopg.errors.ReadOnlySqlTransaction:
            if missing:
                raise

    async def _refuse_pooler(self, one: psycopg.AsyncConnection[Any]) -> None:
        """Raise StorageError if a transaction pooler mixes sessions between connections.

        Session settings must apply to every statement, or a failover could lose acknowledged writes.
        """
        try:
            async with await psycopg.AsyncConnection.connect(self._target, autocommit=True) as other:
                for connection, name in ((one, "one"), (other, "other")):
                    await connection.execute("SELECT set_config('holdfast.connection', %s, false)", (name,))
                found = [await _first(c, "SELECT current_setting('holdfast.connection', true)") for c in (other, one)]
        except psycopg.Error:  # the database may not allow a second connection
            return
        if found != ["other", "one"]:
            raise StorageError(_POOLER)

    async def _not_connected(self, pool: psycopg_pool.AsyncConnectionPool[Any]) -> None:
        if not self._away:
            self._away = True
            try:  # connect directly, because the pool does not expose the error
                await (await psycopg.AsyncConnection.connect(self._target)).close()
            except psycopg.Error as error:
                self._failed(error)
        await pool.check()

    async def _connected(self, connection: psycopg.AsyncConnection[Any]) -> None:
        await connection.execute(
            "SELECT set_config('statement_timeout', %s, false), set_config('lock_timeout', %s, false), "
            "set_config('synchronous_commit', 'on', false)",
            (f"{_STATEMENT_TIMEOUT_S}s", f"{_LOCK_TIMEOUT_S}s"),
        )
        self._away = False

    @asynccontextmanager
    async def _connection(self) -> AsyncIterator[psycopg.AsyncConnection[tuple[Any, ...]]]:
        if self._pool is None:
            raise StorageError("the storage is not open")
        async with self._pool.connection(_OUTAGE_CONNECT_TIMEOUT_S if self._away else CONNECT_TIMEOUT_S) as connection:
            yield connection

    async def _rows(self, statement: str, values: Sequence[Any] | Mapping[str, Any] = ()) -> Rows:
        async with self._connection() as connection:
            return await (await connection.execute(statement.encode(), values, binary=True)).fetchall()

    async def _ask(self, statement: str, values: Sequence[Any] | Mapping[str, Any] = ()) -> Rows:
        """Run a query and return its rows, retrying once if the connection was lost."""
        if self._replaced:
            raise TakenOver(self._replaced)
        try:
            try:
                return await self._rows(statement, values)
            except psycopg.Error as error:
                if not lost(error) or isinstance(error, psycopg_pool.PoolTimeout) or self._pool is None:
                    raise
                await self._pool.check()  # the other connections may be dead too
                return await self._rows(statement, values)
        except (psycopg.Error, psycopg_pool.PoolTimeout, psycopg_pool.PoolClosed) as error:
            raise self._failed(error) from None

    def _failed(self, error: Exception) -> StorageError:
        why, now = reason(error), time.monotonic()
        if why == self._told[0] and now < self._told[1]:
            return failure(error)
        self._told = why, now + _LOG_REPEAT_INTERVAL_S
        log.warning(
            "a database operation failed",
            extra={
                "fields": {
                    "sqlstate": getattr(error, "sqlstate", None) or "",
                    "reason": why,
                }
            },
        )
        return failure(error)

    # -- the fence

    async def confirm(self) -> None:
        """Claim or verify the fence, the database row that names the only process that may write.

        Callers that arrive during one check share the next one.
        """
        look = self._queued_check
        if look is None:
            look = self._queued_check = asyncio.get_running_loop().create_task(self._check_fence())
            look.add_done_callback(lambda done: done.cancelled() or done.exception())  # all callers may be cancelled
        await asyncio.shield(look)

    async def _check_fence(self) -> None:
        async with self._fence_lock:
            self._queued_check = None  # later callers need a new check
            if self._replaced:
                raise TakenOver(self._replaced)
            if self._leads is not None and not self.owned:
                await self._claim_term(self._leads())
            elif self._term is None:
                name = self._next_name()
                claimed = await self._ask(self._sql.claim, (name,))
                if not claimed:
                    raise Unavailable(_CLUSTERS)
                self._claimed(claimed[0][0], name)
            elif not self._certain:
                known, epoch = self._me, self._epoch
                rows = await self._ask(self._sql.holder)
                # Accept a later counter too, because a write with the next name may be in flight.
                if not rows or rows[0][0] != self._term or not self._ours(rows[0][1]) or rows[0][1] < known:
                    raise self._on_fence_mismatch(rows, known, epoch)

    def _name(self) -> str:
        return f"{self._process}.{self._names:0{COUNTER_DIGITS}}"

    def _next_name(self) -> str:
        """Return a new name for this process to put in the fence, the database row that names the table's only writer.

        No SQL statement that is still running uses this name.
        """
        self._names += 1
        return self._name()

    def _ours(self, holder: str) -> bool:
        return holder.startswith(self._process + ".")

    def _claimed(self, term: int, name: str) -> None:
        self._term, self._me, self._unsettled = term, name, False
        self._epoch += 1
        log.info("this server has claimed the database", extra={"fields": {"term": term, "holder": self._me}})

    async def _claim_term(self, leads: tuple[str, int] | None) -> None:
        """Register this leader and its term in the fence, the database row that names the table's only writer.

        Raises NotLeader.
        """
        if leads is None:
            raise NotLeader("this server is not the leader")
        name = self._next_name()
        rows = await self._ask(self._sql.claim_term, (*leads, name))
        if not rows:
            raise self._lose(await self._ask(self._sql.holder))
        self._claimed(leads[1], name)

    async def reserve(self, cluster_id: str) -> bool:
        """Reserve the table for a Raft cluster that is about to be formed. Return False if another cluster owns it."""
        return bool(await self._ask(self._sql.reserve, (cluster_id, self._me)))

    async def give_back(self, cluster_id: str) -> None:
        """Release the table's reservation for `cluster_id`, because forming that cluster failed."""
        await self._ask(self._sql.give_back, (cluster_id,))

    def _on_fence_mismatch(self, rows: Rows, known: str, epoch: int) -> StorageError:
        """Return the error to raise when the fence row, which names the table's writer, is not as this process left it.

        Either another process took over or the database lost writes, and this process gives up its claim. `rows` is the
        fence. `known` and `epoch` are this process's name and epoch from before the query.
        """
        term = self._term
        if epoch != self._epoch or term is None:
            return self._ended()
        if (
            not rows
            or rows[0][0] > term
            or (rows[0][0] == term and not (self._ours(rows[0][1]) and rows[0][1] < known))
        ):
            return self._lose(rows)
        self._epoch += 1
        self._term = None  # the fence is claimed again before the next read or write
        log.error(_OLDER)
        self._listener()
        return Unavailable(STORAGE_REVERTED)

    def _ended(self) -> StorageError:
        """Return the error for a call during which this process lost, or had to renew, its write claim on the table."""
        if self._leads is not None:
            return NotLeader("this server is not the leader")
        return TakenOver(self._replaced) if self._replaced else Unavailable(STORAGE_REVERTED)

    def _lose(self, rows: Rows) -> StorageError:
        self._epoch += 1
        if self._leads is not None:
            self._term = None
            return NotLeader("another server leads, or the fence of the database was changed by hand")
        holder = rows[0][1] if rows else "an unknown client that removed the fence"
        self._replaced = (
            f"the database was taken over by {holder}: this server is sealed; restart it before it is unsealed again"
        )
        log.error(self._replaced)
        return TakenOver(self._replaced)

    # -- reading

    async def room(self) -> float:
        """Return infinity, because the database does not report its free space."""
        return math.inf

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """Return the values of the keys that exist. See `Table.read`."""
        rows = [row_of(_text(key)) for key in keys]
        if len(rows) == 1:
            found = await self._ask(self._sql.get, rows[0][1:])
            return {next(iter(keys)): bytes(found[0][0])} if found else {}
        values = [path for _, path, _ in rows], [name for _, _, name in rows]
        return {key: bytes(value) for key, value in await self._ask(self._sql.get_many, values)}

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return up to `limit` sorted keys that start with `prefix` and follow `after`. See `Table.keys`."""
        end = end_of("/" + _text(prefix))
        values = {"low": "/" + prefix, "after": "/" + after if after else "", "end": end, "limit": limit}
        return [key for (key,) in await self._ask(self._sql.keys, values)]

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """Return those of `prefixes` under which at least one key is stored. See `Table.occupied`."""
        lows = ["/" + _text(prefix) for prefix in prefixes]
        return {low[1:] for (low,) in await self._ask(self._sql.occupied, (lows, [end_of(low) for low in lows]))}

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return the sorted immediate children of `prefix`. See `Table.children`."""
        base = "/" + _text(prefix)
        values = {
            "base": base,
            "after": after,
            "low": base + (after[:-1] + "0" if after.endswith("/") else after),
            "end": end_of(base),
            "limit": limit or None,
        }
        names = await self._ask(self._sql.names, values)
        folders = await self._ask(self._sql.folders, values)
        found = sorted(name for (name,) in (*names, *folders))
        return found[:limit] if limit else found

    # -- writing

    async def write(self, puts: Mapping[str, bytes], deletes: Collection[str], epoch: int) -> None:
        """Write and delete keys atomically. If the connection is lost, reconnect and try to determine the outcome."""
        deadline, sent = time.monotonic() + _OUTCOME_TIMEOUT_S, False
        while True:
            if epoch != self._epoch:
                if sent:
                    raise OutcomeUnknown("this server lost its database connection during the write")
                raise self._ended()
            try:
                if sent or self._unsettled:
                    problem = await self._claim_again()
                    if problem is not None:
                        raise OutcomeUnknown(str(problem)) if sent else problem
                    if sent and await self._has(puts, deletes):
                        return
                    sent = False
                    continue
                await self._write(puts, deletes)
                return
            except (psycopg.Error, psycopg_pool.PoolTimeout, psycopg_pool.PoolClosed) as error:
                failed = self._failed(error)
                if not lost(error):
                    raise (OutcomeUnknown(str(failed)) if sent else failed) from None
                # These two are psycopg errors as well, but they mean that nothing was sent.
                sent = sent or not isinstance(error, psycopg_pool.PoolTimeout | psycopg_pool.PoolClosed)
                if time.monotonic() >= deadline:
                    raise (OutcomeUnknown(str(failed)) if sent else failed) from None
            await asyncio.sleep(_WRITE_RETRY_DELAY_S)
            if self._pool is not None:
                await _quietly(self._pool.check)

    async def _write(self, puts: Mapping[str, bytes], deletes: Collection[str]) -> None:
        put = [(*row_of(_text(key)), value) for key, value in puts.items()]
        gone = [row_of(_text(key)) for key in deletes]
        name, known, epoch = self._next_name(), self._me, self._epoch
        values = (
            name,
            self._term,
            known,
            [path for _, path, _ in gone],
            [name for _, _, name in gone],
            [parent for parent, _, _, _ in put],
            [path for _, path, _, _ in put],
            [name for _, _, name, _ in put],
            [value for _, _, _, value in put],
        )
        self._unsettled = True
        try:
            rows = await self._rows(self._sql.write, values)
        except psycopg.Error as error:
            self._unsettled = lost(error)
            raise
        self._unsettled = False
        if rows[0][0] != 1:
            raise self._on_fence_mismatch(await self._rows(self._sql.holder), known, epoch)
        if epoch == self._epoch:
            self._me = name

    async def _claim_again(self) -> StorageError | None:
        """Register this process as the table's writer under a new name.

        Its SQL statements in flight can then no longer write.

        Return None on success, or the error to raise if the database no longer names this process as the writer.
        """
        name, known, epoch = self._next_name(), self._me, self._epoch
        values = {"name": name, "known": known, "term": self._term, "process": self._process + "."}
        if not await self._rows(self._sql.claim_again, values):
            return self._on_fence_mismatch(await self._rows(self._sql.holder), known, epoch)
        if epoch == self._epoch:
            self._me, self._unsettled = name, False
        return None

    async def _has(self, puts: Mapping[str, bytes], deletes: Collection[str]) -> bool:
        """Return whether the table already reflects these puts and deletes."""
        keys = [*puts, *deletes]
        rows = [row_of(key) for key in keys]
        values = [path for _, path, _ in rows], [name for _, _, name in rows]
        found = {key: bytes(value) for key, value in await self._rows(self._sql.get_many, values)}
        return all(found.get(key) == value for key, value in puts.items()) and not found.keys() & set(deletes)


def _text(key: str) -> str:
    if "\0" in key:
        raise StorageError("a key with a zero byte cannot be stored in PostgreSQL")
    return key


async def _first(connection: psycopg.AsyncConnection[Any], question: str, *values: Any) -> Any:
    row = await (await connection.execute(question.encode(), values or None)).fetchone()
    return row[0] if row else None


async def _quietly(work: Callable[[], Awaitable[T]]) -> None:
    try:
        await work()
    except (psycopg.Error, psycopg_pool.PoolTimeout, psycopg_pool.PoolClosed):
        return
