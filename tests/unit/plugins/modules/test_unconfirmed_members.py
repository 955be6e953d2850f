# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of raft_bootstrap and raft_join where the members cannot be read, for lack of a leader or of a token."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap, raft_join
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

NO_LEADER = "its cluster has no leader yet"
NO_ACTIVE = (500, ["local node not active but active cluster node not found"])


def restart_all(lab, count, last_leader=None):
    """Return a cluster whose servers are sealed. They have no leader until `elect`, but may name their last one."""
    cluster = lab.cluster(*(f"n{number}" for number in range(1, count + 1)))
    for node in lab.nodes.values():
        node.sealed = True
        address = lab.nodes[last_leader].url if last_leader not in (None, node.node_id) else ""
        node.leader = lambda address=address: {"ha_enabled": True, "leader_address": address}
        node.responses["sys/mounts"] = NO_ACTIVE
    return cluster


def elect(lab):
    for node in lab.nodes.values():
        del node.leader
        node.responses.clear()


def bootstrap(lab, cluster, tmp_path, **options):
    keys = tmp_path / "init.json"
    keys.write_text(json.dumps({"keys_base64": cluster.shares, "root_token": cluster.token}))
    params = lab.params(url=lab.nodes["n1"].url, shares_file=str(keys), unseal=True, **options)
    return run_module(raft_bootstrap.main, params)


def join(lab, cluster, node_id="n2", check=False, **options):
    defaults = {"leader_api_addr": lab.nodes["n1"].url, "shares": cluster.shares}
    params = lab.params(url=lab.nodes[node_id].url, node_id=node_id, **{**defaults, **options})
    return run_module(raft_join.main, params, check)


@pytest.mark.parametrize(
    ("has_peers", "last_leader", "seconds"), [(False, None, 35), (True, None, 0), (False, "n2", 35), (True, "n2", 0)]
)
def test_bootstrap_leaves_the_election_to_later_tasks(lab, tmp_path, warnings, has_peers, last_leader, seconds):
    cluster = restart_all(lab, 2, last_leader)
    assert bootstrap(lab, cluster, tmp_path, peers=[lab.nodes["n2"].url] * has_peers)["changed"]
    assert not lab.nodes["n1"].sealed
    assert [NO_LEADER in warning for warning in warnings] == [True]
    assert lab.clock.elapsed == seconds


def test_bootstrap_waits_for_an_only_voter(lab, tmp_path, warnings):
    """With non-voters beside it, it needs up to 30 seconds."""
    cluster = restart_all(lab, 1)
    lab.clock.after(30, lambda: elect(lab))
    bootstrap(lab, cluster, tmp_path)
    assert lab.clock.elapsed >= 30
    assert warnings == []


@pytest.mark.parametrize("last_leader", [None, "n2", "n3"])
def test_bootstrap_accepts_raft_state_without_a_leader(lab, tmp_path, warnings, last_leader):
    cluster = restart_all(lab, 3, last_leader)
    lab.nodes["n3"].stop()
    path = "sys/storage/raft/configuration"
    lab.nodes["n1"].responses[path] = (307, f"{lab.nodes[last_leader].url}/v1/{path}") if last_leader else NO_ACTIVE
    lab.nodes["n1"].responses["sys/storage/raft/bootstrap"] = (
        500,
        ["error bootstrapping cluster: cluster already has state"],
    )
    bootstrap(lab, cluster, tmp_path, ha_storage=True, peers=[lab.nodes["n2"].url])
    assert [NO_LEADER in warning for warning in warnings] == [True]


@pytest.mark.parametrize("has_token", [True, False])
@pytest.mark.parametrize("last_leader", [None, "n4", "n5"])
@pytest.mark.parametrize(("knows_all", "seconds"), [(True, 0), (False, 35)])
def test_join_leaves_the_election_to_later_tasks(lab, warnings, has_token, last_leader, knows_all, seconds):
    cluster = restart_all(lab, 5, last_leader)
    lab.nodes["n1"].sealed = False
    lab.nodes["n5"].stop()
    options = {"token": cluster.token} if has_token else {}
    if knows_all:
        options["cluster_url"] = [node.url for node in lab.nodes.values()]
    assert join(lab, cluster, **options)["state"] == {"initialized": True, "sealed": False, "role": "unknown"}
    assert lab.clock.elapsed == seconds
    assert not join(lab, cluster, check=True, **options)["changed"]
    assert not join(lab, cluster, **options)["changed"]
    assert [NO_LEADER in warning for warning in warnings] == [True] * 3


@pytest.mark.parametrize("is_sealed", [True, False])
def test_join_waits_for_an_election_that_can_succeed(lab, warnings, is_sealed):
    cluster = restart_all(lab, 3)
    lab.nodes["n1"].sealed = False
    lab.nodes["n2"].sealed = is_sealed
    lab.clock.after(30, lambda: elect(lab))
    result = join(lab, cluster, token=cluster.token)
    assert (result["changed"], result["state"]["role"], warnings) == (is_sealed, "voter", [])


@pytest.mark.parametrize("is_sealed", [False, True])
def test_a_server_of_another_cluster_is_refused_without_a_token(lab, is_sealed):
    lab.cluster("n1")
    other = lab.cluster("n2")
    lab.nodes["n2"].sealed = is_sealed
    with pytest.raises(ModuleFailed, match="is a server of another cluster"):
        join(lab, other)


@pytest.mark.parametrize("listed", [["n1"], ["n1", "n2"]])
def test_the_leader_of_a_restored_copy_is_refused_without_a_token(lab, listed):
    cluster = lab.cluster("n1")
    lab.cluster("n2").cluster_id = cluster.cluster_id
    with pytest.raises(ModuleFailed, match="is a server of another cluster"):
        join(lab, cluster, cluster_url=[lab.nodes[node_id].url for node_id in listed])


def test_a_standby_of_a_restored_copy_gets_a_warning(lab, warnings):
    cluster = lab.cluster("n1")
    lab.cluster("n3", "n2").cluster_id = cluster.cluster_id
    join(lab, cluster)
    assert f"its leader is {lab.nodes['n3'].url}" in warnings.pop()


@pytest.mark.parametrize("check", [False, True])
def test_a_removed_server_gets_a_warning(lab, warnings, check):
    cluster = lab.cluster("n1", "n2")
    lab.nodes["n2"].stuck_at = cluster.index - 1
    assert not join(lab, cluster, check=check)["changed"]
    assert "it may have been removed" in warnings.pop()


@pytest.mark.parametrize(("leader", "is_stopped"), [("n2", True), ("n2", False), ("n3", False)])
def test_a_server_that_cannot_be_compared_gets_a_warning_at_once(lab, warnings, leader, is_stopped):
    cluster = lab.cluster("n1")
    lab.cluster("n2", "n3").leader = leader
    lab.nodes["n1"].sealed = True
    if is_stopped:
        lab.nodes["n1"].stop()
    join(lab, cluster)
    assert "the two cannot be compared" in warnings.pop()
    assert lab.clock.elapsed == 0


@pytest.mark.parametrize("leader", ["n1", "n2", "n3"])
@pytest.mark.parametrize("is_sealed", [False, True])
def test_a_working_member_gets_no_warning(lab, warnings, leader, is_sealed):
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.leader = leader
    lab.nodes["n2"].sealed = is_sealed
    lab.nodes["n2"].stuck_at = cluster.index - 1
    lab.clock.after(10, lambda: setattr(lab.nodes["n2"], "stuck_at", cluster.index))
    assert join(lab, cluster)["changed"] == is_sealed
    assert warnings == []


@pytest.mark.parametrize("options", [{}, {"leader_api_addr": None, "auto_join": "provider=dns host=a"}])
def test_a_follower_gets_no_warning_if_no_other_member_responds(lab, warnings, options):
    cluster = lab.cluster("n3", "n2", "n1")
    lab.nodes["n1"].stop()
    join(lab, cluster, **options)
    assert warnings == []


def test_a_join_without_the_keys_is_predicted_and_gets_a_warning(lab, warnings):
    cluster = lab.cluster("n1")
    lab.node("n2")
    for is_first in (True, False):
        predicted = join(lab, cluster, check=True, token=cluster.token, shares=None)
        result = join(lab, cluster, token=cluster.token, shares=None)
        assert predicted["changed"] == result["changed"] == is_first
        assert predicted["state"] == result["state"] == {"initialized": True, "sealed": True, "role": "absent"}
    assert ["stays sealed" in warning for warning in warnings] == [True] * 4


def test_a_server_that_is_left_to_key_holders_gets_no_warning(lab, warnings):
    cluster = lab.cluster("n1")
    lab.node("n2")
    assert join(lab, cluster, token=cluster.token, shares=None, shares_file="")["state"]["sealed"]
    assert warnings == []
