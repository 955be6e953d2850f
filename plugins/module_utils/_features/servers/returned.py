# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check of the data key on servers of OpenBao or Vault that were sealed or stopped."""

from __future__ import annotations

import typing as t

from ..._base.waiter import Waiter
from ..._cluster import module_base
from ..._cluster.session import Cluster
from . import data_key
from .preflight import ELECTION_WAIT_S


class Returned(t.NamedTuple):
    """The state of each server, and the time at which the data key was replaced, unless the token `is_denied` that."""

    states: dict[str, data_key.KeyState]
    rotated_at: str
    is_denied: bool


def read_returned(
    caller: module_base.Caller, members: t.Mapping[str, str], node_ids: t.Sequence[str], check_restart: bool = False
) -> Returned:
    """Wait until these servers have caught up, because only a restart after that loads a missed key.

    `members` has the API address of each node ID. `check_restart` also runs the restart check for each server that may
    lack the key, which needs a token.
    """
    settings = module_base.settings_of(caller, needs_token=False, extra_urls=members.values())
    timeout = caller.params["wait_timeout"]
    cluster = Cluster(caller.params["url"], settings, min(ELECTION_WAIT_S, timeout))
    key, states = data_key.examine(cluster, {node_id: members[node_id] for node_id in node_ids}, Waiter(timeout))
    if check_restart and not caller.check_mode:
        for node_id, state in states.items():
            if not state["has_key"] and not state["obstacle"]:
                state["obstacle"] = data_key.restart_obstacle(cluster, members, node_id, Waiter(timeout))
    return Returned(states, key.rotated_at, key.is_denied)
