# SPDX-License-Identifier: Apache-2.0
"""Tests of auto-unseal and seal migration. Killing servers during a migration must never lock the operator out."""

from __future__ import annotations

import json
import secrets
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.integration.harness import Server, ServerGroup
from tests.integration.sharing import Group, enter
from tests.polling import wait_for

pytestmark = pytest.mark.slow

Make = Callable[[int], ServerGroup]


def configure(server: Server, *seals: dict[str, Any]) -> None:
    """Write these `seal "static"` blocks to the server's configuration for its next start."""
    config = json.loads(server.config.read_text())
    config["seal"] = [{"static": seal} for seal in seals]
    server.config.write_text(json.dumps(config))


def seal(folder: Path, name: str, old: str = "", **more: Any) -> dict[str, Any]:
    """Return a seal block for the key `name`, creating the key file on first use."""

    def file(key: str) -> str:
        path = folder / f"{key}.key"
        if not path.exists():
            path.write_bytes(secrets.token_bytes(32))
        return f"file://{path}"

    previous = {"previous_key_id": old, "previous_key": file(old)} if old else {}
    return {"current_key_id": name, "current_key": file(name), **previous, **more}


def status(server: Server) -> dict[str, Any]:
    found: dict[str, Any] = server.get("sys/seal-status").json
    return found


def restart(*servers: Server) -> None:
    for server in servers:
        server.kill()
    for server in servers:
        server.start()


def open_all(cluster: ServerGroup) -> None:
    """Unseal every server with the keys that it asks for, as an operator would after a power failure."""
    for server in cluster.servers.values():
        if status(server)["sealed"]:
            for key in cluster.keys[: cluster.threshold]:
                answer = server.post("sys/unseal", {"key": key, "migrate": status(server)["migration"]})
                assert answer.status == 200, answer.body
        wait_for(lambda server=server: not status(server)["sealed"], f"{server.node_id} is open")


def by_themselves(cluster: ServerGroup) -> None:
    """Restart all servers at once and wait for them to unseal automatically."""
    restart(*cluster.servers.values())
    answer = cluster.leader().get("secret/data/a")
    assert (answer.status, answer.data.get("data")) == (200, {"v": 1}), answer.body
    for server in cluster.servers.values():
        wait_for(lambda server=server: not status(server)["sealed"], f"{server.node_id} is open")


def test_migration_from_shamir_to_a_static_seal_and_seal_key_rotation(make_cluster: Make, tmp_path: Path) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    assert cluster.leader().post("secret/data/a", {"data": {"v": 1}}).status == 200
    servers = sorted(cluster.servers.values(), key=lambda server: server is cluster.leader())

    # One server at a time, the leader last; and everything is killed in the middle.
    for number, server in enumerate(servers):
        configure(server, seal(tmp_path, "one"))
        restart(server)
        if number < 2:
            found = status(server)
            assert (found["type"], found["migration"], found["t"], found["n"]) == ("static", True, 2, 3)
            refused = server.post("sys/unseal", {"key": cluster.keys[0]})
            assert "migrate option not provided and seal migration is pending" in refused.json["errors"][0]
            open_all(cluster)
        if number == 1:
            restart(*servers)
            open_all(cluster)
            assert status(cluster.leader())["migration"] or cluster.leader() is servers[2]
    for server in servers:
        wait_for(lambda server=server: not status(server)["sealed"], f"{server.node_id} opens by itself")
        wait_for(lambda server=server: not status(server)["migration"], "the seal is changed")
        found = status(server)
        assert (found["type"], found["recovery_seal"], found["t"], found["n"]) == ("static", True, 2, 3)
    by_themselves(cluster)

    # A new server needs no unseal keys, and one with a different seal key cannot join.
    joining = Server(cluster.folder / "n4", "n4")
    cluster.servers["n4"] = joining
    configure(joining, seal(tmp_path, "one"))
    joining.start()
    assert joining.post("sys/storage/raft/join", {"leader_api_addr": cluster.leader().address}).status == 200
    wait_for(lambda: not status(joining)["sealed"], "n4 is a member")
    joining.token = cluster.token
    cluster.wait_voters(4)

    # Rotate the seal key, in any order. The new key is not used until every server has it.
    for number, server in enumerate(cluster.servers.values()):
        configure(server, seal(tmp_path, "two", "one"))
        restart(server)
        if number == 2:
            by_themselves(cluster)
    said = "the root key is protected by its new key static/two"
    wait_for(lambda: any(said in server.log.read_text() for server in cluster.servers.values()), "the key is changed")
    for server in cluster.servers.values():
        configure(server, seal(tmp_path, "two"))
    (tmp_path / "one.key").unlink()
    by_themselves(cluster)

    for server in cluster.servers.values():
        assert "Traceback" not in server.log.read_text()


@pytest.mark.parametrize(
    "kind", ["file", "file with ha_storage", pytest.param("postgresql with ha_enabled", marks=pytest.mark.postgres)]
)
def test_auto_unseal_on_other_storage_backends(kind: str, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    """Every server auto-unseals, including one that started before the shared storage was initialised."""
    storage: dict[str, Any] = {"file": {"path": str(tmp_path / "values")}}
    environment = {}
    if kind.startswith("postgresql"):
        storage = {"postgresql": {"table": "auto", "ha_enabled": "true", "ha_table": "auto_locks"}}
        environment = {"BAO_PG_CONNECTION_URL": request.getfixturevalue("postgres").url()}
    group = Group(tmp_path, storage, environment, ha_storage=kind.endswith("ha_storage"))
    try:
        servers = [group.server(name) for name in (["n1"] if kind == "file" else ["n1", "n2"])]
        for server in servers:
            configure(server, seal(tmp_path, "one"))
        restart(*servers)
        answer = servers[0].post("sys/init", {"recovery_shares": 1, "recovery_threshold": 1})
        assert answer.status == 200, answer.body
        for server in servers:
            server.token = answer.json["root_token"]
            wait_for(lambda server=server: not status(server)["sealed"], f"{server.node_id} is open")
        if group.ha_storage:
            enter(servers[1])
        assert group.leader().post("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}}).status == 204
        assert group.leader().post("secret/data/a", {"data": {"v": 1}}).status == 200
        by_themselves(group)
        for server in servers:
            configure(server, seal(tmp_path, "two", "one"))
        restart(*servers)
        said = "the root key is protected by its new key static/two"
        wait_for(lambda: any(said in server.log.read_text() for server in servers), "the key is changed")
        for server in servers:
            configure(server, seal(tmp_path, "two"))
        by_themselves(group)
        assert not any("Traceback" in server.log.read_text() for server in servers)
    finally:
        group.close()


def test_a_path_as_the_key_is_refused_only_for_new_storage(tmp_path: Path) -> None:
    path = "/etc/openbao/keys/unseal-key.bin"
    server = Server(tmp_path, "n1")
    try:
        configure(server, {"current_key_id": "1", "current_key": path})
        server.launch()
        wait_for(server.ended, "the start is refused")
        assert "current_key looks like a path" in server.log.read_text()
        configure(server, {"current_key_id": "1", "current_key": path.encode().hex()})  # the same key
        server.start()
        assert server.post("sys/init", {}).status == 200
        configure(server, {"current_key_id": "1", "current_key": path})
        restart(server)
        wait_for(lambda: not status(server)["sealed"], "it unseals itself")
    finally:
        server.kill()
