# SPDX-License-Identifier: Apache-2.0
"""Autopilot's choice of the next configuration change (reference/api.md: Autopilot). This module does no I/O.

Each call returns at most one change. Promotions come first, followed by dead server cleanup if it is enabled. Cleanup
removes failed non-voters before failed voters. It removes no voter if half or more of them have failed, and never goes
below `min_quorum`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import combinations

from holdfast.consensus.types import Configuration, Role

_MAX_ENUMERATED_VOTERS = 15  # above this many voters, failure combinations are not enumerated


@dataclass(frozen=True, slots=True)
class Health:
    """The health of one server as the leader sees it. Times are seconds on the leader's monotonic clock."""

    contact_age: float  # seconds since its last response; 0 for the leader itself
    answered: bool  # whether it has responded in this term
    last_index: int
    last_term: int
    match: int
    stable_since: float | None
    writable: bool = True  # whether its disk has space for entries
    behind: float = 0.0  # lag of its log or state in seconds (`Progress.behind`)


@dataclass(frozen=True, slots=True)
class Settings:
    """Autopilot's settings, with durations in seconds. See `storage.types.AutopilotConfig`."""

    cleanup_dead_servers: bool
    last_contact_threshold: float
    dead_server_last_contact_threshold: float
    max_trailing_logs: int
    min_quorum: int
    server_stabilization_time: float
    election_timeout: float


@dataclass(frozen=True, slots=True)
class Promote:
    """A decision to promote a learner to voter."""

    node_id: str


@dataclass(frozen=True, slots=True)
class Cleanup:
    """A decision to remove a dead server."""

    node_id: str


def healthy(health: Health, leader_last: int, term: int, settings: Settings) -> bool:
    """Return whether a server is responsive, has disk space, is not in a later term and is not too far behind."""
    return (
        health.answered
        and health.writable
        and health.contact_age <= settings.last_contact_threshold
        and health.last_term <= term
        and leader_last - health.match <= settings.max_trailing_logs
    )


def caught_up(health: Health, settings: Settings) -> bool:
    """Return whether a learner is close enough to the leader to be promoted.

    As a voter it must not delay commits for longer than an election would (dissertation §4.2.1).
    """
    return health.behind <= settings.election_timeout


def failure_tolerance(
    configuration: Configuration, well: Mapping[str, bool], linked: Callable[[str, str], bool] = lambda one, other: True
) -> int:
    """Return how many more voters can fail, in the worst case, while a leader can still be elected.

    `well` maps each node ID to whether that server is healthy. `linked(a, b)` says whether two servers are connected. A
    server can lead if it is healthy and forms a quorum with the healthy voters that it is connected to.
    """
    voters = configuration.voters
    alive = frozenset(v for v in voters if well.get(v))
    majority = len(voters) // 2 + 1

    def can_lead(left: frozenset[str]) -> bool:
        return any(sum(other == one or linked(one, other) for other in left) >= majority for one in left)

    if all(linked(one, other) for one, other in combinations(sorted(alive), 2)) or len(alive) > _MAX_ENUMERATED_VOTERS:
        return max(0, len(alive) - majority) if can_lead(alive) else 0
    tolerance = 0
    while all(can_lead(alive - set(failed)) for failed in combinations(sorted(alive), tolerance + 1)):
        tolerance += 1
    return tolerance


def reconcile(
    configuration: Configuration,
    servers: Mapping[str, Health],
    now: float,
    leader_since: float,
    settings: Settings,
) -> Promote | Cleanup | None:
    """Return autopilot's next action: promote a learner, remove a dead server, or None.

    `servers` holds the health of every member except the leader.
    """
    fresh = now - leader_since < settings.server_stabilization_time
    for member in configuration.members:
        health = servers.get(member.node_id)
        if member.role is not Role.LEARNER or health is None or health.stable_since is None:
            continue
        stable = now - health.stable_since >= settings.server_stabilization_time
        # A new leader has no stability history yet, so it does not make a new cluster wait (reference/api.md:
        # Autopilot).
        if (stable or fresh) and caught_up(health, settings):
            return Promote(member.node_id)
    if not settings.cleanup_dead_servers:
        return None
    limit = settings.dead_server_last_contact_threshold
    dead = [m for m in configuration.members if m.node_id in servers and servers[m.node_id].contact_age > limit]
    dead.sort(key=lambda m: m.role is Role.VOTER)
    voters = configuration.voters
    dead_voters = sum(1 for m in dead if m.role is Role.VOTER)
    for member in dead:
        if member.role is not Role.VOTER:
            return Cleanup(member.node_id)
        if dead_voters <= (len(voters) - 1) // 2 and len(voters) - 1 >= max(3, settings.min_quorum):
            return Cleanup(member.node_id)
    return None
