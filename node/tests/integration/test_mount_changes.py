# SPDX-License-Identifier: Apache-2.0
"""Moves, KV upgrades and token roles on real servers: through a standby, across a failover and after a restore."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.integration.harness import Answer, Server, ServerGroup
from tests.polling import wait_for

pytestmark = pytest.mark.slow

NAMES = [f"app{number % 7}/s{number}" for number in range(600)]


def answered(server: Server, method: str, path: str, body: Any = None, **more: Any) -> Answer:
    """Send a request until the cluster has a leader that answers it."""
    found: Answer = wait_for(
        lambda: 0 < (answer := server.request(method, path, body, **more)).status < 500 and answer,
        f"{path} is answered",
    )
    return found


def test_changes_survive_a_failover_and_a_restore(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(3)
    leader = cluster.leader()
    standby, other = (server for server in cluster.servers.values() if server is not leader)
    answered(standby, "POST", "sys/mounts/old", {"type": "kv"})
    answered(standby, "POST", "sys/auth/people", {"type": "userpass"})
    answered(standby, "POST", "auth/people/users/ann", {"password": "p"})
    answered(standby, "POST", "auth/token/roles/ci", {"allowed_policies": "build", "token_period": "1h"})
    of_login = answered(standby, "POST", "auth/people/login/ann", {"password": "p"}).json["auth"]["client_token"]
    of_role = answered(standby, "POST", "auth/token/create/ci").json["auth"]["client_token"]
    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda name: answered(leader, "POST", f"old/{name}", {"v": name}).status, NAMES)) == {204}
        assert answered(other, "GET", f"old/{NAMES[0]}").status == 200
        snapshot = answered(leader, "GET", "sys/storage/raft/snapshot").body
        answered(standby, "POST", "sys/remount", {"from": "old", "to": "new"})
        answered(standby, "POST", "sys/remount", {"from": "auth/people", "to": "auth/staff"})
        assert [answered(other, "GET", f"{path}/{NAMES[0]}").status for path in ("old", "new")] == [404, 200]

        tune = pool.submit(answered, standby, "POST", "sys/mounts/new/tune", {"options": {"version": "2"}})
        wait_for(lambda: leader.get("sys/mounts/new").data.get("options"), "the upgrade has begun")
        leader.kill()
        assert tune.result().status in (200, 204)
    wait_for(lambda: other.get(f"new/data/{NAMES[0]}").status == 200, "the upgrade has ended")
    assert sorted(answered(other, "SCAN", "new/metadata").data["keys"]) == sorted(NAMES)
    assert all(answered(other, "GET", f"new/data/{name}").data["data"] == {"v": name} for name in NAMES[::20])
    wait_for(lambda: other.get("auth/token/lookup-self", token=of_login).status == 403, "the old token is revoked")
    assert answered(other, "POST", "auth/staff/login/ann", {"password": "p"}).status == 200
    assert answered(other, "POST", "auth/token/renew-self", token=of_role).status == 200
    assert answered(other, "POST", "sys/leases/revoke-prefix/auth/token/create/ci").status == 204
    assert answered(standby, "GET", "auth/token/lookup-self", token=of_role).status == 403

    assert answered(standby, "POST", "sys/storage/raft/snapshot", snapshot).status in (200, 204)
    for server in (standby, other):
        assert answered(server, "GET", f"old/{NAMES[0]}").data == {"v": NAMES[0]}
        assert answered(server, "GET", f"new/data/{NAMES[0]}").status == 404
        for token in (of_login, of_role):
            assert answered(server, "POST", "auth/token/renew-self", token=token).status == 200
