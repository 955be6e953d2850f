# SPDX-License-Identifier: Apache-2.0
"""Tests that every server of a real cluster uses the current entities, groups and AppRole roles."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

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


def test_a_login_sees_each_change_at_once_on_every_server(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(3)
    role = "auth/approle/role/app"

    def change(method: str, path: str, body: Any = None) -> None:
        assert cluster.leader().request(method, path, body).status < 300

    def create_role() -> None:
        change("POST", role, {"role_id": "id", "token_type": "batch", "token_policies": "first"})
        change("POST", f"{role}/custom-secret-id", {"secret_id": "secret"})

    def logins(key: str = "policies", role_id: str = "id") -> list[Any]:
        """Log in twice at each server, which also fills the caches. Return a field or the status of each login."""
        body = {"role_id": role_id, "secret_id": "secret"}
        responses = [server.post("auth/approle/login", body, token="") for server in cluster.running() * 2]
        return [response.json["auth"].get(key) if response.status == 200 else response.status for response in responses]

    def restore(snapshot: bytes, key: str, expected: Any) -> None:
        assert cluster.leader().post("sys/storage/raft/snapshot", snapshot).status == 204

        def all_serve() -> bool:
            served = [result for result in logins(key) if result != 503]
            assert served == [expected] * len(served), "a login used the state from before the restore"
            return len(served) == 6

        wait_for(all_serve, "every server to load the snapshot")

    change("POST", "sys/auth/approle", {"type": "approle"})
    without_role = cluster.leader().get("sys/storage/raft/snapshot").body
    create_role()
    wait_for(lambda: logins() == [["default", "first"]] * 6, "every server to serve logins")
    (entity_id,) = set(logins("entity_id"))
    entity = f"identity/entity/id/{entity_id}"
    with_role = cluster.leader().get("sys/storage/raft/snapshot").body

    change("POST", role, {"token_policies": "second"})
    assert logins() == [["default", "second"]] * 6
    restore(with_role, "policies", ["default", "first"])

    change("POST", entity, {"policies": ["own"]})
    assert logins("identity_policies") == [["own"]] * 6
    change("POST", entity, {"disabled": True})
    assert logins() == [403] * 6
    change("POST", entity, {"disabled": False})
    (alias,) = cluster.leader().get(entity).data["aliases"]
    other_id = cluster.leader().post("identity/entity", {"name": "other"}).data["id"]
    change("POST", f"identity/entity-alias/id/{alias['id']}", {"canonical_id": other_id})
    assert logins("entity_id") == [other_id] * 6
    change("DELETE", f"identity/entity/id/{other_id}")
    (new_id,) = set(logins("entity_id"))
    assert new_id not in (entity_id, other_id, 400, 403)
    restore(with_role, "entity_id", entity_id)

    change("POST", f"{role}/role-id", {"role_id": "new"})
    assert logins() == [400] * 6
    assert logins(role_id="new") == [["default", "first"]] * 6
    change("DELETE", role)
    assert logins(role_id="new") == [400] * 6
    create_role()
    assert logins() == [["default", "first"]] * 6
    restore(without_role, "policies", 400)

    restore(with_role, "policies", ["default", "first"])
    change("POST", "sys/auth/approle/tune", {"user_lockout_config": {"lockout_disable": True}})
    change("POST", f"{role}/secret-id/destroy", {"secret_id": "secret"})
    assert logins() == [400] * 6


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
