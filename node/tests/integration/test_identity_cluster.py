# SPDX-License-Identifier: Apache-2.0
"""Tests that every server of a real cluster uses the current entities and groups."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.integration.harness import LocalCluster, wait_for

pytestmark = pytest.mark.slow


def test_a_change_of_groups_counts_at_once_on_every_server(make_cluster: Callable[[int], LocalCluster]) -> None:
    cluster = make_cluster(3)
    leader = cluster.leader()
    for path, body in {
        "sys/mounts/kv": {"type": "kv"},
        "kv/a": {"v": 1},
        "sys/policies/acl/reader": {"policy": 'path "kv/*" { capabilities = ["read"] }'},
        "sys/auth/userpass": {"type": "userpass"},
        "auth/userpass/users/ann": {"password": "secret"},
        "identity/group/name/team": {"policies": ["reader"]},
    }.items():
        assert leader.post(path, body).status < 300
    standby = next(server for server in cluster.running() if server is not leader)
    auth = standby.post("auth/userpass/login/ann", {"password": "secret"}, token="").json["auth"]

    def set_member(member: bool) -> None:
        body = {"member_entity_ids": [auth["entity_id"]] if member else []}
        assert leader.post("identity/group/name/team", body).status == 204

    def statuses() -> list[int]:
        headers = {"X-Vault-No-Request-Forwarding": "true"}
        return [server.get("kv/a", token=auth["client_token"], headers=headers).status for server in cluster.running()]

    set_member(True)
    wait_for(lambda: statuses() == [200] * 3, "every server to serve reads")
    for _ in range(10):
        set_member(False)
        assert statuses() == [403] * 3
        set_member(True)
        assert statuses() == [200] * 3

    set_member(False)
    snapshot = leader.get("sys/storage/raft/snapshot").body
    set_member(True)
    assert statuses() == [200] * 3
    assert leader.post("sys/storage/raft/snapshot", snapshot).status == 204

    def served() -> list[int]:
        found = statuses()
        assert 200 not in found, "a server used a membership from before the restore"
        return found

    wait_for(lambda: served() == [403] * 3, "every server to load the snapshot")
    leader = cluster.leader()
    set_member(True)
    wait_for(lambda: statuses() == [200] * 3, "every server to serve reads again")
