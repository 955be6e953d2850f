# SPDX-License-Identifier: Apache-2.0
"""Facts of membership that only real servers can show (node/tests/facts.md: 1.4, 1.5, 2.2, 2.4)."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

pytestmark = pytest.mark.slow

RAFT = "sys/storage/raft/"


def test_a_leader_that_is_demoted_hands_over_and_a_removed_server_is_forgotten(
    make_cluster: Callable[[int], ServerGroup],
) -> None:
    cluster = make_cluster(3)
    old = cluster.leader()
    assert old.post(RAFT + "demote", {"server_id": old.node_id}).status == 204
    leader = cluster.leader()
    assert leader is not old
    assert {name for name, server in cluster.configuration().items() if server["voter"]} == {*cluster.servers} - {
        old.node_id
    }

    def known() -> set[str]:
        return set(cluster.leader().get(RAFT + "autopilot/state").data["servers"])

    assert known() == {*cluster.servers}
    assert leader.post(RAFT + "remove-peer", {"server_id": old.node_id}).status == 204
    assert known() == {*cluster.servers} - {old.node_id}


def test_a_node_id_can_be_any_string(tmp_path: Path) -> None:
    """IDs may come from a charm or a rack name, and may be longer than a certificate name is meant to be."""
    cluster = ServerGroup(tmp_path)
    try:
        cluster.build(3, "model-vault/{} (räck 7) " + "x" * 60)
        cluster.mount()
        first, second, third = cluster.servers.values()
        assert set(cluster.configuration()) == {*cluster.servers}
        assert second.post("secret/data/a", {"data": {"k": "v"}}).status == 200  # by way of the leader
        assert first.post(RAFT + "tls").status == 204
        wait_for(lambda: not cluster.leader().get(RAFT + "tls").data["rotating"], "all have new certificates")
        assert first.stop() == 0
        first.start()
        cluster.unseal(first)
        assert cluster.leader().post(RAFT + "remove-peer", {"server_id": third.node_id}).status == 204
        cluster.wait_voters(2)
        assert wait_for(lambda: first.get("secret/data/a").data, "it is in the cluster")["data"] == {"k": "v"}
    finally:
        cluster.close()


def test_a_join_waiting_for_unseal_keys_does_not_survive_a_restart(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(1)
    joiner = cluster.add("n2")

    def initialised(server: Server) -> bool:
        return bool(server.get("sys/init").json["initialized"])

    itself = joiner.post(RAFT + "join", {"leader_api_addr": joiner.address})
    assert (itself.status, initialised(joiner)) == (500, False)
    assert joiner.post(RAFT + "join", {"leader_api_addr": cluster.leader().address}).json == {"joined": True}
    assert initialised(joiner)
    joiner.kill()
    joiner.start()
    assert not initialised(joiner)
    cluster.join(joiner, cluster.leader())
    cluster.wait_voters(2)
