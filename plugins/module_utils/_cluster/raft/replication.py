# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A check that every voter receives the Raft log.

OpenBao's and Vault's autopilot calls a server healthy if it can reach the leader, even if the leader cannot reach it.
Such a server responds to requests, but cannot help form a quorum when another one restarts or leaves. This check writes
a log entry and asks each server for its applied index.
"""

from __future__ import annotations

import dataclasses
import http
import typing as t

from ansible.module_utils.common.warnings import warn

from ..._base import server_texts
from ..._base.errors import ApiError, Forbidden, Unreachable
from ..._base.waiter import Waiter
from ..._http.client import Client
from ..models import ClusterView
from ..session import RAFT, Cluster
from ..workers import for_each

ENTRY = "cubbyhole/holdfast-check"  # private to the token, and allowed by the default policy
WRAPPING_TTL = "1s"
NOTHING_APPLIED = -1  # the index of a server that fails to report one
REPLICATION_TIMEOUT_S = 5.0  # seconds for the entry to reach every voter


def proven(
    cluster: Cluster, view: ClusterView, urls: t.Mapping[str, str] | None = None, write: bool = True, timeout: float = 0
) -> ClusterView:
    """Test that every voter receives the Raft log, and return the membership `view` with the result.

    Reachable voters that fail the test are marked `behind` and unhealthy. The test writes a log entry that changes
    nothing. Without `write`, the latest existing entry is used. That also happens, with a warning, if the token may not
    write. `urls` overrides the members' API addresses, by node ID. `timeout` shortens the wait, in seconds. Raises
    Unreachable or ApiError if the leader fails.
    """
    leader = cluster.leader(confirm=False)
    if write:
        _try_to_write(leader)
    urls = urls or {}
    pending = {}  # the followers that have yet to apply the entry
    for server in view.voters:
        url = urls.get(server.node_id) or server.api_address
        if url and not server.leader:
            pending[server.node_id] = Client(url, cluster.settings.reading(url))
    newest = 0  # the highest applied index after the write, which the leader has applied

    def arrived() -> bool:
        nonlocal newest
        node_ids = list(pending)
        indexes = for_each([leader, *pending.values()], _applied)
        if not newest and indexes[0] in (None, NOTHING_APPLIED):
            raise Unreachable(f"the leader, {leader.url}, does not report its log index")
        newest = newest or max(index or 0 for index in indexes)
        for node_id, index in zip(node_ids, indexes[1:]):
            if index is None or index >= newest:
                del pending[node_id]
        return not pending

    if not arrived():  # The wait starts after the first round, which a lost host delays until its request times out.
        Waiter(min(timeout or REPLICATION_TIMEOUT_S, REPLICATION_TIMEOUT_S)).poll(arrived, bool)
    servers = []
    for server in view.servers:
        if server.node_id in pending:
            servers.append(dataclasses.replace(server, behind=True, healthy=False))
        else:
            servers.append(server)
    return dataclasses.replace(view, servers=tuple(servers))


def write_entry(leader: Client) -> None:
    """Write a log entry that changes nothing, by deleting a key that does not exist.

    This works even if the storage is full. A batch token has no cubbyhole, so it has a response wrapped instead. The
    leader stores that until it expires.
    """
    try:
        leader.delete(ENTRY)
    except ApiError as exc:
        if exc.status != http.HTTPStatus.BAD_REQUEST:
            raise
        leader.wrap(f"{RAFT}/configuration", WRAPPING_TTL)


def _try_to_write(leader: Client) -> None:
    try:
        write_entry(leader)
    except Forbidden:
        warn(
            f"the token may not write to {ENTRY}, so the check that every server receives the log uses the last "
            "existing entry. Run the playbook policies to update holdfast-members, or give the token the policy default"
        )


def _applied(client: Client) -> int | None:
    """Return a server's applied index, or None if it is sealed or unreachable. Callers ask for its status."""
    try:
        return int(client.get("sys/leader").body.get("raft_applied_index") or 0)
    except ApiError as exc:
        if exc.says(server_texts.NO_DATA_KEY):  # It receives the log. Autopilot reports it as not healthy.
            return None
        return NOTHING_APPLIED if exc.status == http.HTTPStatus.INTERNAL_SERVER_ERROR else None
    except Unreachable:
        return None
