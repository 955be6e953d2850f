# SPDX-License-Identifier: Apache-2.0
"""The complete route table, assembled from all modules of the API."""

from __future__ import annotations

from holdfast.api import (
    audit,
    health,
    join,
    keys,
    leases,
    locked_users,
    metrics,
    mounted,
    mounts,
    policies,
    raft,
    rekey,
    remount,
    root_token,
    seal,
    snapshot,
    system,
    tools,
    tune,
    upgrade,
    verify,
    wrapping,
)
from holdfast.core.router import Route, Router

_FAMILIES = (
    seal,
    root_token,
    keys,
    rekey,
    health,
    system,
    join,
    raft,
    verify,
    snapshot,
    tune,
    mounts,
    remount,
    policies,
    leases,
    tools,
    locked_users,
    wrapping,
    audit,
    metrics,
    mounted,
)


def router() -> Router:
    """Build the router for all of the server's routes."""
    rows = [row for family in _FAMILIES for row in family.ROUTES]
    return Router(
        [*rows, upgrade.route(rows), Route("sys/*path", {}, "Unknown: there is nothing at this path.")], mounted.MOUNTS
    )
