# SPDX-License-Identifier: Apache-2.0
"""Tests of real servers that check and repair their own files."""

from __future__ import annotations

import os
import re
from collections.abc import Callable

import pytest

from tests.integration.harness import Server, ServerGroup
from tests.integration.test_cluster import put, value_of

pytestmark = pytest.mark.slow

VERIFY = "sys/storage/raft/verify"


def metric(server: Server, name: str) -> float:
    text = server.get("sys/metrics?format=prometheus").body.decode()
    return float(re.findall(rf"(?m)^holdfast_storage_{name} (.*)", text)[0])


def test_a_server_repairs_its_files_and_starts_again(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(2)  # neither server can do without the other
    cluster.mount()
    assert put(cluster.leader(), "before", "1") == 200
    for server in cluster.servers.values():
        os.truncate(server.data / "raft/wal-0000000000000001.seg", 100)
        (server.data / "identity/node.key").unlink()
        data = server.post(VERIFY, {"wait": 60}).data
        assert (data["node_id"], data["state"], data["current"]) == (server.node_id, "repaired", True)
        assert [item["file"] for item in data["damage"]] == ["identity/node.key", "raft/wal-0000000000000001.seg"]
        assert server.get(VERIFY).data["damage"] == data["damage"]
        assert (metric(server, "repairs_total"), metric(server, "damaged_files")) == (1, 0)
    assert put(cluster.leader(), "after", "2") == 200

    for server in cluster.servers.values():
        server.kill()
        server.start()
        assert [server.get(VERIFY).status, server.post(VERIFY).status] == [503, 503]
    for server in cluster.servers.values():
        cluster.unseal(server)
    leader = cluster.leader()
    assert [value_of(leader, "before"), value_of(leader, "after")] == ["1", "2"]

    (leader.data / "identity").rename(leader.data / "elsewhere")
    data = leader.post(VERIFY, {"wait": 60}).data
    assert (data["state"], data["repairs"], metric(leader, "damaged_files")) == ("damaged", 0, 3)
    assert "is missing or was replaced" in data["repair_error"]
    assert leader.get("sys/storage/raft/snapshot").body.startswith(b"\x1f\x8b")
