# SPDX-License-Identifier: Apache-2.0
"""Tests of non-Raft storage backends across kill -9, database restarts and a second server on the same data."""

from __future__ import annotations

import json
import signal
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.integration.harness import Server
from tests.polling import wait_for
from tests.postgres import PASSWORD, Postgres
from tests.transcripts import EMPTY_LEADER

pytestmark = pytest.mark.slow

Start = Callable[[str], Server]


@pytest.fixture(params=["file", pytest.param("postgresql", marks=pytest.mark.postgres)])
def start(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Start]:
    """Start one more server on the same data."""
    servers: list[Server] = []
    environment: dict[str, str] = {}
    storage: dict[str, Any] = {"file": {"path": str(tmp_path / "shared")}}
    if request.param == "postgresql":
        database: Postgres = request.getfixturevalue("postgres")
        storage = {"postgresql": {"table": tmp_path.name.replace("-", "_")[-50:]}}
        environment["BAO_PG_CONNECTION_URL"] = database.url()

    def make(name: str) -> Server:
        server = Server(tmp_path / name, name)
        server.config.write_text(json.dumps({**json.loads(server.config.read_text()), "storage": storage}))
        server.environment = environment
        servers.append(server)
        server.start()
        return server

    yield make
    for server in servers:
        if not server.ended():
            server.signal(signal.SIGCONT)
            server.kill()
        assert PASSWORD not in server.log.read_text()
        assert "Traceback" not in server.log.read_text()


def ready(server: Server, keys: list[str] | None = None) -> list[str]:
    """Initialise and unseal the server, and return the unseal keys."""
    if keys is None:
        answer = server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1})
        assert answer.status == 200, answer.body
        keys, server.token = answer.json["keys"], answer.json["root_token"]
    answer = server.post("sys/unseal", {"key": keys[0]})
    assert answer.json["sealed"] is False, answer.body
    return keys


def test_end_to_end(start: Start) -> None:
    server = start("one")
    kind = server.get("sys/seal-status").json["storage_type"]
    assert kind in ("file", "postgresql")
    keys = ready(server)
    health = server.get("sys/health")
    assert (health.status, health.json["standby"]) == (200, False)
    assert server.get("sys/leader").json == {**EMPTY_LEADER, "ha_enabled": False}
    assert server.post("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}}).status == 204
    assert server.post("sys/mounts/one", {"type": "kv"}).status == 204
    for number in range(30):
        assert server.post(f"secret/data/k{number}", {"data": {"n": number}}).status == 200
        assert server.post(f"one/k{number}", {"n": number}).status == 204
    limited = server.post("auth/token/create", {"policies": ["default"], "num_uses": 2}).json["auth"]["client_token"]
    assert [server.get("auth/token/lookup-self", token=limited).status for _ in range(3)] == [200, 200, 403]
    assert server.request("DELETE", "secret/data/k3").status == 204
    server.kill()
    server.start()
    assert server.get("sys/seal-status").json["sealed"] is True
    assert server.get("secret/data/k1").status == 503
    ready(server, keys)
    assert server.get("secret/data/k7").data["data"] == {"n": 7}
    assert server.get("secret/data/k3").status == 404
    assert len(server.request("LIST", "one").data["keys"]) == 30
    assert server.stop() == 0
    server.start()
    ready(server, keys)
    assert server.get("one/k7").data == {"n": 7}
    for path, body in (
        ("sys/storage/raft/join", {"leader_api_addr": server.address}),
        ("sys/storage/raft/bootstrap", {}),
    ):
        refused = server.post(path, body)
        assert (refused.status, refused.json["errors"]) == (500, ["raft backend not in use"]), path
    assert server.get("sys/storage/raft/configuration").status == 404


def test_acknowledged_writes_outlive_kill_9(start: Start) -> None:
    server = start("one")
    keys = ready(server)
    assert server.post("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}}).status == 204
    acknowledged: dict[str, int] = {}

    def write(part: int) -> None:
        for number in range(1, 100_000):
            if server.post(f"secret/data/p{part}", {"data": {"n": number}}, timeout=10).status != 200:
                return
            acknowledged[f"p{part}"] = number

    threads = [threading.Thread(target=write, args=(part,)) for part in range(8)]
    for thread in threads:
        thread.start()
    wait_for(lambda: sum(acknowledged.values()) > 300, "some writes are acknowledged")
    server.kill()
    for thread in threads:
        thread.join()
    server.start()
    ready(server, keys)
    for name, number in acknowledged.items():
        assert server.get(f"secret/data/{name}").data["data"]["n"] in (number, number + 1)


def test_a_second_server_on_the_same_data(start: Start, request: pytest.FixtureRequest) -> None:
    first = start("one")
    keys = ready(first)
    assert first.post("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}}).status == 204
    assert first.post("secret/data/k", {"data": {"n": 1}}).status == 200
    if first.get("sys/seal-status").json["storage_type"] == "file":
        with pytest.raises(AssertionError, match="is in use by another holdfast process"):
            start("two")
        assert first.get("secret/data/k").status == 200
        return
    second = start("two")
    second.token = first.token
    assert second.get("sys/seal-status").json["initialized"] is True
    # the second server is running but still sealed
    assert first.post("secret/data/k", {"data": {"n": 2}}).status == 200
    first.signal(signal.SIGSTOP)
    ready(second, keys)
    assert second.get("secret/data/k").data["data"] == {"n": 2}
    assert second.post("secret/data/k", {"data": {"n": 3}}).status == 200
    first.signal(signal.SIGCONT)
    late = first.post("secret/data/k", {"data": {"n": 9}})
    assert late.status == 503
    assert "the database was taken over by" in late.json["errors"][0]
    assert (first.get("sys/health").status, first.get("sys/seal-status").json["sealed"]) == (503, True)
    assert first.get("secret/data/k").json["errors"] == ["Vault is sealed"]
    assert second.get("secret/data/k").data["data"] == {"n": 3}


@pytest.mark.parametrize("start", ["postgresql"], indirect=True)
def test_a_restart_of_the_database(postgres: Postgres, start: Start) -> None:
    server = start("one")
    ready(server)
    assert server.post("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}}).status == 204
    assert server.post("secret/data/k", {"data": {"n": 1}}).status == 200
    postgres.stop()
    refused = server.get("secret/data/k")
    assert (refused.status, refused.json["errors"]) == (503, ["the database cannot be reached; try again in a moment"])
    assert server.get("sys/health", timeout=2).status == 200  # sys/health does not depend on the storage
    postgres.start()
    wait_for(lambda: server.get("secret/data/k").status == 200, "the database is back")
    assert server.post("secret/data/k", {"data": {"n": 2}}).status == 200
    postgres.restart(signal.SIGQUIT)
    assert server.post("secret/data/k", {"data": {"n": 3}}).data["version"] == 3
    assert server.get("secret/data/k").data["data"] == {"n": 3}
