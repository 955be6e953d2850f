# SPDX-License-Identifier: Apache-2.0
"""Tests of `ha_enabled`: several servers share one PostgreSQL, and the holder of a database lock is active."""

from __future__ import annotations

import concurrent.futures
import json
import signal
import subprocess
import uuid
from collections.abc import Iterator
from pathlib import Path

import hvac
import psycopg
import pytest

from tests.integration.harness import Server
from tests.integration.sharing import Group, judge_pauses
from tests.integration.test_keys import rekey
from tests.polling import wait_for
from tests.postgres import PASSWORD, Postgres
from tests.transcripts import EMPTY_LEADER

pytestmark = pytest.mark.slow


@pytest.fixture
def group(postgres: Postgres, tmp_path: Path) -> Iterator[Group]:
    name = f"t{uuid.uuid4().hex[:12]}"
    storage = {"postgresql": {"table": name, "ha_enabled": "true", "ha_table": f"{name}_locks"}}
    found = Group(tmp_path, storage, {"BAO_PG_CONNECTION_URL": postgres.url()}, ha_storage=False)
    yield found
    found.close()
    for server in found.servers.values():
        text = server.log.read_text()
        assert "Traceback" not in text
        assert PASSWORD not in text


@pytest.fixture
def three(group: Group) -> Group:
    group.first()
    group.mount()
    group.grow("n2")
    group.grow("n3")
    return group


def standby_of(group: Group) -> Server:
    """Return a standby that knows the leader."""
    leader = group.leader()
    found = next(server for server in group.running() if server is not leader)
    wait_for(
        lambda: found.get("sys/leader").json.get("leader_address") == leader.address, "the standby knows the leader"
    )
    return found


def test_end_to_end(three: Group) -> None:
    leader, standby = three.leader(), standby_of(three)
    about = leader.get("sys/leader").json
    assert about["active_time"] != EMPTY_LEADER["active_time"]
    of_standby = {**EMPTY_LEADER, "ha_enabled": True, "leader_address": leader.address}
    assert about == {**of_standby, "is_self": True, "active_time": about["active_time"]}
    assert standby.get("sys/leader").json == of_standby
    assert [server.get("sys/health").status for server in (leader, standby)] == [200, 429]
    assert leader.post("secret/data/a", {"data": {"v": 1}}).data["version"] == 1
    sent = standby.get("secret/data/a?version=1")
    assert (sent.status, sent.headers["location"]) == (307, f"{leader.address}/v1/secret/data/a?version=1")
    assert standby.get("secret/data/a", token="s.unknown").status == 403
    for path in ("sys/storage/raft/join", "sys/storage/raft/bootstrap"):
        assert standby.post(path).json["errors"] == ["raft backend not in use"]

    # Real clients follow: hvac with a body, curl with -L.
    client = hvac.Client(standby.address, token=three.token)
    assert client.secrets.kv.v2.create_or_update_secret("a", {"v": 2})["data"]["version"] == 2
    assert client.secrets.kv.v2.read_secret_version("a", raise_on_deleted_version=True)["data"]["data"] == {"v": 2}
    url = f"{standby.address}/v1/secret/data/a"
    command = ["curl", "-sL", "-H", f"X-Vault-Token: {three.token}", "-d", json.dumps({"data": {"v": 3}}), url]
    assert json.loads(subprocess.run(command, check=True, capture_output=True).stdout)["data"]["version"] == 3

    assert three.ask(standby, "POST", "sys/step-down").status == 204
    second = wait_for(lambda: next((s for s in three.running() if s.get("sys/health").status == 200), None), "it moved")
    assert second is not leader
    assert second.get("secret/data/a").data["data"] == {"v": 3}
    assert second.post("sys/seal").status == 204
    third = three.leader()
    assert third is not second
    assert third.post("secret/data/a", {"data": {"v": 4}}).data["version"] == 4
    third.kill()
    three.unseal(second)
    last = three.leader(60)
    assert last.get("secret/data/a").data["data"] == {"v": 4}
    for server in (leader, second):
        assert server.stop() == 0


@pytest.mark.gate
def test_a_paused_leader_neither_writes_nor_answers_from_memory(three: Group) -> None:
    judge_pauses(three)


def test_of_inits_at_once_one_succeeds(group: Group) -> None:
    servers = [group.server(f"n{number}") for number in range(3)]
    shares = {"secret_shares": 1, "secret_threshold": 1}
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        made = list(threads.map(lambda server: server.post("sys/init", shares, timeout=60), servers))
    assert sorted(answer.status for answer in made) == [200, 400, 400], [answer.body for answer in made]
    assert [a.json["errors"] for a in made if a.status == 400] == [["Vault is already initialized"]] * 2
    group.keys = next(answer.json["keys"] for answer in made if answer.status == 200)
    group.threshold = 1
    for server in servers:
        wait_for(lambda: server.get("sys/init").json == {"initialized": True}, "it knows")  # noqa: B023
        group.unseal(server)
    assert group.leader()


def test_a_server_without_ha_enabled_cannot_take_over_the_database(group: Group, postgres: Postgres) -> None:
    first = group.first()
    group.mount()
    group.storage = {"postgresql": {"table": group.storage["postgresql"]["table"]}}
    alone = group.server("n2")
    for key in group.keys[: group.threshold]:
        answer = alone.post("sys/unseal", {"key": key})
    assert (answer.status, "ha_enabled" in answer.json["errors"][0]) == (503, True), answer.body
    assert first.post("secret/data/a", {"data": {"v": 1}}).status == 200


@pytest.mark.gate
def test_the_database_goes_away_becomes_read_only_and_comes_back(three: Group, postgres: Postgres) -> None:
    leader = three.leader()
    assert leader.post("secret/data/a", {"data": {"v": 1}}).status == 200
    postgres.stop(signal.SIGQUIT)
    for server in three.running():
        answer = server.get("secret/data/a")
        assert (answer.status, answer.json["errors"]) == (
            503,
            ["the database cannot be reached; try again in a moment"],
        )
    postgres.start()
    wait_for(lambda: three.ask(leader, "GET", "secret/data/a").status == 200, "requests are answered again", 60)

    def admin(statement: str) -> None:
        writes = "-c default_transaction_read_only=off"
        with psycopg.connect(postgres.url(), autocommit=True, options=writes) as connection:
            connection.execute(statement.encode())
            connection.execute(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'holdfast'"
            )

    admin("ALTER DATABASE postgres SET default_transaction_read_only = on")
    try:
        refused = wait_for(
            lambda: (a := three.ask(leader, "POST", "secret/data/a", {"data": {"v": 2}})).status == 503 and a, "refused"
        )
        assert refused.json["errors"] == ["the database is read-only, so nothing can be written"]
        wait_for(lambda: three.ask(leader, "GET", "secret/data/a").status == 200, "it is read")
    finally:
        admin("ALTER DATABASE postgres RESET default_transaction_read_only")
    wait_for(
        lambda: three.ask(leader, "POST", "secret/data/a", {"data": {"v": 2}}).status == 200, "it writes again", 60
    )


@pytest.mark.gate
def test_the_next_leader_picks_up_rotated_keys(three: Group) -> None:
    """Standbys read nothing while they wait, so no stored value tells them about the new key."""
    before = three.leader()
    for _ in range(2):
        assert before.post("sys/rotate").status == 204
        three.keys, _ = rekey(three, before)
        three.threshold = 3
    assert three.ask(before, "POST", "secret/data/a", {"data": {"v": 1}}).status == 200
    for _ in range(2):
        old = three.leader()
        assert old.post("sys/step-down").status == 204
        wait_for(lambda old=old: three.leader() is not old, "another one leads")
        assert three.leader().get("secret/data/a").data["data"] == {"v": 1}
    assert not any(server.get("sys/seal-status").json["sealed"] for server in three.servers.values())
    last = standby_of(three)
    last.kill()
    last.start()
    three.unseal(last)
