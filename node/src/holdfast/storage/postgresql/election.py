# SPDX-License-Identifier: Apache-2.0
"""Who of several servers serves, by a lock in the database (`ha_enabled`): `HighAvailability` without a cluster port.

The lock only chooses. Whoever takes it gives the fence of the values its next term at once (`LockStatements.take`), and every write
and every read barrier asks that fence: a server that was paused or cut off can do no harm, however late it notices.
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

GROUP = "ha_enabled"  # in the fence, where a Raft cluster has its id
_LOCK = 4.0  # seconds that the lock outlives its holder
_LOOK = 0.5  # seconds between two looks at it
_ASIDE = 2.0  # seconds without a campaign in which another one takes the lock
_HOLD_OFF = 10.0  # seconds without a campaign after step-down, as in OpenBao
_PATIENCE = 3  # seconds for a connection or an answer: it is known before the lock is over that nothing comes


class Election:
    """Implements `HighAvailability`. `api_addr`: where the clients of the other servers are sent."""

    membership = None

    def __init__(self, settings: PostgresSettings, api_addr: str) -> None:
        self.node_id = process_name()
        self.term = 0  # the fence's, as it was seen last
        self._sql = Statements(settings.table, settings.ha_table).locks
        self._target = make_conninfo(
            conninfo(settings.connection_url), connect_timeout=_PATIENCE, tcp_user_timeout=_PATIENCE * 1000
        )
        self._own = {"key": settings.table, "group": GROUP, "identity": self.node_id, "value": api_addr, "time": _LOCK}
        self._connection: psycopg.AsyncConnection[tuple[Any, ...]] | None = None
        self._listeners: list[Callable[[Event], None]] = []
        self._eligible = self._leads = False
        self._leader: Leader | None = None
        self._rests_until = 0.0  # monotonic
        self._seen = 0.0  # monotonic: when the database answered last
        self._told = ""
        self._alone = asyncio.Lock()  # one look at a time
        self._wake = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    @property
    def high_availability(self) -> Election:
        """Itself."""
        return self

    async def start(self) -> None:
        """Look at the lock from now on; the tables are there."""
        self._task = asyncio.get_running_loop().create_task(self._run())

    async def stop(self) -> None:
        """Give the lock back and end."""
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
        self.set_eligible(False)
        await self._look()
        if self._connection is not None:
            await self._connection.close()

    async def read_barrier(self) -> None:
        """The fence is asked instead (`PostgresTable.confirm`)."""

    # -- HighAvailability

    def is_leader(self) -> bool:
        """See `HighAvailability.is_leader`."""
        return self._leads

    def leads(self) -> tuple[str, int] | None:
        """For `PostgresTable`."""
        return (GROUP, self.term) if self._leads else None

    def leader(self) -> Leader | None:
        """See `HighAvailability.leader`."""
        return self._leader

    def set_eligible(self, eligible: bool) -> None:
        """See `HighAvailability.set_eligible`."""
        self._eligible = eligible
        if not eligible:
            self._lose()
        self._wake.set()

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        """See `HighAvailability.transfer_leadership`: whoever looks at the lock next takes it."""
        await self._make_room(_ASIDE)

    def can_elect(self) -> bool:
        """See `HighAvailability.can_elect`: whoever is there takes the lock."""
        return True

    async def step_down(self) -> None:
        """See `HighAvailability.step_down`."""
        await self._make_room(_HOLD_OFF)

    async def _make_room(self, rest: float) -> None:
        if self._leads:
            self._rests_until = time.monotonic() + rest
            self._lose()
            await self._look()

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        """See `HighAvailability.subscribe`."""
        self._listeners.append(listener)

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        """See `HighAvailability.forward`."""
        raise ForwardingUnsupported("servers with ha_enabled do not talk to each other")

    def on_forward(self, handler: ForwardHandler) -> None:
        """See `HighAvailability.on_forward`: nothing is ever sent on."""

    revision = None  # see `HighAvailability.revision`

    async def standby_read_barrier(self) -> float:
        """See `HighAvailability.standby_read_barrier`: a standby reads the database each time."""
        return 0.0

    # -- the lock

    async def _run(self) -> None:
        while True:
            self._wake.clear()
            await self._look()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(_LOOK):
                    await self._wake.wait()

    async def _look(self) -> None:
        """Look at the lock, and take, keep or give it back; an error goes to the log."""
        async with self._alone:
            why = ""
            try:
                why = await self._see()
            except psycopg.Error as error:
                why = reason(error)
                if time.monotonic() - self._seen > _LOCK:  # others may have it by now
                    self._leader = None
                    self._lose()
            if why and why != self._told:
                log.warning("the lock can be neither kept nor taken", extra={"fields": {"reason": why}})
            self._told = why

    async def _see(self) -> str:
        """Why nobody can lead; "": all is well."""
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
            if taken and self._eligible:  # else it is given back with the next look
                self.term, self._leads = taken[0][0], True
                self._leader = Leader(self.node_id, "", str(self._own["value"]))
                log.info("this server holds the lock", extra={"fields": {"term": self.term, "holder": self.node_id}})
                self._tell(Event.LEADER_GAINED)
        return ""

    def _lose(self) -> None:
        if self._leads:
            self._leads = False
            log.info("this server holds the lock no more", extra={"fields": {"term": self.term}})
            self._tell(Event.LEADER_LOST)

    def _tell(self, event: Event) -> None:
        for listener in self._listeners:
            listener(event)

    # -- its own connection: a busy pool must not cost the lock

    async def _ask(self, statement: str) -> list[tuple[Any, ...]]:
        """Raises psycopg.Error, also after `_PATIENCE` seconds: a database may hold its connections open and answer nothing."""
        asked = asyncio.ensure_future(self._execute(statement))
        try:
            done, _ = await asyncio.wait({asked}, timeout=_PATIENCE)
        except asyncio.CancelledError:
            await self._give_up(asked)
            raise
        if not done:
            await self._give_up(asked)
            raise psycopg.OperationalError("timeout expired")
        return asked.result()

    async def _give_up(self, asked: asyncio.Future[list[tuple[Any, ...]]]) -> None:
        """End the connection first: psycopg would wait for the database to confirm that it has cancelled the statement."""
        if self._connection is not None:
            self._connection.pgconn.finish()
            self._connection = None
        asked.cancel()
        await asyncio.gather(asked, return_exceptions=True)

    async def _execute(self, statement: str) -> list[tuple[Any, ...]]:
        if self._connection is None or self._connection.closed:
            self._connection = await psycopg.AsyncConnection.connect(self._target, autocommit=True)
            await self._connection.execute(f"SET statement_timeout = '{_PATIENCE}s'".encode())
        cursor = await self._connection.execute(statement.encode(), self._own)
        return await cursor.fetchall() if cursor.description else []
