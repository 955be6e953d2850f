# SPDX-License-Identifier: Apache-2.0
"""The autopilot loop on the leader, which tracks server health, applies one change at a time and reports the state.

The decisions are made in consensus/raft/autopilot.py.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Container, Mapping
from dataclasses import replace
from itertools import combinations

from holdfast.consensus.raft import autopilot as pure
from holdfast.consensus.raft.membership import with_role
from holdfast.consensus.replica.peer_health import PeerHealth
from holdfast.consensus.replica.replica import Replica
from holdfast.consensus.types import Configuration, Role
from holdfast.eventloop import clock
from holdfast.storage.types import AutopilotConfig, AutopilotState, ServerHealth

log = logging.getLogger("holdfast.storage.raft")

_READDRESS_RETRY_S = 5.0  # between attempts to reach a server at its advertised address
_ALIVE_TIMEOUT_S = 2.0  # time without a response before a server is no longer shown as alive
_MAX_ROUND_DELAY_S = 1.0  # a round that is later than this means that the machine or process was suspended


class Autopilot:
    """One server's autopilot, which runs a round every `interval` seconds. `config` may be set at any time."""

    def __init__(self, node_id: str, interval: float) -> None:
        self.config = AutopilotConfig()
        # server -> (its advertised but unreachable address, time of the next attempt)
        self._unreachable: dict[str, tuple[str, float]] = {}
        self._apart: frozenset[tuple[str, str]] = frozenset()  # disconnected pairs of voters, as last logged
        self._node_id = node_id
        self._since = self._began = self._ended = clock.now()  # start of leadership; start and end of the last round
        self._interval = interval
        self._silent: dict[str, float] = {}  # server -> seconds without a response, excluding suspensions

    def led_since(self, now: float) -> None:
        """Reset autopilot's record of how long each server has been silent, because this one was just elected."""
        self._since = self._began = self._ended = now
        self._silent = {}

    def _settings(self, watch: PeerHealth) -> pure.Settings:
        config = self.config
        return pure.Settings(
            config.cleanup_dead_servers,
            config.last_contact_threshold,
            config.dead_server_last_contact_threshold,
            config.max_trailing_logs,
            config.min_quorum,
            config.server_stabilization_time,
            watch.election_timeout,
        )

    def _observe(self, watch: PeerHealth) -> Mapping[str, pure.Health]:
        """Update when each other server became healthy, and return the health of all of them."""
        rules = self._settings(watch)
        for peer, health in watch.health().items():
            well = pure.healthy(health, watch.last_index, watch.term, rules)
            member = watch.configuration.member(peer)
            well = well and member is not None and watch.announced(peer) == member.address
            if member is not None and member.role is Role.LEARNER:
                well = well and pure.caught_up(health, rules)
            watch.note(peer, well)
        return watch.health()

    def _listen(self, servers: Mapping[str, pure.Health]) -> Mapping[str, pure.Health]:
        """Return the health of `servers`.

        The time since their last response is reduced by any time this process was paused.

        It could not have received responses then, so that time does not count against the others.
        """
        now = clock.now()
        awake = self._ended - self._began + min(now - self._ended, self._interval + _MAX_ROUND_DELAY_S)
        self._silent = {
            peer: min(health.contact_age, awake)
            if health.contact_age < now - self._began
            else self._silent.get(peer, 0.0) + awake
            for peer, health in servers.items()
        }
        self._began = now
        return {peer: replace(health, contact_age=self._silent[peer]) for peer, health in servers.items()}

    async def round(self, replica: Replica) -> None:
        """Run autopilot once: update the servers' health, and make at most one change to the cluster configuration.

        Raises ConsensusError if the change is rejected.
        """
        servers = self._listen(self._observe(replica.watch))
        try:
            await self._step(replica, servers)
        finally:
            self._ended = clock.now()

    async def _step(self, replica: Replica, servers: Mapping[str, pure.Health]) -> None:
        watch = replica.watch
        self._note_links(watch)
        if await self._note_format(replica) or await self._readdress(replica):
            return
        step = pure.reconcile(watch.configuration, servers, clock.now(), self._since, self._settings(watch))
        if isinstance(step, pure.Promote):
            _note("promote", step.node_id)
            await replica.proposals.change(lambda latest: _with_promotion(latest, step.node_id))
        elif isinstance(step, pure.Cleanup):
            _note("remove", step.node_id)
            await replica.remove(step.node_id)

    async def _note_format(self, replica: Replica) -> bool:
        """Update the highest data format that one member can read in the cluster configuration.

        This is needed after the member's version has changed.

        Return whether any member needed that.
        """
        watch = replica.watch
        for member in watch.configuration.members:
            said = watch.hello_of(member.node_id)
            if said is not None and said.format != member.format and said.format >= watch.configuration.format:
                log.info(
                    "autopilot",
                    extra={"fields": {"action": "note format", "server": member.node_id, "format": said.format}},
                )
                await replica.set_format(member.node_id, said.format)
                return True
        return False

    async def _readdress(self, replica: Replica) -> bool:
        """Commit the new address of one member that has moved, if it is reachable there. Return whether there was one.

        Until then the member counts as unhealthy. Others would dial its old address, and after further restarts some
        servers would no longer find each other.
        """
        watch = replica.watch
        members = watch.configuration.members
        for member in members:
            node_id, address = member.node_id, watch.announced(member.node_id)
            if address in ("", member.address):
                self._unreachable.pop(node_id, None)
                continue
            before, again = self._unreachable.get(node_id, ("", 0.0))
            if before == address and clock.now() < again:
                continue
            taken = any(other.address == address and other is not member for other in members)
            if (taken or node_id != self._node_id) and (why := await watch.unreachable(node_id, address)):
                self._unreachable[node_id] = (address, clock.now() + _READDRESS_RETRY_S)
                if before != address:
                    fields = {"peer": node_id, "announced": address, "committed": member.address, "reason": why}
                    log.error(
                        "a server announces a cluster address at which it cannot be reached", extra={"fields": fields}
                    )
                continue
            _note("readdress", node_id, address)
            await replica.set_address(node_id, address)
            return True
        return False

    def _note_links(self, watch: PeerHealth) -> None:
        """Log each pair of voters that have newly lost their connection to each other.

        The transport logs those of the leader.
        """
        apart = (
            frozenset(self._pairs_apart(watch))
            if clock.now() - self._since > _ALIVE_TIMEOUT_S
            else frozenset[tuple[str, str]]()
        )
        for one, other in sorted(apart - self._apart):
            fields = {"server": one, "other": other}
            log.warning("two voters have no connection to each other", extra={"fields": fields})
        self._apart = apart

    def _pairs_apart(self, watch: PeerHealth) -> list[tuple[str, str]]:
        here = sorted(v for v in watch.configuration.voters if v == self._node_id or watch.connected(v))
        return [pair for pair in combinations(here, 2) if not watch.linked(*pair)]

    def state(self, replica: Replica) -> AutopilotState | None:
        """Return the data for `autopilot/state`, or None if this server is not the leader."""
        watch = replica.watch
        if not watch.leading:
            return None
        servers = self._observe(watch)
        wall = time.time() - clock.now()
        rows = []
        well: dict[str, bool] = {}
        for member in watch.configuration.members:
            here = member.node_id == self._node_id
            health = servers.get(member.node_id)
            if not here and health is None:
                continue
            stable = self._since if health is None else health.stable_since
            settled = watch.announced(member.node_id) == member.address
            well[member.node_id] = replica.has_space(0) and settled if here else stable is not None
            status = "leader" if here else ("voter" if member.role is Role.VOTER else "non-voter")
            hello = watch.hello_of(member.node_id)
            rows.append(
                ServerHealth(
                    node_id=member.node_id,
                    address=member.address,
                    alive=health is None or (health.answered and health.contact_age < _ALIVE_TIMEOUT_S),
                    healthy=well[member.node_id],
                    last_contact=0.0 if health is None else health.contact_age if health.answered else None,
                    last_term=watch.term if health is None else health.last_term,
                    last_index=watch.last_index if health is None else health.match,
                    stable_since=wall + (stable if stable is not None else clock.now()),
                    status=status,
                    node_type="non-voter" if member.role is Role.NON_VOTER else "voter",
                    version=hello.version if hello else "",
                    sealed=not watch.unsealed(member.node_id),
                    api_addr=hello.api_addr if hello else "",
                    connected=here or watch.connected(member.node_id),
                    seals=hello.seals if hello else (),
                )
            )
        voters = sorted(watch.configuration.voters)
        unlinked = [pair for pair in combinations(voters, 2) if not watch.linked(*pair)]
        healthy = all(well.values()) and not unlinked
        disconnected = tuple((one, other) for one, other in unlinked if well.get(one) and well.get(other))
        unsealed = {row.node_id for row in rows if not row.sealed}
        tolerance = failure_tolerance(watch.configuration, well, unsealed, watch.linked)
        return AutopilotState(healthy, tolerance, self._node_id, tuple(rows), disconnected)


def failure_tolerance(
    configuration: Configuration,
    healthy: Mapping[str, bool],
    unsealed: Container[str],
    linked: Callable[[str, str], bool],
) -> int:
    """Return how many voters can fail, whichever they are, while an unsealed one can still become the leader.

    A sealed server votes, but never asks for votes. The result is only reported: no decision depends on it.
    """

    def gets_vote(candidate: str, voter: str) -> bool:
        return candidate in unsealed and linked(candidate, voter)

    candidates = [voter for voter in configuration.voters if healthy.get(voter) and voter in unsealed]
    spare_candidates = max(0, len(candidates) - 1)
    return min(spare_candidates, pure.failure_tolerance(configuration, healthy, gets_vote))


def _with_promotion(configuration: Configuration, node_id: str) -> Configuration:
    """Make a learner a voter, unless an operator has demoted or removed it while this change waited for another."""
    member = configuration.member(node_id)
    if member is None or member.role is not Role.LEARNER:
        return configuration
    return with_role(configuration, node_id, Role.VOTER)


def _note(action: str, node_id: str, address: str = "") -> None:
    log.info("autopilot", extra={"fields": {"action": action, "server": node_id, "address": address}})
