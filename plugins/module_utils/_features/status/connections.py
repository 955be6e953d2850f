# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for the connections between the members. No I/O."""

from __future__ import annotations

import typing as t

from ..._base.products import HOLDFAST
from ..._cluster.models import hostport
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis

OPEN_PORT = "Let every member reach the cluster port of every other one (docs/start/firewalls.md)"


class BrokenConnection(t.NamedTuple):
    """A connection that fails. `origin` and `target` are node IDs, and `server` is the target's name."""

    origin: str
    target: str
    server: str
    cause: str
    has_substitute: bool = False  # holdfast also uses the connection that the other side opens.


def cluster_url(server: ServerFacts) -> str:
    """Return the address at which a server should accept other members now, or "" if it is down or that is unknown."""
    if not server.unsealed:
        return ""
    if server.member:
        return f"https://{server.member.address}"
    return "" if server.service else server.expected.cluster_addr


def can_test(origin: ServerFacts) -> bool:
    """Return whether a host's connections are those of its server, which may have a network of its own."""
    return bool(origin.report.pid) and origin.report.connections.get(cluster_url(origin)) == ""


def _failed_on_hosts(evidence: Evidence) -> t.Iterator[BrokenConnection]:
    view = evidence.observed.view
    servers = [server for server in evidence.servers if server.unsealed and (server.member or view is None)]
    for origin in filter(can_test, servers):
        for target in servers:
            url = cluster_url(target)
            reason = origin.report.connections.get(url)
            # The standbys need each other once their zone is active.
            if reason and (_votes(origin) or _votes(target) or evidence.controller.active_zone):
                cause = f"{origin.name} cannot reach {target.name} at its cluster address {hostport(url)} ({reason})"
                works_in_reverse = target.report.connections.get(cluster_url(origin)) == ""
                has_substitute = works_in_reverse and target.node.product == HOLDFAST.name
                yield BrokenConnection(_node_id(origin), _node_id(target), target.name, cause, has_substitute)


def broken_connections(evidence: Evidence) -> list[BrokenConnection]:
    """Return the needed connections that have failed on the hosts, and the others that autopilot reports."""
    view = evidence.observed.view
    broken = [connection for connection in _failed_on_hosts(evidence) if not connection.has_substitute]
    names = {_node_id(server): server.name for server in evidence.servers}
    known_pairs = [{connection.origin, connection.target} for connection in broken]
    down = {_node_id(server) for server in evidence.servers if not server.node.reachable}
    for one, other in view.disconnected if view else ():
        if {one, other} not in known_pairs and down.isdisjoint((one, other)):
            name = names.get(other, other)
            cause = f"{names.get(one, one)} and {name} are not connected, so neither can vote for the other"
            broken.append(BrokenConnection(one, other, name, cause))
    return broken


def failure_from_leader(evidence: Evidence, server: ServerFacts) -> str:
    """Return how the leader's connection to a server has failed, or "" if no test has shown that."""
    view = evidence.observed.view
    for connection in broken_connections(evidence):
        if view and connection.origin == view.leader_id and connection.server == server.name:
            return connection.cause
    return ""


def _node_id(server: ServerFacts) -> str:
    return server.member.node_id if server.member else server.expected.node_id


def _votes(server: ServerFacts) -> bool:
    return server.member.voter if server.member else not server.expected.non_voter


def no_connection(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find members that cannot reach each other. Between two followers, that shows only at the next election."""
    for connection in broken_connections(evidence):
        yield Diagnosis(connection.server, connection.cause, OPEN_PORT)


def one_way_connection(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find members of holdfast that depend on a connection in the other direction."""
    for connection in _failed_on_hosts(evidence):
        if connection.has_substitute:
            yield Diagnosis(connection.server, f"{connection.cause}; only the other direction works", OPEN_PORT)


def low_tolerance(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a fault that autopilot knows and does not name."""
    view = evidence.observed.view
    if view and view.has_hidden_fault:
        cause = (
            f"autopilot reports a failure tolerance of {view.failure_tolerance}, although the healthy voters would "
            f"give {view.spare_voters}"
        )
        yield Diagnosis("", cause, f"{OPEN_PORT}. After a change of the members, this ends within seconds")
