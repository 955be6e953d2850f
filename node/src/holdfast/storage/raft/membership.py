# SPDX-License-Identifier: Apache-2.0
"""Membership for the `raft` backend: listing servers, forming or joining a cluster, changing it, and autopilot.

To remove or demote the leader, leadership is transferred first and the new leader makes the change.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Sequence

from holdfast.consensus import types as t
from holdfast.consensus.replica.replica import Replica
from holdfast.consensus.transport.hello import key_fingerprint
from holdfast.consensus.transport.transport import TransportError
from holdfast.eventloop import clock
from holdfast.storage.raft.autopilot import Autopilot
from holdfast.storage.raft.certificates import Certificates
from holdfast.storage.raft.failures import translated
from holdfast.storage.raft.lifecycle import RaftLifecycle
from holdfast.storage.raft.requests import NOT_LEADER, Requests
from holdfast.storage.types import (
    AutopilotConfig,
    AutopilotState,
    Event,
    Identity,
    MembershipRefused,
    OutcomeUnknown,
    Server,
    StorageError,
)

log = logging.getLogger("holdfast.storage.raft")

_REMOVE, _DEMOTE = "remove", "demote"


class Membership:
    """The `raft` backend's implementation of `RaftMembership`."""

    def __init__(self, life: RaftLifecycle, requests: Requests) -> None:
        self.node_id = life.settings.node_id
        self.cluster_addr = life.settings.cluster_addr
        self._life = life
        self._requests = requests
        self.certificates = Certificates(life, requests)
        self._autopilot = Autopilot(self.node_id, life.settings.autopilot_update_interval)
        requests.on(_REMOVE, lambda _, arguments: self._remove_here(str(arguments[0])))
        requests.on(_DEMOTE, lambda _, arguments: self._demote_here(str(arguments[0])))
        life.subscribe(self._note_leadership)
        life.periodic = self._tend

    # -- status

    def has_state(self) -> bool:
        """Return whether this server has ever formed or joined a cluster, even if it was removed since."""
        return self._life.has_state()

    def cluster_id(self) -> str:
        """Return the cluster's UUID, or "" if this server is not in a cluster."""
        return self._life.replica.cluster_id if self._life.replica is not None else ""

    def removed(self) -> bool:
        """Return whether this server was removed from its cluster."""
        return self._life.replica is not None and self._life.replica.removed

    def verification(self) -> t.Verification:
        """Return the last finished check of this server's own files."""
        return self._life.replica.verifier.result() if self._life.replica is not None else t.Verification()

    async def verify(self, max_age: float, wait: float) -> t.Verification:
        """Check and repair this server's own files. See `RaftMembership.verify`."""
        running = self._life.replica
        return await running.verifier.verify(max_age, wait) if running is not None else t.Verification()

    def servers(self) -> tuple[Server, ...]:
        """Return the servers of the configuration in effect."""
        running = self._life.replica
        if running is None:
            return ()
        return tuple(
            Server(
                m.node_id,
                m.address,
                m.role is t.Role.VOTER,
                m.node_id == running.leader_id,
                m.role is t.Role.NON_VOTER,
                m.format,
            )
            for m in running.configuration.members
        )

    def ca_pem(self) -> str:
        """Return the cluster's trusted CA certificates (PEM)."""
        running = self._life.replica
        return "\n".join(running.configuration.ca) if running is not None else ""

    @property
    def commit_index(self) -> int:
        """Return the highest index that this server knows to be committed."""
        return self._life.replica.commit_index if self._life.replica is not None else 0

    @property
    def applied_index(self) -> int:
        """Return the index of the last Raft log entry that this server has applied, or 0 if it is not in a cluster."""
        return self._life.replica.applied_index if self._life.replica is not None else 0

    # -- forming and joining

    async def bootstrap(self, identity: Identity) -> None:
        """Form a cluster of one voter and wait until this server leads it. See `RaftMembership.bootstrap`."""
        await self._life.bootstrap(identity)

    async def join(self, identity: Identity, servers: Sequence[Server]) -> None:
        """Start as a learner of an existing cluster, using the identity and servers from the leader's response."""
        await self._life.join(identity, servers)

    async def flush(self) -> None:
        """Make the commit index durable now, so that a sealed restart sees everything committed so far."""
        await self._life.need().flushed()

    # -- changes

    @property
    def reads(self) -> int:
        """Return the highest data format that this version can read. See `RaftMembership.reads`."""
        return t.FORMAT

    @property
    def format(self) -> int:
        """Return the data format that the cluster writes, or 0 without a cluster (docs/decisions/0014)."""
        return self._life.replica.configuration.format if self._life.replica is not None else 0

    async def finish_upgrade(self, limit: int | None = None) -> None:
        """Switch the cluster to the highest data format that every server can read, or at most to `limit`."""
        await translated(self._life.need().finish_upgrade(limit))

    async def add_server(
        self, node_id: str, address: str, permanent_non_voter: bool, reads: int = 0, public_key: bytes = b""
    ) -> None:
        """Add a learner or non-voter, replacing any member with the same ID. See `RaftMembership.add_server`."""
        running = self._life.need()
        old = running.configuration.member(node_id)
        role = t.Role.NON_VOTER if permanent_non_voter else t.Role.LEARNER
        if old is not None and old.role is t.Role.NON_VOTER:
            role = t.Role.NON_VOTER  # a wiped non-voter comes back as one until it is promoted
        if node_id == self.node_id:
            raise MembershipRefused(
                f"server {node_id} is the leader of this cluster: choose another node_id for the joining server"
            )
        key = key_fingerprint(public_key) if public_key else ""
        await translated(running.add(t.Member(node_id, address, role, max(t.BASE, reads), key)))

    async def remove_server(self, node_id: str) -> bool:
        """Remove a server, or return False if the ID is unknown. See `RaftMembership.remove_server`."""
        return await self._with_leader_moved(node_id, _REMOVE, self._remove_here)

    async def _remove_here(self, node_id: str) -> bool:
        running = self._life.need()
        if running.configuration.member(node_id) is None:
            return False
        return await translated(running.remove(node_id))

    async def promote(self, node_id: str) -> None:
        """Make a server a learner, which autopilot promotes to voter once it has caught up."""
        running = self._life.need()
        await translated(running.set_role(node_id, t.Role.LEARNER))

    async def demote(self, node_id: str) -> None:
        """Make a server a permanent non-voter. See `RaftMembership.demote`."""
        await self._with_leader_moved(node_id, _DEMOTE, self._demote_here)

    async def _demote_here(self, node_id: str) -> bool:
        running = self._life.need()
        return await translated(running.set_role(node_id, t.Role.NON_VOTER))

    async def _with_leader_moved(self, node_id: str, verb: str, act: Callable[[str], Awaitable[bool]]) -> bool:
        """Run `act(node_id)`. If `node_id` is this leader, transfer leadership and have the new leader do it."""
        running = self._life.need()
        if node_id != self.node_id:
            return await act(node_id)
        if len(running.configuration.voters) == 1:
            raise MembershipRefused("the last voter cannot be removed: a cluster needs at least one voter")
        await translated(running.transfer(None, 10.0))
        deadline = time.monotonic() + 10.0
        while time.monotonic() < deadline:
            leader = running.leader_id
            if leader is not None and leader != self.node_id:
                try:
                    ok, value = await self._requests.ask(leader, [verb, node_id])
                except TransportError as error:
                    raise OutcomeUnknown(f"leadership moved to {leader}, but it did not respond: {error}") from None
                if ok:
                    return bool(value)
                if ok is None:
                    raise OutcomeUnknown(str(value))
                if value != NOT_LEADER:
                    raise MembershipRefused(str(value))
            await asyncio.sleep(0.02)
        raise StorageError("leadership has moved away but no new leader was found: try again")

    # -- autopilot

    def _note_leadership(self, event: Event) -> None:
        if event is Event.LEADER_GAINED:
            self._autopilot.led_since(clock.now())

    def autopilot_state(self) -> AutopilotState | None:
        """Return the cluster's health, or None unless this server is the leader and knows it."""
        running = self._life.replica
        return self._autopilot.state(running) if running is not None and running.leads else None

    def set_autopilot(self, config: AutopilotConfig) -> None:
        """Apply these autopilot settings. See `RaftMembership.set_autopilot`."""
        self._autopilot.config = config

    async def _tend(self, running: Replica) -> None:
        if running.leads:
            try:
                await self._autopilot.round(running)
            except (StorageError, t.ConsensusError) as error:
                log.info("autopilot postponed a change", extra={"fields": {"reason": str(error)}})
