# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests in which an unmanaged OpenBao or Vault cluster is broken, and repaired with only what `status` prints."""

from __future__ import annotations

import json
import os
import shutil
import typing as t

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: none is diagnosed", allow_module_level=True)


from framework.broken_clusters import Operator
from framework.installed import Installed

pytestmark = pytest.mark.gate


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Installed]:
    found = Installed(tmp_path_factory.mktemp("theirs"))
    try:
        found.begin()
        found.settle()
        yield found
    finally:
        found.end()


@pytest.fixture
def operator(cluster: Installed) -> Operator:
    cluster.write_inventory()
    return Operator(
        lambda: ["ansible-playbook", "-i", "production.yml", "holdfast.raft.status"], cluster.environment, cluster.place
    )


def follower(cluster: Installed) -> str:
    return [host for host in cluster.hosts if host != cluster.leader()][-1]


def wipe(cluster: Installed, host: str) -> None:
    cluster.systemctl("stop", host)
    data = cluster.place / "units" / host / "data"
    shutil.rmtree(data)
    data.mkdir()


def test_a_stopped_server_is_started(cluster: Installed, operator: Operator) -> None:
    host = follower(cluster)
    cluster.systemctl("stop", host)
    assert operator.repairs("is stopped").commands[0] == f"systemctl start {host}   # on {host}"


def test_a_member_that_came_back_empty_joins_again(cluster: Installed, operator: Operator) -> None:
    host = follower(cluster)
    wipe(cluster, host)
    cluster.systemctl("start", host)
    operator.repairs("is a member, but it has no data")
    assert cluster.members() == set(cluster.hosts.values())


def test_a_removed_server_joins_again(cluster: Installed, operator: Operator) -> None:
    cluster.ask(
        "POST", "sys/storage/raft/remove-peer", {"server_id": cluster.hosts[follower(cluster)]}
    ).raise_for_status()
    operator.repairs("has been removed from its cluster")


def test_a_member_at_a_new_address_joins_again(cluster: Installed, operator: Operator) -> None:
    host = follower(cluster)
    path = cluster.place / "units" / host / "server.json"
    port = json.loads(path.read_text())["cluster_addr"].rpartition(":")[2]
    path.write_text(path.read_text().replace(f"127.0.0.1:{port}", f"127.0.0.2:{port}"))
    cluster.group["hosts"][host]["holdfast_node_cluster_addr"] = f"https://127.0.0.2:{port}"
    cluster.systemctl("restart", host)
    assert cluster.play("unseal").status == 0
    cluster.ask("POST", "sys/policies/acl/new", {"policy": 'path "a" { capabilities = ["read"] }'}).raise_for_status()
    operator.repairs("has moved")
