# SPDX-License-Identifier: Apache-2.0
"""The connections to PostgreSQL, and the fence.

`<table>_fence` has one row with a term and the process that holds it. A process claims it with the next term before it serves, and
every write names term and holder: what a process sends that has been replaced meanwhile writes nothing, however late it comes.
The holder's name ends in a number that every write raises. So a database that has gone back, such as to a replica that had not got
everything yet, is told from one that holds all that was acknowledged.
Of several servers only the leader claims: under Raft (`ha_storage`) in Raft's term, else in that of the lock (election.py).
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

from holdfast.storage.database import WENT_BACK
from holdfast.storage.postgresql.conninfo import CONNECT, conninfo
from holdfast.storage.postgresql.failures import failure, lost, reason
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.statements import DIGITS, LONGEST_KEY, Statements, row_of
from holdfast.storage.ranges import end_of
from holdfast.storage.types import NotLeader, OutcomeUnknown, StorageError, TakenOver, Unavailable

T = TypeVar("T")
Rows = list[tuple[Any, ...]]

log = logging.getLogger("holdfast.storage.postgresql")

_BRIEF = 0.5  # seconds that a request waits for a connection while the database is known to be away
_RECONNECT = 1.0  # seconds between two attempts then
_ANSWER = 20  # seconds that one statement may take in the database
_LOCK = 5  # seconds that a statement waits for a row
_SETTLE = 8.0  # seconds in which the outcome of a write whose connection was lost is looked for
_PAUSE = 0.1
_SILENCE = 10.0  # seconds until the log is told the same again
_AGAIN = 1.5  # seconds between two attempts to connect at the start
_CLUSTERS = (
    "this database belongs to servers with ha_storage or ha_enabled, so a server without it is not unsealed: "
    "configure what the others have (docs/storage.md says how to leave a cluster for good)"
)
_FOREIGN = (
    "the table {} is not empty and was not written by holdfast (OpenBao or Vault may have initialised it); "
    "nothing was changed: give holdfast a table of its own"
)
_OLDER = (
    "the database holds less than it has acknowledged: a replica that lagged behind may have taken over, or an older copy was "
    "restored. What was written since is lost, and the state is loaded anew"
)
_POOLER = (
    "the connection_url leads to a pooler whose connections change between the sessions of the database, as PgBouncer's do with "
    "pool_mode = transaction: name the database itself, or a pool with pool_mode = session"
)
_ENCODING = (
    "the database keeps its texts as {}, and holdfast needs UTF8; nothing was changed: make another database with "
    "CREATE DATABASE name TEMPLATE template0 ENCODING 'UTF8', and name it in the connection_url"
)


def process_name() -> str:
    """One that no other process has had."""
    return f"{socket.gethostname()}-{uuid.uuid4().hex[:12]}"


class PostgresTable:
    """A `Table` in a PostgreSQL database. Raises StorageError for a connection_url or a table name that cannot be used.

    `leads`: of several servers, the cluster's id and the term in which this one leads, None while another one does. `certain`:
    whoever confirms has made sure of that (Raft); else the fence is asked each time.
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
        self._names = 0  # the highest number that was ever sent
        self._me = self._name()  # in the fence, since the last write that was acknowledged
        self._unsettled = False  # a write was sent, and nobody knows whether it has come
        self._listener: Callable[[], None] = lambda: None
        self._epoch = 0
        self._away = False  # no connection could be made
        self._told = ("", 0.0)  # what the log has been told of the database, and until when it is not told again
        self._term: int | None = None  # that it has claimed
        self._replaced = ""  # by whom: nothing is read or written any more
        self._alone = asyncio.Lock()  # one look at the fence at a time
        self._look: asyncio.Task[None] | None = None  # the one that has not begun

    @property
    def owned(self) -> bool:
        """See `Table.owned`."""
        if self._term is None or self._replaced:
            return False
        leads = self._leads() if self._leads is not None else None
        return self._leads is None or (leads is not None and leads[1] == self._term)

    @property
    def epoch(self) -> int:
        """See `Table.epoch`."""
        return self._epoch

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """See `Table.on_replaced`."""
        self._listener = listener

    # -- connections

    async def open(self) -> None:
        """See `Table.open`."""
        settings = self._settings
        for attempt in range(max(1, settings.max_connect_retries)):
            if attempt:
                await asyncio.sleep(_AGAIN)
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
        logging.getLogger("psycopg").setLevel(logging.CRITICAL)  # it repeats what `reason` leaves out
        self._pool = psycopg_pool.AsyncConnectionPool(
            self._target,
            kwargs={"autocommit": True},
            min_size=min(settings.max_idle_connections, settings.max_parallel) or 1,
            max_size=settings.max_parallel,
            # The pool doubles its pauses without a limit, so it gives up early and begins again.
            reconnect_timeout=_RECONNECT,
            reconnect_failed=self._not_connected,
            configure=self._connected,
            open=False,
        )
        await self._pool.open()

    async def close(self) -> None:
        """See `Table.close`."""
        pool, self._pool = self._pool, None
        if pool is not None:
            await pool.close()

    async def _prepare(self, connection: psycopg.AsyncConnection[Any]) -> None:
        """Make what is missing, but nothing in a table that is another program's."""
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
                # Of two servers that start at once one waits; CREATE TABLE IF NOT EXISTS alone may fail then.
                await connection.execute("SELECT pg_advisory_xact_lock(hashtext(%s))", (sql.tables[sql.table],))
                for statement in sql.create:
                    await connection.execute(statement.encode())
        except psycopg.errors.ReadOnlySqlTransaction:
            if missing:
                raise

    async def _refuse_pooler(self, one: psycopg.AsyncConnection[Any]) -> None:
        """What a connection sets has to hold for all that it sends: without that, a failover could lose acknowledged writes."""
        try:
            async with await psycopg.AsyncConnection.connect(self._target, autocommit=True) as other:
                for connection, name in ((one, "one"), (other, "other")):
                    await connection.execute("SELECT set_config('holdfast.connection', %s, false)", (name,))
                found = [await _first(c, "SELECT current_setting('holdfast.connection', true)") for c in (other, one)]
        except psycopg.Error:  # there may be no room for another one
            return
        if found != ["other", "one"]:
            raise StorageError(_POOLER)

    async def _not_connected(self, pool: psycopg_pool.AsyncConnectionPool[Any]) -> None:
        if not self._away:
            self._away = True
            try:  # the pool keeps to itself why
                await (await psycopg.AsyncConnection.connect(self._target)).close()
            except psycopg.Error as error:
                self._failed(error)
        await pool.check()

    async def _connected(self, connection: psycopg.AsyncConnection[Any]) -> None:
        await connection.execute(
            "SELECT set_config('statement_timeout', %s, false), set_config('lock_timeout', %s, false), "
            "set_config('synchronous_commit', 'on', false)",
            (f"{_ANSWER}s", f"{_LOCK}s"),
        )
        self._away = False

    @asynccontextmanager
    async def _connection(self) -> AsyncIterator[psycopg.AsyncConnection[tuple[Any, ...]]]:
        if self._pool is None:
            raise StorageError("the storage is not open")
        async with self._pool.connection(_BRIEF if self._away else CONNECT) as connection:
            yield connection

    async def _rows(self, statement: str, values: Sequence[Any] | Mapping[str, Any] = ()) -> Rows:
        async with self._connection() as connection:
            return await (await connection.execute(statement.encode(), values, binary=True)).fetchall()

    async def _ask(self, statement: str, values: Sequence[Any] | Mapping[str, Any] = ()) -> Rows:
        """The rows of a question, which is asked again when the connection had been lost."""
        if self._replaced:
            raise TakenOver(self._replaced)
        try:
            try:
                return await self._rows(statement, values)
            except psycopg.Error as error:
                if not lost(error) or isinstance(error, psycopg_pool.PoolTimeout) or self._pool is None:
                    raise
                await self._pool.check()  # the others may be dead as well
                return await self._rows(statement, values)
        except (psycopg.Error, psycopg_pool.PoolTimeout, psycopg_pool.PoolClosed) as error:
            raise self._failed(error) from None

    def _failed(self, error: Exception) -> StorageError:
        why, now = reason(error), time.monotonic()
        if why == self._told[0] and now < self._told[1]:
            return failure(error)
        self._told = why, now + _SILENCE
        log.warning(
            "the database failed",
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
        """See `Table.confirm`. Those who ask while one look is under way share the next one."""
        look = self._look
        if look is None:
            look = self._look = asyncio.get_running_loop().create_task(self._look_now())
            look.add_done_callback(lambda done: done.cancelled() or done.exception())  # its askers may all have gone
        await asyncio.shield(look)

    async def _look_now(self) -> None:
        async with self._alone:
            self._look = None  # whoever comes from now on needs another one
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
                # Under one name or another: the next one may just be on its way there.
                if not rows or rows[0][0] != self._term or not self._ours(rows[0][1]) or rows[0][1] < known:
                    raise self._missed(rows, known, epoch)

    def _name(self) -> str:
        return f"{self._process}.{self._names:0{DIGITS}}"

    def _next_name(self) -> str:
        """One that is in no statement that is still on its way."""
        self._names += 1
        return self._name()

    def _ours(self, holder: str) -> bool:
        return holder.startswith(self._process + ".")

    def _claimed(self, term: int, name: str) -> None:
        self._term, self._me, self._unsettled = term, name, False
        self._epoch += 1
        log.info("the database is ours", extra={"fields": {"term": term, "holder": self._me}})

    async def _claim_term(self, leads: tuple[str, int] | None) -> None:
        """Of several servers: hold the fence in the term in which this one leads. Raises NotLeader."""
        if leads is None:
            raise NotLeader("this server does not lead")
        name = self._next_name()
        rows = await self._ask(self._sql.claim_term, (*leads, name))
        if not rows:
            raise self._lose(await self._ask(self._sql.holder))
        self._claimed(leads[1], name)

    async def reserve(self, cluster_id: str) -> bool:
        """Keep the table for a Raft cluster that is about to be formed; False: another one has it."""
        return bool(await self._ask(self._sql.reserve, (cluster_id, self._me)))

    async def give_back(self, cluster_id: str) -> None:
        """That cluster was not formed."""
        await self._ask(self._sql.give_back, (cluster_id,))

    def _missed(self, rows: Rows, known: str, epoch: int) -> StorageError:
        """The fence (`rows`) does not say what it should; before it was asked our name was `known`, in `epoch`."""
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
        self._term = None  # it is claimed again before anything is read or written
        log.error(_OLDER)
        self._listener()
        return Unavailable(WENT_BACK)

    def _ended(self) -> StorageError:
        """The epoch of a call is over."""
        if self._leads is not None:
            return NotLeader("this server does not lead")
        return TakenOver(self._replaced) if self._replaced else Unavailable(WENT_BACK)

    def _lose(self, rows: Rows) -> StorageError:
        self._epoch += 1
        if self._leads is not None:
            self._term = None
            return NotLeader("another server leads, or the fence of the database was changed by hand")
        holder = rows[0][1] if rows else "somebody who removed the fence"
        self._replaced = (
            f"the database was taken over by {holder}: this server is sealed; restart it before it is unsealed again"
        )
        log.error(self._replaced)
        return TakenOver(self._replaced)

    # -- reading

    async def room(self) -> float:
        """See `Table.room`; the database does not say."""
        return math.inf

    async def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See `Table.read`."""
        rows = [row_of(_text(key)) for key in keys]
        if len(rows) == 1:
            found = await self._ask(self._sql.get, rows[0][1:])
            return {next(iter(keys)): bytes(found[0][0])} if found else {}
        values = [path for _, path, _ in rows], [name for _, _, name in rows]
        return {key: bytes(value) for key, value in await self._ask(self._sql.get_many, values)}

    async def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """See `Table.keys`."""
        end = end_of("/" + _text(prefix))
        values = {"low": "/" + prefix, "after": "/" + after if after else "", "end": end, "limit": limit}
        return [key for (key,) in await self._ask(self._sql.keys, values)]

    async def occupied(self, prefixes: Sequence[str]) -> set[str]:
        """See `Table.occupied`."""
        lows = ["/" + _text(prefix) for prefix in prefixes]
        return {low[1:] for (low,) in await self._ask(self._sql.occupied, (lows, [end_of(low) for low in lows]))}

    async def children(self, prefix: str, after: str, limit: int) -> list[str]:
        """See `Table.children`."""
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
        """See `Table.write`. When the connection is lost, the outcome is looked up rather than left unknown."""
        deadline, sent = time.monotonic() + _SETTLE, False
        while True:
            if epoch != self._epoch:
                if sent:
                    raise OutcomeUnknown("this server lost the database while it wrote")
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
                # Both are errors of psycopg too, but no connection was had.
                sent = sent or not isinstance(error, psycopg_pool.PoolTimeout | psycopg_pool.PoolClosed)
                if time.monotonic() >= deadline:
                    raise (OutcomeUnknown(str(failed)) if sent else failed) from None
            await asyncio.sleep(_PAUSE)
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
            raise self._missed(await self._rows(self._sql.holder), known, epoch)
        if epoch == self._epoch:
            self._me = name

    async def _claim_again(self) -> StorageError | None:
        """Under another name: from now on a statement of ours that is still on its way can write nothing. None: it is ours."""
        name, known, epoch = self._next_name(), self._me, self._epoch
        values = {"name": name, "known": known, "term": self._term, "process": self._process + "."}
        if not await self._rows(self._sql.claim_again, values):
            return self._missed(await self._rows(self._sql.holder), known, epoch)
        if epoch == self._epoch:
            self._me, self._unsettled = name, False
        return None

    async def _has(self, puts: Mapping[str, bytes], deletes: Collection[str]) -> bool:
        """Whether the table holds what was to be written."""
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
