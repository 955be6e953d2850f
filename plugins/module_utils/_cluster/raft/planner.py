# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A planner that orders membership changes into safe steps. This module does no I/O.

These invariants hold in any order of events, and wherever a run is interrupted:

- One member changes at a time, and the next step depends only on the current view. Running again after an interruption
  therefore finishes the same plan.
- After every step, the healthy voters form a quorum of the remaining voters (unless forced), and at least one voter
  remains.
- The whole plan is checked before its first step, so a plan that cannot finish never starts.
- A restart is treated like a removal: the other voters must form a quorum that is known to be healthy and unsealed.
  Unknown health counts as unhealthy.

Dead servers are removed first, because they only reduce the failure tolerance. Next, learners become voters. Live
servers are removed last: non-voters, then voters, then the leader after a leadership transfer.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base import overrides
from ..._base.errors import Refused
from ..models import NON_VOTER, VOTER, ClusterView, Server

ABSENT = "absent"

Wanted = t.Mapping[str, str]


@dataclasses.dataclass(frozen=True)
class Step:
    """One action on one member: `wait`, `promote`, `demote`, `transfer` (leadership away from it) or `remove`."""

    action: str
    node_id: str

    def __str__(self) -> str:
        return f"{self.action} {self.node_id}"


def plan(view: ClusterView, wanted: Wanted, force: bool = False) -> list[Step]:
    """Return the steps that safely change the current membership `view` into `wanted`.

    `wanted` maps node IDs to `voter`, `non_voter` or `absent`. Other members stay as they are. Raises Refused if a step
    would be unsafe or a wanted server is not a member.
    """
    steps: list[Step] = []
    while True:
        step = next_step(view, wanted, force)
        if step is None:
            return steps
        steps.append(step)
        view = after(view, step, wanted)


def next_step(view: ClusterView, wanted: Wanted, force: bool = False) -> Step | None:
    """Return the next step from the membership `view` towards `wanted`, or None if there is nothing left to change.

    Raises Refused if that step is unsafe or a wanted server is not a member.
    """
    unknown_ids = sorted(node_id for node_id, role in wanted.items() if role != ABSENT and view.get(node_id) is None)
    if unknown_ids:
        raise Refused(f"not a member of this cluster: {', '.join(unknown_ids)}; let them join first, with raft_join")
    for candidate in _candidates(view, wanted):
        _check(view, candidate, wanted, force)
        return candidate
    return None


def after(view: ClusterView, step: Step, wanted: Wanted) -> ClusterView:
    """Predict the cluster's membership after `step` has been applied to `view`."""
    server = view.get(step.node_id)
    if step.action == "remove":
        return view.without(step.node_id)
    if step.action == "transfer":
        return view.led_by(_successors(view, wanted, step.node_id)[0].node_id)
    if server is None:
        return view
    if step.action == "demote":
        return view.having(dataclasses.replace(server, voter=False, permanent_non_voter=True, unseen=False))
    if step.action == "promote":
        return view.having(dataclasses.replace(server, permanent_non_voter=False))
    return view.having(dataclasses.replace(server, voter=True, permanent_non_voter=False))


def check_transfer(view: ClusterView, leader: str, wanted: Wanted | None = None) -> None:
    """Raise Refused if no other healthy voter could take over from `leader`."""
    if not _successors(view, wanted or {}, leader):
        if _successors(_assume_healthy(view), wanted or {}, leader):
            raise _unknown_health_error(view)
        raise Refused(
            f"{leader} leads, and no other healthy voter remains to take over{view.faults}; start, unseal or add a "
            "voter first"
        )


def check_restart(
    view: ClusterView | None, serving: t.Mapping[str, bool | None], node_id: str, alone: bool = False, unknown: str = ""
) -> None:
    """Raise Refused if it is unsafe to restart `node_id` now. The arguments are those of `restart_risk`."""
    if obstacle := restart_risk(view, serving, node_id, alone, unknown):
        raise Refused(f"{node_id} is not restarted: {obstacle}")


def restart_risk(
    view: ClusterView | None, serving: t.Mapping[str, bool | None], node_id: str, alone: bool = False, unknown: str = ""
) -> str:
    """Return why it is unsafe to restart `node_id` now, or "".

    - `view`: the membership, or None if it cannot be read. `unknown` then gives the reason.
    - `serving`: whether each member is unsealed. None or a missing entry means unreachable.
    - `alone`: whether this is the only server in the inventory.
    """
    if view is None or view.leader is None:
        if alone and serving.get(node_id) is None:
            return ""  # it is unreachable, and no other server depends on it
        cause = f" ({unknown})" if unknown else ""
        return f"the membership cannot be read, so it is not known whether the others keep a quorum without it{cause}"
    server = view.get(node_id)
    if server is None:
        return describe_unknown(view, [node_id])
    if not server.voter:
        return ""
    if cut_off := view.without(node_id).behind:
        return cut_off
    others = [other for other in view.voters if other.node_id != node_id]
    unable = inabilities(others, serving)
    able_count = len(others) - len(unable)
    # With one or two voters, a restart always interrupts the service. All other voters must be able to resume after it.
    needed = view.majority if len(view.voters) > 2 else len(others)
    if able_count < needed:
        health_note = f"; {view.silence}" if view.unknown else ""
        return (
            f"{able_count} of the {len(others)} other voters would be left, and {needed} are needed "
            f"({', '.join(unable)}){health_note}{_unmatched_note(view, serving)}"
        )
    if len(view.voters) > 2 and server.healthy and (view.failure_tolerance or 0) < 1:
        pairs = "".join(f"; {one} and {other} are not connected" for one, other in view.disconnected)
        return f"autopilot does not report a failure tolerance of at least 1{pairs}"
    return ""


def _unmatched_note(view: ClusterView, serving: t.Mapping[str, bool | None]) -> str:
    """Return advice if a voter without a known address may be one of the unsealed servers, or else ""."""
    unmatched = [name for name, is_unsealed in serving.items() if is_unsealed and view.get(name) is None]
    if not unmatched or all(voter.node_id in serving for voter in view.voters):
        return ""
    return (
        f"; no member matches the unsealed {', '.join(unmatched)}, so name servers by their node_id (holdfast_node_id)"
    )


def describe_unknown(view: ClusterView, node_ids: t.Sequence[str]) -> str:
    """Return the error message for `node_ids` that are not members. Acting on an unknown server is never safe."""
    members = ", ".join(f"{server.node_id} ({server.api_address or server.address})" for server in view.servers)
    verb = "is no member" if len(node_ids) == 1 else "are no members"
    return (
        f"{', '.join(node_ids)} {verb} of this cluster, which has {members}; name servers by their node_id "
        "(holdfast_node_id)"
    )


def inabilities(voters: t.Iterable[Server], serving: t.Mapping[str, bool | None]) -> list[str]:
    """Describe each voter that could not help keep a quorum during a restart, such as "n2 does not respond"."""
    reasons = []
    for voter in voters:
        if serving.get(voter.node_id) is None:
            reasons.append(f"{voter.node_id} does not respond")
        elif not serving[voter.node_id]:
            reasons.append(f"{voter.node_id} is sealed or empty")
        elif voter.healthy is None:
            reasons.append(f"{voter.node_id} is not known to be healthy")
        elif not voter.healthy:
            reasons.append(f"{voter.node_id} is not healthy")
    return reasons


def _candidates(view: ClusterView, wanted: Wanted) -> t.Iterator[Step]:
    """Yield the membership changes that are still needed to get from `view` to `wanted`, in order of priority."""
    to_remove = [member for member in view.servers if wanted.get(member.node_id) == ABSENT]
    dead = [member for member in to_remove if member.healthy is False]
    for server in sorted(dead, key=lambda member: member.voter):
        yield Step("remove", server.node_id)
    wanted_voters = [member for member in view.servers if wanted.get(member.node_id) == VOTER]
    for server in wanted_voters:
        if server.permanent_non_voter:  # A voter with this mark would lose its vote later.
            yield Step("promote", server.node_id)
    for server in wanted_voters:
        if not server.voter:
            yield Step("wait", server.node_id)
    to_demote = [member for member in view.servers if wanted.get(member.node_id) == NON_VOTER and _would_vote(member)]
    for server in to_demote:
        if not server.leader:
            yield Step("demote", server.node_id)
    for server in sorted(to_remove, key=lambda member: member.voter):
        if not server.leader:
            yield Step("remove", server.node_id)
    for server in to_remove + to_demote:
        # The last voter has no successor. Yield its removal, whose check gives the clearer error.
        action = "transfer" if len(view.voters) > 1 else "remove"
        yield Step(action, server.node_id)


def _would_vote(server: Server) -> bool:
    """Return whether the server is a voter or may be promoted to one.

    A server that autopilot does not list yet counts too, because OpenBao forgets that such a server joined as a
    non-voter.
    """
    return server.voter or server.permanent_non_voter is False or server.unseen


def _successors(view: ClusterView, wanted: Wanted, leader: str) -> list[Server]:
    able = [server for server in view.without(leader).voters if server.healthy and not server.sealed]
    return [server for server in able if wanted.get(server.node_id, VOTER) == VOTER]


def _check(view: ClusterView, step: Step, wanted: Wanted, force: bool) -> None:
    """Raise Refused if the membership change `step` would endanger the quorum, or leave no voter that can lead."""
    server = view.get(step.node_id)
    if step.action == "transfer":
        check_transfer(view, step.node_id, wanted)
        return
    if step.action == "promote" and server is not None and server.healthy is False and not force:
        raise Refused(
            f"{step.node_id} is not healthy, so it is not promoted: as a voter it would only raise the quorum size"
        )
    if step.action not in ("remove", "demote") or server is None or not server.voter:
        return
    rest = after(view, step, wanted)
    reason = view.faults
    if not rest.voters:
        raise Refused(
            f"{step.node_id} is the last voter; a cluster without voters is lost, so it is never {step.action}d"
        )
    if force:
        return
    is_safe = view.has_quorum and rest.has_quorum
    may_be_safe = _assume_healthy(view).has_quorum and _assume_healthy(rest).has_quorum
    if may_be_safe and not is_safe:
        raise _unknown_health_error(view)
    if not view.has_quorum:
        raise Refused(
            f"only {view.healthy_voters} of {len(view.voters)} voters are known to be healthy{reason}, which is not a "
            "quorum: no change of membership can be committed; bring servers back first, or recover the quorum"
        )
    if not rest.has_quorum:
        raise Refused(
            f"after {step.action} of {step.node_id} only {rest.healthy_voters} of {len(rest.voters)} voters would be "
            f"known to be healthy{reason}, which is not a quorum; bring servers back or remove the dead ones first, "
            f"or use force (in the playbook shrink: {overrides.UNHEALTHY_VOTERS.setting})",
            overrides.UNHEALTHY_VOTERS.symptom,
        )


def _assume_healthy(view: ClusterView) -> ClusterView:
    """Return the view with every server of unknown health assumed to be healthy."""
    servers = tuple(dataclasses.replace(server, healthy=server.healthy is not False) for server in view.servers)
    return dataclasses.replace(view, servers=servers)


def _unknown_health_error(view: ClusterView) -> Refused:
    """Return the error for a membership change that is blocked only because the health of some servers is unknown.

    Unlike the error for quorum loss, it does not advise a recovery.
    """
    unknown = ", ".join(view.unknown)
    return Refused(
        f"no further change of the membership is known to be safe, since {unknown} cannot be known to be healthy: "
        f"{view.silence}"
    )
