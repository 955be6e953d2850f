# SPDX-License-Identifier: Apache-2.0
"""Leader election with a lock in the database (`ha_enabled`), which provides high availability without a cluster port.

The lock only chooses the leader; the fence provides the safety. Taking the lock increments the fence's term
(`LockStatements.take`), and every write and read barrier checks the fence. A paused or partitioned server can therefore
do no harm, however late it notices.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo

from holdfast.storage.postgresql.conninfo import conninfo
from holdfast.storage.postgresql.failures import reason
from holdfast.storage.postgresql.settings import PostgresSettings
from holdfast.storage.postgresql.statements import Statements
from holdfast.storage.postgresql.table import process_name
from holdfast.storage.types import Body, Event, ForwardHandler, ForwardingUnsupported, Leader

log = logging.getLogger("holdfast.storage.postgresql")

GROUP = "ha_enabled"  # stored in the fence in place of a Raft cluster's ID
_LOCK_TTL_S = 4.0  # how long the lock stays valid without renewal
_POLL_INTERVAL_S = 0.5  # between checks of the lock
_TRANSFER_HOLD_OFF_S = 2.0  # time without campaigning after a transfer, so that another server takes the lock
_STEP_DOWN_HOLD_OFF_S = 10.0  # time without campaigning after a step-down, as in OpenBao
_QUERY_TIMEOUT_S = 3  # timeout for connecting and for each statement; it must be shorter than the lock's validity


class Election:
    """A `HighAvailability` based on a database lock.

    While this server leads, standbys redirect clients to `api_addr`.
    """

    membership = None

    def __init__(self, settings: PostgresSettings, api_addr: str) -> None:
        self.node_id = process_name()
        self.term = 0  # the fence's term, as last seen
        self._sql = Statements(settings.table, settings.ha_table).locks
        self._target = make_conninfo(
            conninfo(settings.connection_url),
            connect_timeout=_QUERY_TIMEOUT_S,
            tcp_user_timeout=_QUERY_TIMEOUT_S * 1000,
        )
        self._own = {
            "key": settings.table,
            "group": GROUP,
            "identity": self.node_id,
            "value": api_addr,
            "time": _LOCK_TTL_S,
        }
        self._connection: psycopg.AsyncConnection[tuple[Any, ...]] | None = None
        self._listeners: list[Callable[[Event], None]] = []
        self._eligible = self._leads = False
        self._leader: Leader | None = None
        self._rests_until = 0.0  # monotonic
        self._seen = 0.0  # monotonic time of the database's last response
        self._told = ""
        self._poll_lock = asyncio.Lock()  # one check at a time
        self._wake = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    @property
    def high_availability(self) -> Election:
        """Return this object, which implements `HighAvailability` itself."""
        return self

    async def start(self) -> None:
        """Start polling the leader lock in the database. The tables must already exist."""
        self._task = asyncio.get_running_loop().create_task(self._run())

    async def stop(self) -> None:
        """Leave the election: stop polling the leader lock in PostgreSQL, release it, and close the connection."""
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
        self.set_eligible(False)
        await self._poll()
        if self._connection is not None:
            await self._connection.close()

    async def read_barrier(self) -> None:
        """Do nothing, because `PostgresTable.confirm` already checks in the database that this server is the leader."""

    # -- HighAvailability

    def is_leader(self) -> bool:
        """Return whether this server is the leader and is up to date, so that it may serve requests."""
        return self._leads

    def leads(self) -> tuple[str, int] | None:
        """Return the (cluster ID, term) with which this server claims write access to the table.

        Return None unless this server leads.
        """
        return (GROUP, self.term) if self._leads else None

    def leader(self) -> Leader | None:
        """Return the current leader, or None if it is unknown. See `HighAvailability.leader`."""
        return self._leader

    def set_eligible(self, eligible: bool) -> None:
        """Set whether this server may lead, which it may once it is unsealed. See `HighAvailability.set_eligible`."""
        self._eligible = eligible
        if not eligible:
            self._lose()
        self._wake.set()

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        """Release the leader lock in PostgreSQL, so that the next server to poll it becomes leader. `to` is ignored."""
        await self._release_for(_TRANSFER_HOLD_OFF_S)

    def can_elect(self) -> bool:
        """Return True, because any running server can become leader by taking the lock in PostgreSQL.

        No quorum is needed.
        """
        return True

    async def step_down(self) -> None:
        """Give up leadership, by transfer if possible. See `HighAvailability.step_down`."""
        await self._release_for(_STEP_DOWN_HOLD_OFF_S)

    async def _release_for(self, rest: float) -> None:
        if self._leads:
            self._rests_until = time.monotonic() + rest
            self._lose()
            await self._poll()

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        """Register `listener` for all future events. See `HighAvailability.subscribe`."""
        self._listeners.append(listener)

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        """Raise ForwardingUnsupported, because these servers have no connection to each other."""
        raise ForwardingUnsupported(
            "servers with PostgreSQL storage and ha_enabled cannot forward requests to each other"
        )

    def on_forward(self, handler: ForwardHandler) -> None:
        """Do nothing, because requests are never forwarded."""

    revision = None  # see `HighAvailability.revision`

    async def standby_read_barrier(self) -> float:
        """Return 0 at once, because a standby always reads from the database."""
        return 0.0

    # -- the lock

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            await self._poll()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_POLL_INTERVAL_S):
                    await self._wake.wait()

    async def _poll(self) -> None:
        """Check the leader lock in PostgreSQL, and take, renew or release it. Errors are logged."""
        async with self._poll_lock:
            why = ""
            try:
                why = await self._update_lock()
            except psycopg.Error as error:
                why = reason(error)
                if time.monotonic() - self._seen > _LOCK_TTL_S:  # another server may hold it by now
                    self._leader = None
                    self._lose()
            if why and why != self._told:
                log.warning("cannot take or renew the leader lock", extra={"fields": {"reason": why}})
            self._told = why

    async def _update_lock(self) -> str:
        """Read the leader lock in PostgreSQL, and take, renew or release it.

        Return why this server cannot use it, or "".
        """
        holder, api_addr, valid, group, term = (await self._ask(self._sql.look))[0]
        self._seen = time.monotonic()
        if group not in (None, "", GROUP):
            self._lose()
            return "the database belongs to servers with ha_storage"
        mine = holder == self.node_id
        if not (mine and term == self.term):
            self._lose()
        self.term = term or 0
        self._leader = Leader(holder, "", api_addr or "") if valid else None
        if not self._eligible or time.monotonic() < self._rests_until:
            if mine:
                await self._ask(self._sql.release)
                self._leader = None
        elif self._leads:
            await self._ask(self._sql.renew)
        elif mine or not valid:
            taken = await self._ask(self._sql.take)
            if taken and self._eligible:  # otherwise the next check releases it
                self.term, self._leads = taken[0][0], True
                self._leader = Leader(self.node_id, "", str(self._own["value"]))
                log.info("this server holds the lock", extra={"fields": {"term": self.term, "holder": self.node_id}})
                self._tell(Event.LEADER_GAINED)
        return ""

    def _lose(self) -> None:
        if self._leads:
            self._leads = False
            log.info("this server no longer holds the lock", extra={"fields": {"term": self.term}})
            self._tell(Event.LEADER_LOST)

    def _tell(self, event: Event) -> None:
        for listener in self._listeners:
            listener(event)

    # -- a dedicated connection, so that a busy pool cannot cause the lock to expire

    async def _ask(self, statement: str) -> list[tuple[Any, ...]]:
        """Run a statement and return its rows.

        Raises psycopg.Error, including after `_QUERY_TIMEOUT_S` seconds, because a database may keep a connection open
        without responding.
        """
        asked = asyncio.ensure_future(self._execute(statement))
        try:
            done, _ = await asyncio.wait({asked}, timeout=_QUERY_TIMEOUT_S)
        except asyncio.CancelledError:
            await self._give_up(asked)
            raise
        if not done:
            await self._give_up(asked)
            raise psycopg.OperationalError("timeout expired")
        return asked.result()

    async def _give_up(self, asked: asyncio.Future[list[tuple[Any, ...]]]) -> None:
        """Abandon an SQL statement that has timed out, by closing the database connection and then cancelling its task.

        In the other order, psycopg would wait for the database to confirm the cancellation.
        """
        if self._connection is not None:
            self._connection.pgconn.finish()
            self._connection = None
        asked.cancel()
        await asyncio.gather(asked, return_exceptions=True)

    async def _execute(self, statement: str) -> list[tuple[Any, ...]]:
        if self._connection is None or self._connection.closed:
            self._connection = await psycopg.AsyncConnection.connect(self._target, autocommit=True)
            await self._connection.execute(f"SET statement_timeout = '{_QUERY_TIMEOUT_S}s'".encode())
        cursor = await self._connection.execute(statement.encode(), self._own)
        return await cursor.fetchall() if cursor.description else []
