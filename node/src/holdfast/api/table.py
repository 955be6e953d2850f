# SPDX-License-Identifier: Apache-2.0
"""The one table of routes."""

from __future__ import annotations

from holdfast.api import (
    audit,
    auth,
    health,
    join,
    keys,
    mounted,
    mounts,
    policies,
    raft,
    rekey,
    root_token,
    seal,
    snapshot,
    system,
    tokens,
)
from holdfast.core.route import Route, Router

_FAMILIES = (seal, root_token, keys, rekey, health, system, join, raft, snapshot, mounts, policies, tokens, auth, audit)


def router() -> Router:
    """The table of this server."""
    rows = [row for family in _FAMILIES for row in family.ROUTES]
    return Router([*rows, Route("sys/*path", {}, "Unknown: there is nothing at this path.")], mounted.MOUNTS)
