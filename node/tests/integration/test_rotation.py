# SPDX-License-Identifier: Apache-2.0
"""Tests of rotating the cluster port's CA on a live cluster."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import pytest
from cryptography import x509

from tests.integration.harness import Server, ServerGroup
from tests.integration.test_cluster import Writer, value_of
from tests.polling import wait_for

pytestmark = pytest.mark.slow

Make = Callable[[int], ServerGroup]


def tls(cluster: ServerGroup) -> dict[str, Any]:
    found: dict[str, Any] = cluster.leader().get("sys/storage/raft/tls").data
    return found


def authorities(server: Server) -> list[x509.Certificate]:
    """Return the CA certificates that the server would trust after a restart."""
    about = json.loads((server.data / "identity" / "identity.json").read_text())
    return x509.load_pem_x509_certificates(about["ca"].encode())


def test_every_server_gets_a_certificate_of_the_new_authority(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    cluster.mount()
    before = tls(cluster)
    assert (len(before["authorities"]), before["rotating"], before["waiting_for"]) == (1, False, [])
    writer = Writer(cluster, "w")
    writer.start()
    assert cluster.leader().post("sys/storage/raft/tls").status == 204
    wait_for(lambda: not tls(cluster)["rotating"], "the rotation is over")
    wait_for(lambda: len(writer.acknowledged) > 10, "enough writes are acknowledged")
    writer.halt.set()
    writer.join()
    after = tls(cluster)["authorities"]
    assert len(after) == 1
    assert after != before["authorities"]
    wait_for(lambda: cluster.leader().get("sys/storage/raft/autopilot/state").data.get("healthy"), "all are connected")

    servers = list(cluster.servers.values())
    for server in servers:
        wait_for(lambda server=server: len(authorities(server)) == 1, "the old one is trusted no more")
        x509.load_pem_x509_certificate((server.data / "identity" / "node.crt").read_bytes()).verify_directly_issued_by(
            authorities(server)[0]
        )
    for server in servers:  # so that no server relies on an existing connection
        server.kill()
    for server in servers:
        server.start()
        cluster.unseal(server)
    cluster.join(cluster.add("n4"), cluster.leader())
    cluster.wait_voters(4)
    for name in writer.acknowledged:
        assert value_of(cluster.leader(), name) == name


def test_rotation_waits_for_an_offline_server(make_cluster: Make) -> None:
    cluster = make_cluster(3)
    away = next(server for server in cluster.servers.values() if server is not cluster.leader())
    away.kill()
    for _ in range(2):  # the second one changes nothing
        assert cluster.leader().post("sys/storage/raft/tls").status == 204
    state = tls(cluster)
    assert (len(state["authorities"]), state["rotating"]) == (2, True)
    assert away.node_id in state["waiting_for"]
    cluster.join(cluster.add("n4"), cluster.leader())  # during the rotation
    leader = cluster.leader()
    assert leader.post("sys/step-down").status == 204  # the next leader continues the rotation
    away.start()
    cluster.unseal(away)
    wait_for(lambda: not tls(cluster)["rotating"], "the rotation is over")
    cluster.wait_voters(4)
    for server in cluster.servers.values():
        wait_for(lambda server=server: len(authorities(server)) == 1, "the old one is trusted no more")


def test_a_lost_authority_is_replaced(make_cluster: Make) -> None:
    """After a forced restore of another cluster's snapshot and a restart, the CA key is gone. Joins need a new CA."""
    other, cluster = make_cluster(1), make_cluster(1)
    snapshot = other.leader().get("sys/storage/raft/snapshot").body
    server = cluster.leader()
    assert server.post("sys/storage/raft/snapshot-force", snapshot).status == 204
    server.kill()
    server.start()
    cluster.keys, cluster.token = other.keys, other.token
    server.token = cluster.token
    cluster.unseal(server)
    joiner = cluster.add("n2")
    wait_for(lambda: server.get("sys/health").status == 200, "the server leads")
    joiner.post("sys/storage/raft/join", {"leader_api_addr": server.address})
    answers = [joiner.post("sys/unseal", {"key": key}) for key in cluster.keys[: cluster.threshold]]
    assert b"holdfast operator raft rotate-tls" in answers[-1].body
    assert server.post("sys/storage/raft/tls").status == 204
    wait_for(lambda: not tls(cluster)["rotating"], "the rotation is over")
    cluster.join(joiner, server)
    cluster.wait_voters(2)
