# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Keeping the members' roles through a restore.

OpenBao lists its non-voters in its data, so a snapshot brings its own list, and autopilot then promotes and demotes
members to match it. A restore leaves the roles of holdfast and Vault alone.
"""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import Forbidden, RaftError
from ..._base.text import grouped
from ..._base.waiter import Waiter
from ..._http.client import Client
from .. import capabilities, token
from ..models import NON_VOTER, VOTER, ClusterView, Server
from ..session import RAFT, Cluster
from . import membership
from .planner import Step, Wanted

# For each member that does not get its role back, the reason. The key is its node ID.
Obstacles = dict[str, str]

TIMEOUT_S = 60.0  # By default, autopilot gives a vote back within 20 seconds. The standbys need the remaining time.
NOT_WAITING = "wait is false"
SEALED = "the restore seals every server"
FAILED = "the restore has not finished"
INVALID_TOKEN = "the token is not valid in the snapshot"
DENIED = "the token may not change roles (policy holdfast-members)"


def replaced(members: t.Sequence[Server], listed_now: t.Collection[str] | None, listed: t.Collection[str]) -> Wanted:
    """Return the present role of each member whose role the snapshot would change.

    `listed` has the snapshot's non-voters, and `listed_now` the cluster's. If the token may not read them, `listed_now`
    is None and `members` is empty.
    """
    if members:
        roles = {member.node_id: _role(member, listed_now) for member in members}
    elif listed_now is not None:
        roles = {**dict.fromkeys(listed, VOTER), **dict.fromkeys(listed_now, NON_VOTER)}
    else:
        return {}
    return {node_id: role for node_id, role in sorted(roles.items()) if (role == NON_VOTER) != (node_id in listed)}


def _role(member: Server, listed_now: t.Collection[str] | None) -> str:
    """Return the role that a member has, or that it is about to get as a learner."""
    if member.voter:
        return VOTER
    if listed_now is not None and member.node_id in listed_now:
        return NON_VOTER
    if member.permanent_non_voter is None:
        return NON_VOTER if listed_now is None else VOTER
    return NON_VOTER if member.permanent_non_voter else VOTER


def is_permitted(leader: Client, roles: Wanted) -> bool:
    """Return False if the token is known to lack a permission that `put_back` needs."""
    steps = [Step("promote" if role == VOTER else "demote", node_id) for node_id, role in roles.items()]
    try:
        capabilities.check(leader, {f"{RAFT}/configuration": ("read",), **membership.needs(steps)})
    except Forbidden:
        return False
    return True


def put_back(cluster: Cluster, roles: Wanted, waiter: Waiter) -> Obstacles:
    """Give members the `roles` that a restore has replaced, and return those for which that has failed.

    One member's failure does not stop the others. All requests are sent before the first wait, and those for non-voters
    first, because autopilot is about to give them a vote.
    """
    patience = waiter.at_most(TIMEOUT_S)
    node_ids = sorted(roles, key=lambda node_id: roles[node_id] == VOTER)
    obstacles: Obstacles = {}
    for is_requested in (False, True):
        for node_id in [node_id for node_id in node_ids if node_id not in obstacles]:
            try:
                _set_role(cluster, node_id, roles[node_id], patience, is_requested)
            except Forbidden:
                obstacles[node_id] = _denial(cluster)
            except RaftError as exc:
                obstacles[node_id] = str(exc)
    return obstacles


def _set_role(cluster: Cluster, node_id: str, role: str, waiter: Waiter, is_requested: bool) -> None:
    """Request a member's role. With `is_requested`, an earlier call has done that, so wait for the result."""
    view = waiter.retry(cluster.view, "the membership", membership.NOT_YET)
    if not is_requested:
        view = _as_restored(view, node_id, role)
    change = membership.decide(cluster, view, {node_id: role}, waiter)
    membership.perform(cluster, change, waiter, wait=is_requested)


def _as_restored(view: ClusterView, node_id: str, role: str) -> ClusterView:
    """Return `view` as the restore has left it, with the opposite of `role`. Autopilot reports that only later."""
    member = view.get(node_id)
    if member is None:
        return view
    return view.having(dataclasses.replace(member, permanent_non_voter=role == VOTER))


def _denial(cluster: Cluster) -> str:
    try:
        return DENIED if token.is_known(cluster.leader(confirm=False)) else INVALID_TOKEN
    except RaftError as exc:
        return str(exc)


def by_role(roles: Wanted, obstacles: Obstacles) -> dict[str, list[str]]:
    """Return the node IDs in `obstacles` by the role that they should have, or nothing if there are none."""
    if not obstacles:
        return {}
    return {role: [node_id for node_id in obstacles if roles[node_id] == role] for role in (VOTER, NON_VOTER)}


def warning(roles: Wanted, obstacles: Obstacles) -> str:
    """Return the warning about the members that do not get their `roles` back."""
    node_ids = by_role(roles, obstacles)
    effects = []
    if node_ids[NON_VOTER]:
        effects.append(f"gives a vote to {', '.join(node_ids[NON_VOTER])}")
    if node_ids[VOTER]:
        effects.append(f"takes the vote from {', '.join(node_ids[VOTER])}")
    reasons = "; ".join(grouped(obstacles.items()))
    return (
        f"the snapshot has other non-voters than this cluster, so OpenBao {' and '.join(effects)}. This task cannot "
        f"prevent that: {reasons}. After the restore, set the roles with raft_peer"
    )
