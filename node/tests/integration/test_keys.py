# SPDX-License-Identifier: Apache-2.0
"""Tests of key rotation and rekeying on a live cluster. No server needs unsealing again and no request fails."""

from __future__ import annotations

import gzip
import re
import signal
import threading
from collections.abc import Callable
from typing import Any

import pytest

from tests.integration.harness import Server, ServerGroup
from tests.integration.test_cluster import put, value_of
from tests.polling import wait_for

pytestmark = pytest.mark.slow

Make = Callable[[int], ServerGroup]


class Client(threading.Thread):
    """A thread that writes to one server, reads the values back, and records failures."""

    def __init__(self, server: Server, token: str) -> None:
        super().__init__(daemon=True)
        self.server, self.token = server, token
        self.failures: list[Any] = []
        self.done = 0
        self.halt = threading.Event()

    def run(self) -> None:
        name = f"secret/data/of-{self.server.node_id}"
        while not self.halt.is_set():
            self.done += 1
            wrote = self.server.post(name, {"data": {"v": self.done}}, token=self.token)
            read = self.server.get(name, token=self.token)
            if wrote.status != 200 or read.status != 200 or read.data["data"] != {"v": self.done}:
                self.failures.append((self.done, wrote.status, wrote.body, read.status, read.body))


def term(cluster: ServerGroup) -> int:
    return int(cluster.leader().get("sys/key-status").data["term"])


def lead(cluster: ServerGroup, server: Server) -> None:
    """Move leadership until `server` is the leader."""
    while cluster.leader() is not server:
        assert cluster.leader().post("sys/step-down").status == 204


@pytest.mark.gate
def test_no_request_fails_while_the_data_key_changes(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    before = term(cluster)
    clients = [Client(server, cluster.token) for server in cluster.servers.values()]
    for client in clients:
        client.start()
    for number in range(20):
        server = list(cluster.servers.values())[number % 3]
        assert server.post("sys/rotate").status == 204
        token = server.post("auth/token/create", {"policies": ["root"], "ttl": "1h"}).json["auth"]["client_token"]
        assert [s.get("auth/token/lookup-self", token=token).status for s in cluster.servers.values()] == [200] * 3
    assert term(cluster) == before + 20
    seen = [client.done for client in clients]
    wait_for(lambda: all(client.done > done for client, done in zip(clients, seen, strict=True)), "all go on")
    for client in clients:
        client.halt.set()
        client.join()
    assert [client.failures for client in clients] == [[], [], []]


@pytest.mark.gate
def test_a_server_that_was_paused_follows_and_leads(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    paused = next(server for server in cluster.servers.values() if server is not leader)
    paused.signal(signal.SIGSTOP)
    for number in range(5):
        assert leader.post("sys/rotate").status == 204
        assert put(leader, f"k{number}", str(number)) == 200
    paused.signal(signal.SIGCONT)
    assert [value_of(paused, f"k{number}") for number in range(5)] == list("01234")
    wait_for(lambda: cluster.leader().get("sys/storage/raft/autopilot/state").data.get("healthy"), "all are well")
    lead(cluster, paused)
    assert [value_of(paused, f"k{number}") for number in range(5)] == list("01234")
    assert term(cluster) == 6


def test_a_restore_ends_with_a_new_data_key(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    assert put(leader, "a", "1") == 200
    archive = leader.get("sys/storage/raft/snapshot").body
    assert leader.post("sys/rotate").status == 204
    assert put(leader, "b", "1") == 200
    for number in range(2):
        assert cluster.leader().post("sys/storage/raft/snapshot", archive).status == 204
        wait_for(lambda: term(cluster) == 2, "there is a new data key")
        assert [value_of(server, "a") for server in cluster.servers.values()] == ["1"] * 3, number


def rekey(cluster: ServerGroup, server: Server, shares: int = 5, *, verify: bool = False) -> tuple[list[str], str]:
    """Rekey, and return the new unseal keys and the verification nonce."""
    body = {"secret_shares": shares, "secret_threshold": 3, "require_verification": verify}
    answer = server.post("sys/rotate/root/init", body)
    assert answer.status == 200, answer.body
    for key in cluster.keys[: cluster.threshold]:
        found = server.post("sys/rotate/root/update", {"key": key, "nonce": answer.data["nonce"]})
        assert found.status == 200, found.body
    assert found.data["complete"]
    return found.data["keys"], found.data["verification_nonce"]


def opens(server: Server, shares: list[str]) -> bool:
    """Return whether these keys unseal a freshly started server."""
    server.post("sys/unseal", {"reset": True})
    return [server.post("sys/unseal", {"key": share}).status for share in shares][-1] == 200 and not server.get(
        "sys/seal-status"
    ).json["sealed"]


def test_after_a_rekey_every_server_can_lead_without_being_unsealed_again(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    leader = cluster.leader()
    paused = next(server for server in cluster.servers.values() if server is not leader)
    assert leader.post("sys/rotate").status == 204
    paused.signal(signal.SIGSTOP)
    clients = [Client(server, cluster.token) for server in cluster.servers.values() if server is not paused]
    for client in clients:
        client.start()
    for _ in range(3):
        cluster.keys, _ = rekey(cluster, leader)
        cluster.threshold = 3
        assert leader.post("sys/rotate").status == 204
        assert leader.post("sys/rotate/root").status == 204
    for client in clients:
        client.halt.set()
        client.join()
    assert [client.failures for client in clients] == [[], []]
    assert put(leader, "a", "1") == 200
    paused.signal(signal.SIGCONT)
    wait_for(lambda: cluster.leader().get("sys/storage/raft/autopilot/state").data.get("healthy"), "all are well")
    for number, server in enumerate(cluster.servers.values()):
        lead(cluster, server)
        assert put(server, f"by{number}", "1") == 200
        assert value_of(server, "a") == "1"
    for server in cluster.servers.values():
        server.kill()
        server.start()
    first = next(iter(cluster.servers.values()))
    assert first.get("sys/seal-status").json["t"] == 3
    for server in cluster.servers.values():
        cluster.unseal(server)
    assert value_of(cluster.leader(), "by2") == "1"


@pytest.mark.gate
def test_a_cluster_killed_during_a_rekey_unseals_with_the_old_or_new_keys(make_cluster: Make) -> None:
    """A server that missed the end of the transaction unseals with the old keys and then catches up."""
    cluster = make_cluster(3)
    cluster.mount()
    before = 3
    for shares, delay in enumerate((0.0, 0.003, 0.02, 10.0), 4):
        leader = cluster.leader()
        new, nonce = rekey(cluster, leader, shares, verify=True)
        for share in new[:2]:
            assert leader.post("sys/rotate/root/verify", {"key": share, "nonce": nonce}).status == 200
        answers: list[int] = []

        def show(leader: Server, body: dict[str, str], answers: list[int]) -> None:
            answers.append(leader.post("sys/rotate/root/verify", body).status)

        last = threading.Thread(target=show, args=(leader, {"key": new[2], "nonce": nonce}, answers), daemon=True)
        last.start()
        last.join(delay)
        for server in cluster.servers.values():
            server.kill()
        last.join()
        for server in cluster.servers.values():
            server.start()
        old = cluster.keys[: cluster.threshold]
        for server in cluster.servers.values():
            wait_for(lambda server=server: opens(server, new[:3]) or opens(server, old), "one of them opens it")  # noqa: B023
        assert put(cluster.leader(), "a", str(delay)) == 200
        now = cluster.leader().get("sys/seal-status").json["n"]
        assert now == shares or (now == before and answers == [0])
        if now == shares:
            cluster.keys, cluster.threshold, before = new, 3, shares
        server = next(server for server in cluster.servers.values() if server is not cluster.leader())
        server.kill()
        server.start()
        cluster.unseal(server)
    assert cluster.keys == new


def test_new_unseal_keys_survive_killing_all_servers_after_the_response(make_cluster: Make) -> None:
    """All servers die at once, and the new keys unseal them."""
    cluster = make_cluster(3)
    for _ in range(3):
        cluster.keys, _ = rekey(cluster, cluster.leader())
        for server in cluster.servers.values():
            server.kill()
        cluster.threshold = 3
        refused = 0
        for server in cluster.servers.values():
            server.start()
            refused += not opens(server, cluster.keys[:3])
        assert refused <= 1
        for server in cluster.servers.values():  # A server that missed the rekey gets it from the others first.
            wait_for(lambda server=server: opens(server, cluster.keys[:3]), "it accepts the new keys")


def test_restores_between_old_and_new_keys(make_cluster: Make) -> None:
    """The old keys must not open the new snapshot, and each restore has to say which keys are valid."""
    cluster = make_cluster(2)
    cluster.mount()
    leader = cluster.leader()
    standby = next(server for server in cluster.servers.values() if server is not leader)
    old = leader.get("sys/storage/raft/snapshot").body
    new_keys, _ = rekey(cluster, leader)
    assert put(leader, "today", "1") == 200
    new = leader.get("sys/storage/raft/snapshot").body
    assert not re.search(rb"core/(upgrade/|rekey-response)", gzip.decompress(new))
    said = "the restore has changed the unseal keys"

    answer = standby.post("sys/storage/raft/snapshot-force", old)
    assert (answer.status, answer.json["warnings"][0].startswith(said)) == (200, True)
    assert said in leader.log.read_text()
    assert leader.get("sys/storage/raft/snapshot-status").json["warnings"] == answer.json["warnings"]
    assert cluster.leader().post("sys/storage/raft/snapshot", old).status == 204
    for server in cluster.servers.values():
        server.kill()
        server.start()
    for server in cluster.servers.values():
        cluster.unseal(server)

    answer = cluster.leader().post("sys/storage/raft/snapshot-force", new)
    assert (answer.status, said in answer.headers["warning"]) == (204, True)
    cluster.keys, cluster.threshold = new_keys, 3
    for server in cluster.servers.values():
        wait_for(lambda server=server: server.get("sys/seal-status").json["sealed"], "it has sealed itself")
        cluster.unseal(server)
    assert value_of(cluster.leader(), "today") == "1"


def test_a_newer_snapshot_with_the_same_unseal_keys_seals_no_server(make_cluster: Make) -> None:
    cluster = make_cluster(2)
    leader = cluster.leader()
    cluster.keys, cluster.threshold = rekey(cluster, leader)[0], 3
    snapshots = [leader.get("sys/storage/raft/snapshot").body]
    for _ in range(2):
        assert leader.post("sys/rotate/root").status == 204
    snapshots.append(leader.get("sys/storage/raft/snapshot").body)
    for snapshot in snapshots:
        for server in cluster.servers.values():
            lead(cluster, server)
        assert cluster.leader().post("sys/storage/raft/snapshot", snapshot).status == 204
    for server in cluster.servers.values():
        assert server.get("sys/key-status").status == 200
        assert "sealing" not in server.log.read_text()
