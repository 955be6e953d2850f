# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Whether every voter gets the log. Private to holdfast.raft.

Autopilot of OpenBao and Vault calls a server healthy that reaches the leader and is not reached by it. Such a server answers, and does not
count when another one is restarted or leaves. So an entry is written, and each server tells itself how far it has applied the log.
"""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ansible.module_utils.common.warnings import warn

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.models import ClusterView
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._api.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._api.workers import for_each
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, Forbidden, TimedOut, Unreachable

ENTRY = "cubbyhole/holdfast-check"  # what only this token sees, and what the policy default allows
ARRIVAL = 5.0  # seconds in which an entry reaches a server that gets the log


def proven(cluster: Cluster, view: ClusterView, urls: t.Mapping[str, str] | None = None, write: bool = True) -> ClusterView:
    """C(view), in which voters that answer and do not get the log are C(behind), and not healthy.

    C(urls): node_id -> API address, where it is not the one that the member has. Without C(write) the last entry that there is has to do.
    So it is, with a warning, when the token may not write one. Raises Unreachable or ApiError when no server accepts the entry.
    """
    leader = cluster.leader(confirm=False)
    if write:
        _write(leader)
    addresses = {server.node_id: (urls or {}).get(server.node_id) or server.api_address for server in view.voters if not server.leader}
    clients = {node_id: Client(url, cluster.settings.reading(url)) for node_id, url in addresses.items() if url}
    newest = 0  # the leader has applied the entry, or the entry would not be written

    def arrived() -> bool:
        nonlocal newest
        asked = list(clients)
        indexes = for_each([leader, *clients.values()], _applied)
        newest = newest or max(index or 0 for index in indexes)
        for node_id, index in zip(asked, indexes[1:]):
            if index is None or index >= newest:
                del clients[node_id]
        return not clients

    with contextlib.suppress(TimedOut):
        Waiter(ARRIVAL).until(arrived, bool, "the entry")
    marked = (dataclasses.replace(s, behind=True, healthy=False) if s.node_id in clients else s for s in view.servers)
    return dataclasses.replace(view, servers=tuple(marked))


def _write(leader: Client) -> None:
    """An entry of the log that changes nothing: what is removed is not there. It is written also where there is no room for values."""
    try:
        leader.delete(ENTRY)
    except Forbidden:
        warn(
            f"the token may not write to {ENTRY}, so the check that every server receives the log uses the last existing entry. Run the "
            "playbook policies to update holdfast-members, or give the token the policy default"
        )


def _applied(client: Client) -> int | None:
    """How far a server has applied the log. None when it is sealed or does not answer, which others judge."""
    try:
        return int(client.get("sys/leader").body.get("raft_applied_index") or 0)
    except (ApiError, Unreachable):
        return None
