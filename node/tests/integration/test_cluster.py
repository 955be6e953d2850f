# SPDX-License-Identifier: Apache-2.0
"""Tests of common operations and failures on clusters of real processes."""

from __future__ import annotations

import base64
import shutil
import signal
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

Make = Callable[[int], ServerGroup]


def put(server: Server, name: str, value: str, timeout: float = 5.0) -> int:
    return server.post(f"secret/data/{name}", {"data": {"v": value}}, timeout=timeout).status


def value_of(server: Server, name: str) -> str | None:
    data = server.get(f"secret/data/{name}").data.get("data")
    return data["v"] if data else None


def is_sealed(server: Server) -> bool:
    return bool(server.get("sys/seal-status").json["sealed"])


class Writer(threading.Thread):
    """A thread that writes to any available server and records the acknowledged writes."""

    def __init__(self, cluster: ServerGroup, prefix: str) -> None:
        super().__init__(daemon=True)
        self.cluster = cluster
        self.prefix = prefix
        self.acknowledged: list[str] = []
        self.halt = threading.Event()

    def run(self) -> None:
        number = 0
        while not self.halt.is_set():
            for server in self.cluster.running():
                name = f"{self.prefix}{number}"
                if put(server, name, name, timeout=2.0) == 200:
                    self.acknowledged.append(name)
                number += 1


def test_restart_of_everything_waits_for_keys_but_not_for_replication(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    nodes = leader.get("sys/ha-status").data["nodes"]
    assert {node["api_address"] for node in nodes} == {server.address for server in cluster.servers.values()}
    assert [node["active_node"] for node in nodes] == [True, False, False]
    assert put(leader, "a", "before") == 200
    followers = [s for s in cluster.servers.values() if s is not leader]
    assert followers[0].stop() == 0
    followers[0].start()
    assert followers[0].get("sys/seal-status").json["sealed"] is True

    def tolerant() -> bool:
        return bool(leader.get("sys/storage/raft/autopilot/state").data.get("failure_tolerance") == 1)

    wait_for(tolerant, "failure tolerance is 1 while a server is sealed")
    assert followers[1].post("sys/seal").status == 204
    wait_for(lambda: not tolerant(), "no other server could lead")
    state = leader.get("sys/storage/raft/autopilot/state").data
    assert (state["healthy"], state["failure_tolerance"]) == (True, 0)
    gauges = {gauge["Name"]: gauge["Value"] for gauge in leader.get("sys/metrics").json["Gauges"]}
    assert gauges["vault.autopilot.failure_tolerance"] == 0
    for server in cluster.servers.values():
        server.kill()
    for server in cluster.servers.values():
        server.start()
        assert server.get("sys/leader").status == 503
    cluster.unseal(followers[1])
    assert value_of(cluster.leader(), "a") == "before"
    for server in (leader, followers[0]):
        cluster.unseal(server)
    assert value_of(leader, "a") == "before"


@pytest.mark.slow
def test_requests_on_their_way_to_a_leader_that_freezes_are_answered(make_cluster: Make) -> None:
    """A frozen leader's connections stay open, so a forwarded request must not wait for them to time out."""
    cluster = make_cluster(3)
    cluster.mount()
    old = cluster.leader()
    assert put(old, "x", "1") == 200
    standbys = [s for s in cluster.servers.values() if s is not old]
    old.signal(signal.SIGSTOP)
    with ThreadPoolExecutor(8) as pool:  # they are under way to the frozen leader, or come during the election
        reads = [pool.submit(s.get, "secret/data/x", timeout=20.0) for s in standbys for _ in range(2)]
        writes = [pool.submit(put, s, f"w{number}", "2", timeout=20.0) for s in standbys for number in range(2)]
        answers = {read.result().status for read in reads}
        assert 200 in answers
        assert answers <= {200, 500}, "500 when the election takes longer than a request waits for one"
        assert {write.result() for write in writes} <= {200, 500}
    wait_for(lambda: any(put(s, "x", "3", timeout=1.0) == 200 for s in standbys), "another leader takes writes")
    old.signal(signal.SIGCONT)


@pytest.mark.slow
def test_snapshot_restored_into_same_and_new_cluster(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    for number in range(30):
        assert put(leader, f"s{number}", str(number)) == 200
    standby = next(s for s in cluster.servers.values() if s is not leader)
    archive = standby.get("sys/storage/raft/snapshot").body
    for number in range(30):
        assert leader.request("DELETE", f"secret/metadata/s{number}").status == 204
    assert value_of(leader, "s3") is None
    for bad in (b"", b"garbage", archive[: len(archive) // 2], archive[:-1]):
        answer = leader.post("sys/storage/raft/snapshot", bad)
        assert answer.status == 400, answer.body
    assert leader.post("sys/storage/raft/snapshot", archive).status == 204
    for server in cluster.servers.values():
        wait_for(partial(value_of, server, "s29"), "the restored secrets are there")
        assert [value_of(server, f"s{n}") for n in range(30)] == [str(n) for n in range(30)]

    other = make_cluster(3)
    target = other.leader()
    answer = target.post("sys/storage/raft/snapshot", archive)
    assert answer.status == 400
    assert "could not verify hash file" in answer.json["errors"][0]
    assert target.post("sys/storage/raft/snapshot-force", archive).status == 204
    for server in other.servers.values():
        wait_for(partial(is_sealed, server), "the servers seal")
    other.keys, other.token = cluster.keys, cluster.token
    for server in other.servers.values():
        server.token = cluster.token
        other.unseal(server)
    assert value_of(other.leader(), "s29") == "29"
    for server in other.servers.values():
        server.kill()
        server.start()
        other.unseal(server)
    assert value_of(other.leader(), "s7") == "7"


@pytest.mark.slow
def test_removed_servers_know_it_and_come_back_after_a_wipe(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    old = cluster.leader()
    assert old.post("sys/storage/raft/remove-peer", {"server_id": "nobody"}).status == 204
    assert set(cluster.configuration()) == {"n1", "n2", "n3"}
    assert old.post("sys/storage/raft/remove-peer", {"server_id": old.node_id}).status == 204
    assert old.node_id not in cluster.configuration()
    wait_for(lambda: old.get("sys/seal-status").json["removed_from_cluster"], "the old leader knows that it is out")
    assert old.get("sys/health").status == 530
    assert old.get("secret/data/x").status in (503, 530)
    again = old.post("sys/storage/raft/join", {"leader_api_addr": cluster.leader().address})
    assert again.status >= 400
    assert "wipe" in again.body.decode()
    old.stop()
    shutil.rmtree(old.data)
    old.start()
    cluster.join(old, cluster.leader())
    cluster.wait_voters(3)


def test_last_voter_cannot_be_removed(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    answer = cluster.leader().post("sys/storage/raft/remove-peer", {"server_id": "n1"})
    assert answer.status == 400
    assert "voter" in answer.json["errors"][0]


@pytest.mark.slow
def test_a_removal_that_would_leave_no_majority_is_refused(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    alive, dead = (s for s in cluster.servers.values() if s is not leader)
    dead.kill()
    answer = leader.post("sys/storage/raft/remove-peer", {"server_id": alive.node_id}, timeout=30.0)
    assert answer.status == 400
    reach = "only 1 of 2 voters would be reachable"
    assert answer.json["errors"] == [f"{reach}: bring {dead.node_id} back, or remove it first"]
    assert put(leader, "a", "still served") == 200
    for server in (dead, alive):
        assert leader.post("sys/storage/raft/remove-peer", {"server_id": server.node_id}, timeout=30.0).status == 204
    assert put(leader, "a", "alone") == 200


@pytest.mark.slow
def test_a_non_voter_is_not_promoted_and_a_join_survives_wrong_unseal_keys(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    leader = cluster.leader()
    server = cluster.add("n2")
    body = {"leader_api_addr": leader.address, "non_voter": True}
    assert server.post("sys/storage/raft/join", body).json == {"joined": True}
    wrong = [base64.b64encode(bytes([n]) * 32 + bytes([n])).decode() for n in (1, 2)]
    assert server.post("sys/unseal", {"key": wrong[0]}).status == 200
    answer = server.post("sys/unseal", {"key": wrong[1]})
    assert answer.status == 400, answer.body
    assert set(cluster.configuration()) == {"n1"}
    cluster.unseal(server)
    wait_for(lambda: "n2" in cluster.configuration(), "the server is a member")
    state = wait_for(lambda: leader.get("sys/storage/raft/autopilot/state").data, "autopilot knows the servers")
    assert state["servers"]["n2"]["node_type"] == "non-voter"
    assert cluster.configuration()["n2"]["voter"] is False
    assert leader.post("sys/storage/raft/promote", {"server_id": "n2"}).status == 204
    cluster.wait_voters(2)


@pytest.mark.slow
def test_a_server_with_data_of_another_cluster_does_not_join_and_keeps_its_data(make_cluster: Make) -> None:
    cluster, other = make_cluster(1), make_cluster(1)
    stranger = other.leader()
    stranger.stop()
    stranger.start()
    answer = stranger.post("sys/storage/raft/join", {"leader_api_addr": cluster.leader().address})
    assert answer.json == {"joined": True}
    other.unseal(stranger)
    wait_for(lambda: stranger.get("sys/leader").json.get("is_self"), "the stranger leads its own cluster")
    assert set(cluster.configuration()) == {"n1"}


@pytest.mark.slow
def test_a_server_whose_directory_is_gone_stops_and_counts_as_failed(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    lost = next(s for s in cluster.servers.values() if s is not leader)
    shutil.rmtree(lost.data)
    wait_for(lost.ended, "the server without a disk stops")
    assert "can no longer be read" in lost.log.read_text()
    assert put(leader, "a", "still works") == 200

    def noticed() -> bool:
        state = leader.get("sys/storage/raft/autopilot/state").data
        return bool(state["failure_tolerance"] == 0 and not state["servers"][lost.node_id]["healthy"])

    wait_for(noticed, "autopilot has noticed", 30)


@pytest.mark.slow
def test_the_leader_is_removed_through_a_standby(make_cluster: Make) -> None:
    cluster = make_cluster(4)
    for _ in range(3):
        leader = cluster.leader()
        others = [server for server in cluster.running() if server is not leader]
        answer = others[0].post("sys/storage/raft/remove-peer", {"server_id": leader.node_id})
        assert answer.status == 204, answer.body
        leader.kill()
        assert set(cluster.configuration()) == {server.node_id for server in others}


@pytest.mark.slow
def test_a_dr_operation_token_removes_with_a_warning_and_replaces_no_token(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    leader = cluster.leader()
    standby, other = (s for s in cluster.servers.values() if s is not leader)
    wish = {"server_id": other.node_id, "dr_operation_token": "s.planted-dr-secret"}
    for server in (leader, standby):
        assert server.post("sys/storage/raft/remove-peer", wish, token="").status == 403
        assert server.post("sys/storage/raft/remove-peer", wish, token="s.wrong").status == 403
    assert other.node_id in cluster.configuration()
    answer = standby.post("sys/storage/raft/remove-peer", wish)
    assert answer.status == 200
    assert "this cluster is not a DR secondary" in answer.json["warnings"][0]
    assert other.node_id not in cluster.configuration()
    for server in cluster.servers.values():
        assert "planted-dr-secret" not in server.log.read_text()
