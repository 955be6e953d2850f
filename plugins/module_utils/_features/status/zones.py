# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for the loss of a zone, and the lag of a standby site. No I/O."""

from __future__ import annotations

import collections
import typing as t

from .evidence import Evidence, ServerFacts
from .finding import Diagnosis


def zone_has_quorum(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find zones without which the other voters have no quorum. With an active zone, that is intended."""
    view = evidence.observed.view
    if view is None or evidence.controller.active_zone:
        return
    voters = [server for server in evidence.servers if server.member and server.member.voter]
    voters_by_zone = collections.Counter(server.expected.zone for server in voters if server.expected.zone)
    for zone, count in sorted(voters_by_zone.items()):
        if len(view.voters) - count < view.majority:
            yield Diagnosis(
                "",
                f"the loss of the zone {zone} would end the quorum: it has {count} of the {len(view.voters)} voters",
                "Spread the voters over three zones, or prepare a standby site (docs/operate/sites.md)",
            )


def _standbys(evidence: Evidence) -> list[ServerFacts]:
    """Return the servers outside the leader's zone. That is the active zone, unless a switchover is due."""
    return [server for server in evidence.servers if server.expected.zone != _leading_zone(evidence)]


def _leading_zone(evidence: Evidence) -> str:
    for server in evidence.servers:
        if server.member and server.member.leader:
            return server.expected.zone
    return evidence.controller.active_zone


def _receives_log(server: ServerFacts) -> bool:
    if server.member is None or server.member.healthy is False:
        return False
    return server.unsealed or server.sealed_voter


def no_standby(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find an active zone that has the only current copy of the data."""
    if not evidence.controller.active_zone or evidence.observed.view is None:
        return
    standbys = _standbys(evidence)
    if any(map(_receives_log, standbys)):
        return
    if standbys:
        remedy = f"Bring back {', '.join(server.name for server in standbys)}, and the link between the sites"
    else:
        remedy = "Add hosts in another zone, or let the lost ones join again (docs/operate/sites.md)"
    zone = _leading_zone(evidence)
    yield Diagnosis("", f"no standby receives the log, so only the zone {zone} has the latest writes", remedy)


def lag_lines(evidence: Evidence) -> list[str]:
    """Return the line that says how many log entries each standby is behind, if there is an active zone."""
    view = evidence.observed.view
    if not evidence.controller.active_zone or view is None or view.leader is None:
        return []
    applied = [node.applied_index for node in evidence.nodes if node.is_leader and node.applied_index]
    newest = applied[0] if applied else view.leader.last_index
    lags = []
    for server in _standbys(evidence):
        index = (server.node.applied_index or server.member.last_index) if server.member else None
        lag = max(0, newest - index) if newest and index else "unknown"
        lags.append(f"{server.name} {lag}")
    return [f"active zone: {_leading_zone(evidence)}; standby lag in log entries: {', '.join(lags) or 'no standby'}"]
