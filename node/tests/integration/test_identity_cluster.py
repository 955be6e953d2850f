# SPDX-License-Identifier: Apache-2.0
"""Tests that every server of a real cluster uses the current entities and groups."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.integration.harness import ServerGroup
from tests.integration.sharing import Group
from tests.integration.test_keys import rekey
from tests.polling import wait_for
from tests.postgres import Postgres

pytestmark = pytest.mark.slow


def test_a_change_of_groups_counts_at_once_on_every_server(make_cluster: Callable[[int], ServerGroup]) -> None:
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

    # A standby allows the same sizes as the leader, and a login with a token stays a login.
    large = {"password": "secret", "token_policies": "x" * 200_000, "other": "x" * 200_000}
    for server in (leader, standby):
        assert server.post("auth/userpass/users/bob", large).status == 200
        assert server.post("auth/userpass/login/ann", large).status == 413
        assert (
            server.post("auth/userpass/login/ann", {"password": "secret"}).json["auth"]["entity_id"]
            == auth["entity_id"]
        )
        assert server.get("identity/group/name?list=true").data["keys"] == ["team"]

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


def first_logins_make_one_entity_each(cluster: ServerGroup) -> None:
    """Log ten roles in concurrently while the leader is killed, and check their entities, also after a rekey."""
    first, roles = cluster.leader(), [f"role{number}" for number in range(10)]
    assert first.post("sys/auth/approle", {"type": "approle"}).status == 204
    for name in roles:
        settings = {"role_id": name, "bind_secret_id": False, "secret_id_bound_cidrs": "127.0.0.1/32"}
        assert first.post(f"auth/approle/role/{name}", settings).status == 204

    def log_in(name: str) -> tuple[str, str]:
        def attempt() -> dict[str, str] | None:
            answers = (one.post("auth/approle/login", {"role_id": name}, token="") for one in cluster.running())
            return next((answer.json["auth"] for answer in answers if answer.status == 200), None)

        return name, wait_for(attempt, f"{name} logs in")["entity_id"]

    with ThreadPoolExecutor(8) as pool:
        logins = pool.map(log_in, sorted(roles * 4))
        found = {next(logins)}
        first.kill()
        found |= set(logins)
    leader = cluster.leader()
    assert sorted(entity for _, entity in found) == leader.request("LIST", "identity/entity/id").data["keys"]
    assert len(found) == len(roles)
    rekey(cluster, leader)
    assert set(map(log_in, roles)) == found


def test_entities_survive_a_leader_change_and_a_rekey(make_cluster: Callable[[int], ServerGroup]) -> None:
    first_logins_make_one_entity_each(make_cluster(3))


def test_entities_survive_a_leader_change_and_a_rekey_on_postgresql(postgres: Postgres, tmp_path: Path) -> None:
    name = f"t{uuid.uuid4().hex[:12]}"
    storage = {"postgresql": {"table": name, "ha_enabled": "true", "ha_table": f"{name}_locks"}}
    group = Group(tmp_path, storage, {"BAO_PG_CONNECTION_URL": postgres.url()}, ha_storage=False)
    with contextlib.closing(group):
        group.first()
        group.grow("n2")
        first_logins_make_one_entity_each(group)
