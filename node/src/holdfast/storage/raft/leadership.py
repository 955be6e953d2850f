# SPDX-License-Identifier: Apache-2.0
"""High availability for the `raft` backend: leader status, leadership transfer and request forwarding."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from holdfast.consensus import types as t
from holdfast.consensus.replica.replica import Replica
from holdfast.storage.raft.failures import translated
from holdfast.storage.raft.forwarding import Forwarding
from holdfast.storage.raft.lifecycle import RaftLifecycle
from holdfast.storage.raft.requests import Requests
from holdfast.storage.types import Body, Event, ForwardHandler, Leader

log = logging.getLogger("holdfast.storage.raft")

_HOLD_OFF_S = 10.0  # time without campaigning after a step-down (reference/api.md: Status)


class Leadership:
    """The `raft` backend's implementation of `HighAvailability`."""

    def __init__(self, life: RaftLifecycle, requests: Requests) -> None:
        self.node_id = life.settings.node_id
        self._life = life
        self._forwarding = Forwarding(life, requests)
        self._leaving: asyncio.Task[None] | None = None

    def is_leader(self) -> bool:
        """Return whether this server is the leader and is up to date, so that it may serve requests."""
        running = self._life.replica
        return running is not None and running.leads

    @property
    def term(self) -> int:
        """Return the current Raft election term, or 0 if this server is not in a cluster."""
        return self._life.replica.term if self._life.replica is not None else 0

    def leader(self) -> Leader | None:
        """Return the current leader, or None if it is unknown.

        Raft forgets a silent leader only when it campaigns, which a sealed server or a non-voter never does.
        """
        running = self._life.replica
        if running is None or running.leader_id is None or running.leader_silent:
            return None
        leader_id = running.leader_id
        if leader_id == self.node_id:
            return Leader(self.node_id, self._life.settings.cluster_addr, self._life.settings.api_addr)
        member = running.configuration.member(leader_id)
        hello = running.watch.hello_of(leader_id)
        address = member.address if member else (hello.address if hello else "")
        return Leader(leader_id, address, hello.api_addr if hello else "")

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        """Register `listener` for all future events. See `HighAvailability.subscribe`."""
        self._life.subscribe(listener)

    def set_eligible(self, eligible: bool) -> None:
        """Set whether this server may lead. A leader that becomes ineligible transfers leadership or resigns."""
        self._life.eligible = eligible
        running = self._life.replica
        if running is None:
            return
        running.set_eligible(eligible)
        if not eligible and running.is_elected:
            if len(running.configuration.voters) == 1:
                running.resign()
                self._life.changed()
            elif self._leaving is None or self._leaving.done():
                self._leaving = asyncio.create_task(self._leave(running))

    async def _leave(self, running: Replica) -> None:
        try:
            await running.transfer(None, 3.0)
        except t.ConsensusError as error:
            log.warning("leadership given up without a successor", extra={"fields": {"reason": str(error)}})
            running.resign()

    async def transfer_leadership(self, to: str | None = None, timeout: float = 10.0) -> None:
        """Transfer leadership to `to`, or to the most up-to-date unsealed voter."""
        await translated(self._life.need().transfer(to, timeout))

    def can_elect(self) -> bool:
        """Return whether enough servers are reachable to elect a leader soon. See `HighAvailability.can_elect`."""
        running = self._life.replica
        return running is not None and running.majority_connected()

    async def step_down(self) -> None:
        """Give up leadership, by transfer if possible. See `HighAvailability.step_down`."""
        running = self._life.need()
        if not running.is_elected:
            return
        hold_off_s = _HOLD_OFF_S if len(running.configuration.voters) > 1 else 0.0
        running.hold_off(hold_off_s)  # The successor may lose its election while the transfer waits for it.
        try:
            await running.transfer(None, 5.0)
        except t.ConsensusError:
            running.resign()
        running.hold_off(hold_off_s)

    async def stop(self) -> None:
        """Cancel a leadership transfer that is in progress."""
        if self._leaving is not None:
            self._leaving.cancel()
            await asyncio.gather(self._leaving, return_exceptions=True)
            self._leaving = None

    async def forward(self, head: bytes, body: Body, time_left: float | None) -> tuple[bytes, Body]:
        """Forward a request to the leader's handler, and return the head and body of the response."""
        return await self._forwarding.forward(head, body, time_left)

    def on_forward(self, handler: ForwardHandler) -> None:
        """Register the handler that serves forwarded requests on the leader. See `HighAvailability.on_forward`."""
        self._forwarding.handler = handler

    @property
    def revision(self) -> int | None:
        """Return a number that changes whenever a key that servers cache (`BackendContext.kept`) is written."""
        running = self._life.replica
        return running.written if running is not None and running.leader_connected else None

    async def standby_read_barrier(self) -> float:
        """Wait until this standby has caught up with the leader, so that a read is linearizable."""
        return await self._forwarding.standby_read_barrier()
