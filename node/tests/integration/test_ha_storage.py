# SPDX-License-Identifier: Apache-2.0
"""Tests of Raft as `ha_storage` with PostgreSQL: three servers share one database, and the Raft leader is active."""

from __future__ import annotations

import concurrent.futures
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.sharing import Group, enter, filled_by_one, judge_pauses, without_ha_storage
from tests.polling import wait_for
from tests.postgres import Postgres

pytestmark = pytest.mark.slow


@pytest.fixture
def group(postgres: Postgres, tmp_path: Path) -> Iterator[Group]:
    storage = {"postgresql": {"table": f"t{uuid.uuid4().hex[:12]}"}}
    found = Group(tmp_path, storage, {"BAO_PG_CONNECTION_URL": postgres.url()})
    yield found
    found.close()
    for server in found.servers.values():
        assert "Traceback" not in server.log.read_text()


@pytest.fixture
def three(group: Group) -> Group:
    group.first()
    group.mount()
    group.grow("n2")
    group.grow("n3")
    group.wait_voters(3)
    return group


def test_sealed_standbys_leave_no_failure_tolerance(three: Group) -> None:
    leader = three.leader()
    standbys = [server for server in three.servers.values() if server is not leader]

    def tolerance() -> int:
        return int(leader.get("sys/storage/raft/autopilot/state").data["failure_tolerance"])

    wait_for(lambda: tolerance() == 1, "all are healthy")
    for standby in standbys:
        assert standby.post("sys/seal").status == 204
    wait_for(lambda: tolerance() == 0, "no other server could lead")
    three.unseal(standbys[0])
    wait_for(lambda: tolerance() == 1, "one standby could lead")


def test_end_to_end(three: Group) -> None:
    leader = three.leader()
    standby = next(server for server in three.servers.values() if server is not leader)
    assert leader.post("secret/data/a", {"data": {"v": 1}}).data["version"] == 1
    assert standby.get("secret/data/a").data["data"] == {"v": 1}
    assert standby.post("secret/data/a", {"data": {"v": 2}}).data["version"] == 2
    assert standby.get("sys/seal-status").json["storage_type"] == "postgresql"
    assert standby.get("sys/health").status == 429
    assert {server["node_id"] for server in three.configuration().values()} == {"n1", "n2", "n3"}
    assert standby.post("sys/storage/raft/join").json == {"joined": True}  # again: it is a member
    for server in (leader, standby):
        for method, path in (("GET", "snapshot"), ("POST", "snapshot"), ("POST", "snapshot-force")):
            refused = server.request(method, f"sys/storage/raft/{path}", b"x" if method == "POST" else None)
            assert (refused.status, refused.json) == (400, {"errors": ["raft storage is not in use"]}), (method, path)
        again = server.post("sys/storage/raft/bootstrap")
        assert (again.status, "cluster already has state" in again.json["errors"][0]) == (500, True)
    leader.kill()
    wait_for(lambda: standby.get("secret/data/a", timeout=2).status == 200, "another server leads")
    other = three.leader()
    assert other is not leader
    assert other.get("secret/data/a").data["data"] == {"v": 2}
    assert other.post("secret/data/a", {"data": {"v": 3}}).data["version"] == 3
    leader.start()
    three.unseal(leader)
    wait_for(lambda: leader.get("sys/health").status == 429, "it follows")
    assert leader.get("secret/data/a").data["data"] == {"v": 3}
    demoted = leader.post("sys/storage/raft/demote", {"server_id": leader.node_id})
    assert demoted.status == 204, demoted.body
    wait_for(lambda: not three.configuration()[leader.node_id]["voter"], "it has no vote")
    assert leader.post("sys/storage/raft/promote", {"server_id": leader.node_id}).status == 204
    three.wait_voters(3)
    assert other.get("sys/storage/raft/autopilot/state").data["healthy"] is True
    gone = three.leader()
    assert leader.post("sys/storage/raft/remove-peer", {"server_id": gone.node_id}).status == 204
    wait_for(lambda: gone.get("sys/health").status == 530, "the removed one knows it")
    rest = three.leader()
    assert rest is not gone
    assert rest.get("secret/data/a").data["data"] == {"v": 3}
    assert rest.get("sys/step-down").status == 405
    assert rest.post("sys/step-down").status == 204
    wait_for(lambda: three.leader() is not rest, "leadership has moved")
    assert three.leader().get("secret/data/a").data["data"] == {"v": 3}


def test_invalid_joins_and_bootstraps_are_refused(group: Group) -> None:
    first = group.first()
    second = group.server("n2")
    assert second.get("sys/seal-status").json["initialized"] is True
    assert second.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}).status == 400
    refusals: tuple[tuple[str, dict[str, str], int, str], ...] = (
        ("sys/storage/raft/join", {}, 500, "node must be unsealed before joining"),
        ("sys/storage/raft/bootstrap", {}, 400, "node must be unsealed to bootstrap"),
    )
    for path, body, status, text in refusals:
        answer = second.post(path, body)
        assert (answer.status, answer.json["errors"]) == (status, [text]), path
    group.unseal(second)
    assert second.get("sys/health").status in (429, 472, 473)
    assert second.get("secret/data/x").status == 500  # no leader is known before it has joined
    unset = "leader API address and auto-join metadata must be unset when raft is used exclusively for HA"
    for body in ({"leader_api_addr": first.address}, {"auto_join": "provider=dns host=localhost"}):
        answer = second.post("sys/storage/raft/join", body)
        assert (answer.status, answer.json["errors"]) == (500, [unset])
    answer = second.post("sys/storage/raft/bootstrap")
    assert (answer.status, "form a cluster; join it" in answer.json["errors"][0]) == (500, True)
    assert first.get("sys/health").status == 200
    assert second.post("sys/storage/raft/join").json == {"joined": True}
    group.wait_voters(2)


@pytest.mark.gate
def test_of_bootstraps_at_once_one_forms_the_cluster(group: Group) -> None:
    servers = [filled_by_one(group), group.server("n2"), group.server("n3")]
    for server in servers[1:]:
        group.unseal(server)
    with concurrent.futures.ThreadPoolExecutor(3) as threads:
        formed = list(threads.map(lambda server: server.post("sys/storage/raft/bootstrap"), servers))
    assert sorted(answer.status for answer in formed) == [200, 500, 500], [answer.body for answer in formed]
    first = servers[[answer.status for answer in formed].index(200)]
    wait_for(lambda: first.get("sys/health").status == 200, "it leads")
    for voters, server in enumerate((server for server in servers if server is not first), 2):
        enter(server)
        group.wait_voters(voters)
    assert [server.get("one/a").data for server in servers] == [{"v": 1}] * 3


def test_a_server_without_its_ha_storage_block_cannot_take_over_the_database(three: Group) -> None:
    leader = three.leader()
    assert leader.post("secret/data/a", {"data": {"v": 1}}).status == 200
    other = next(server for server in three.servers.values() if server is not leader)
    with without_ha_storage(other):
        for key in three.keys[: three.threshold]:
            answer = other.post("sys/unseal", {"key": key})
        assert (answer.status, "ha_storage" in answer.json["errors"][0]) == (503, True), answer.body
        assert other.get("sys/seal-status").json["sealed"] is True
        assert leader.post("secret/data/a", {"data": {"v": 2}}).data["version"] == 2
        assert leader.get("secret/data/a").data["data"] == {"v": 2}


@pytest.mark.gate
def test_a_store_of_one_server_gets_a_cluster_by_bootstrap(group: Group) -> None:
    """The table is first used without ha_storage."""
    alone = filled_by_one(group)
    assert alone.get("one/a").status == 500
    refused = alone.post("sys/storage/raft/join")
    assert (refused.status, "unable to fetch leadership entry" in refused.json["errors"][0]) == (500, True)
    formed = alone.post("sys/storage/raft/bootstrap")
    assert (formed.status, formed.body) == (200, b"")
    wait_for(lambda: alone.get("sys/health").status == 200, "it leads")
    assert alone.get("one/a").data == {"v": 1}
    group.grow("n2")
    group.wait_voters(2)
    assert group.servers["n2"].get("one/a").data == {"v": 1}


@pytest.mark.gate
def test_a_paused_leader_neither_writes_nor_answers_from_memory(three: Group) -> None:
    judge_pauses(three)


@pytest.mark.gate
def test_the_database_goes_away_and_comes_back(three: Group, postgres: Postgres) -> None:
    leader = three.leader()
    assert leader.post("secret/data/a", {"data": {"v": 1}}).status == 200
    postgres.stop()
    assert leader.get("secret/data/b").status == 503
    assert leader.get("sys/health", timeout=2).status in (200, 429)
    postgres.start()
    wait_for(lambda: three.leader().get("secret/data/a").status == 200, "requests are answered again")
    assert three.leader().post("secret/data/a", {"data": {"v": 2}}).data["version"] == 2
