# SPDX-License-Identifier: Apache-2.0
"""Tests of reads on standbys."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.integration.harness import Server, ServerGroup

pytestmark = pytest.mark.slow


def here(server: Server, path: str, token: str | None = None) -> int:
    """Read with forwarding disabled and return the status, which is 307 if the server would have to forward."""
    return server.get(path, token=token, headers={"X-Vault-No-Request-Forwarding": "true"}).status


def standbys(cluster: ServerGroup) -> list[Server]:
    leader = cluster.leader()
    return [server for server in cluster.servers.values() if server is not leader]


def test_standbys_answer_what_was_acknowledged_a_moment_before(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(3)
    leader, others = cluster.leader(), standbys(cluster)
    for number in range(100):
        mount = f"kv{number // 10}"
        if number % 10 == 0:
            assert leader.post(f"sys/mounts/{mount}", {"type": "kv"}).status == 204
        assert leader.post(f"{mount}/a", {"v": number}).status == 204
        assert [server.get(f"{mount}/a").data for server in others] == [{"v": number}] * 2
    assert [here(server, "kv0/a") for server in others] == [200, 200]
    assert [here(server, "cubbyhole/a") for server in others] == [307, 307]

    body = {"policies": ["root"], "ttl": "1h"}
    for number in range(20):
        token = leader.post("auth/token/create", body).json["auth"]["client_token"]
        assert [here(server, "kv0/a", token) for server in others] == [200, 200]
        assert others[number % 2].post("auth/token/revoke-self", {}, token=token).status == 204
        assert [here(server, "kv0/a", token) for server in others] == [403, 403]

    assert leader.post("sys/policies/acl/a", {"policy": 'path "kv0/*" { capabilities = ["read"] }'}).status == 204
    parent = leader.post("auth/token/create", body).json["auth"]["client_token"]
    batch_tokens = []
    for _ in range(2):
        created = others[0].post("auth/token/create", {"type": "batch", "policies": ["a"]}, token=parent)
        batch_tokens.append(created.json["auth"]["client_token"])
        assert {here(server, "kv0/a", token) for server in others for token in batch_tokens} == {200}
        assert leader.post("sys/rotate").status == 204
    assert leader.post("auth/token/revoke", {"token": parent}).status == 204
    assert {here(server, "kv0/a", token) for server in others for token in batch_tokens} == {403}
