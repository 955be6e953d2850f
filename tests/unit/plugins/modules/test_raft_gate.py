# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import replication
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.restart_check import ClusterObservation
from ansible_collections.holdfast.raft.plugins.modules import raft_gate
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab


def gate(lab: Lab, cluster: FakeCluster, state: str, node_id: str = "n2", **extra: t.Any) -> dict[str, t.Any]:
    members = {name: node.url for name, node in lab.nodes.items()}
    options = {"url": list(members.values()), "members": members, "node_id": node_id, "state": state, "wait_timeout": 2}
    return run_module(raft_gate.main, lab.params(cluster, **{**options, **extra}))


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    return lab.cluster("n1", "n2", "n3")


def refused(lab: Lab, cluster: FakeCluster, state: str, text: str, **extra: t.Any) -> None:
    with pytest.raises(ModuleFailed, match=text) as caught:
        gate(lab, cluster, state, **extra)
    assert cluster.token not in str(caught.value.result)


def test_a_healthy_cluster_allows_a_restart(lab: Lab, cluster: FakeCluster) -> None:
    result = gate(lab, cluster, "dispensable")
    assert not result["changed"]
    assert result["serving"] == {"n1": True, "n2": True, "n3": True}


def test_transient_problems_are_waited_out(lab: Lab, cluster: FakeCluster) -> None:
    cluster.silent_readings = 3
    gate(lab, cluster, "dispensable", wait_timeout=30)
    assert cluster.silent_readings == 0


def test_a_sealed_or_unhealthy_peer_blocks_a_restart(lab: Lab, cluster: FakeCluster) -> None:
    lab.nodes["n3"].sealed = True
    refused(lab, cluster, "dispensable", "n3 is sealed.*nothing more was restarted")
    lab.nodes["n3"].sealed = False
    cluster.members["n3"].healthy = False
    refused(lab, cluster, "dispensable", "n3 is not healthy")


def test_a_member_that_the_inventory_lacks_counts(lab: Lab, cluster: FakeCluster) -> None:
    members = {name: lab.nodes[name].url for name in ("n1", "n2")}
    gate(lab, cluster, "dispensable", members=members, url=list(members.values()))
    lab.nodes["n3"].sealed = True
    refused(lab, cluster, "dispensable", "n3 is sealed", members=members, url=list(members.values()))


def test_an_unreadable_membership_blocks_a_restart(lab: Lab, cluster: FakeCluster) -> None:
    refused(lab, cluster, "dispensable", "the token may not read the membership", token="s.revoked")
    refused(lab, cluster, "dispensable", "the token may not read the membership", token=None)
    cluster.leader = "n9"
    refused(lab, cluster, "dispensable", "membership cannot be read.*nothing more was restarted")
    refused(lab, cluster, "dispensable", "membership cannot be read", node_id="n9")
    for node in lab.nodes.values():
        node.sealed = True
    refused(lab, cluster, "dispensable", "membership cannot be read")


def test_the_serving_check_needs_an_unsealed_healthy_member(lab: Lab, cluster: FakeCluster) -> None:
    address = cluster.members["n2"].address
    gate(lab, cluster, "serving", cluster_addr=f"https://{address.upper()}/")
    gate(lab, cluster, "serving", cluster_addr="")
    refused(lab, cluster, "serving", f"n2 is replicated at {address}", cluster_addr="https://10.0.0.9:8201")
    lab.nodes["n2"].sealed = True
    refused(lab, cluster, "serving", "n2 is sealed")
    gate(lab, cluster, "serving", leave_sealed=True)
    lab.nodes["n2"].sealed = False
    cluster.members["n2"].healthy = False
    refused(lab, cluster, "serving", "n2 is not healthy")
    del cluster.members["n2"]
    refused(lab, cluster, "serving", "n2 is not a member")
    lab.nodes["n2"].stop()
    refused(lab, cluster, "serving", "n2 does not respond", leave_sealed=True)


def test_a_voter_that_gets_no_log_is_not_healthy_whatever_autopilot_says(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The voter can reach the leader, but not the reverse. Restarting another voter would lose the quorum."""
    monkeypatch.setattr(replication, "REPLICATION_TIMEOUT_S", 0.2)
    lab.nodes["n3"].stuck_at = cluster.index
    refused(lab, cluster, "dispensable", "n3 responds but does not receive the Raft log")
    refused(lab, cluster, "serving", "n3 responds but does not receive the Raft log", node_id="n3")
    gate(lab, cluster, "dispensable", node_id="n3")


def test_each_check_writes_a_log_entry(lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replication, "REPLICATION_TIMEOUT_S", 0.2)
    for state in ("dispensable", "serving"):
        before = cluster.index
        gate(lab, cluster, state)
        assert cluster.index > before
    cluster.denied.add(replication.ENTRY)
    warnings: list[str] = []
    monkeypatch.setattr(replication, "warn", warnings.append)
    gate(lab, cluster, "dispensable")  # The policy holdfast-members of version 0.1.0 does not allow the entry.
    assert warnings[0].startswith("the token may not write to cubbyhole/holdfast-check")
    members = {name: node.url for name, node in lab.nodes.items()}
    before = cluster.index
    options = lab.params(cluster, url=list(members.values()), members=members, node_id="n2", state="dispensable")
    run_module(raft_gate.main, options, check=True)
    assert cluster.index == before


def test_a_server_is_known_by_its_address(lab: Lab, cluster: FakeCluster) -> None:
    """Inventory host names often differ from node IDs."""
    members = {
        "vault1": lab.nodes["n1"].url,
        "vault2": lab.nodes["n2"].url.upper().replace("HTTPS", "https") + "/",
        "vault3": lab.nodes["n3"].url,
    }
    assert gate(lab, cluster, "dispensable", members=members, node_id="vault2")["serving"] == {
        "n1": True,
        "n2": True,
        "n3": True,
    }
    gate(lab, cluster, "serving", members=members, node_id="vault2")
    lab.nodes["n2"].sealed = True
    refused(lab, cluster, "dispensable", "n2 is sealed", members=members, node_id="vault3")
    gate(lab, cluster, "dispensable", members=members, node_id="vault2")


def test_a_non_member_is_not_safe_to_restart(lab: Lab, cluster: FakeCluster) -> None:
    refused(
        lab,
        cluster,
        "dispensable",
        "vault3 is no member of this cluster, which has n1 .*name servers by their node_id",
        node_id="vault3",
    )


def test_a_sealed_openbao_member_is_not_matched_by_address(lab: Lab, cluster: FakeCluster) -> None:
    """OpenBao does not report its address. If its inventory name differs from its node ID, it is not restarted."""
    cluster.forgetful = True
    members = {f"vault{name[1]}": node.url for name, node in lab.nodes.items()}
    lab.nodes["n2"].sealed = True
    refused(lab, cluster, "dispensable", "n2 does not respond", members=members, node_id="vault3")
    refused(lab, cluster, "dispensable", "vault2 is no member of this cluster", members=members, node_id="vault2")


@pytest.mark.parametrize(
    ("versions", "leader", "node_id", "found"),
    [
        ({"n1": "1", "n2": "1", "n3": "1"}, "n1", "n2", True),
        ({"n1": "1", "n2": "1", "n3": "1"}, "n1", "n1", True),
        ({"n1": "1", "n2": "1", "n3": "2"}, "n1", "n2", True),
        ({"n1": "1", "n2": "2", "n3": "2"}, "n1", "n1", False),
        ({"n1": "1", "n2": "2", "n3": "2"}, "n2", "n1", False),
        ({"n2": "2", "n3": "2"}, "n2", "n1", False),  # The server does not respond.
        ({"n1": "1", "n2": "1"}, "n1", "n1", True),  # n3 does not respond.
        ({"n1": "2.6.2-1.el9", "n2": "2.6.2"}, "n1", "n2", True),  # An adopted package, and a server from grow.
        ({"n1": "2.6.3-1.el9", "n2": "2.6.2-1.el9"}, "n1", "n2", False),
        ({}, "n1", "n1", True),  # holdfast servers.
    ],
)
def test_rollback_is_unsafe_once_a_newer_version_leads(
    versions: dict[str, str], leader: str, node_id: str, found: bool
) -> None:
    servers = tuple(Server(name, f"{name}:8201", voter=True, leader=name == leader) for name in ("n1", "n2", "n3"))
    assert ClusterObservation(ClusterView(servers), {}, versions=versions).way_back(node_id) is found


@pytest.mark.parametrize(("installed", "way_back"), [("{leader}", True), ("1.0.0", False), ("", False)])
def test_the_host_gives_the_version_of_a_server_that_does_not_respond(
    lab: Lab, cluster: FakeCluster, installed: str, way_back: bool
) -> None:
    members = {"n1": lab.nodes["n1"].url, "n2": "http://127.0.0.1:1", "n3": lab.nodes["n3"].url}
    installation = f"openbao-{installed}".format(leader=lab.nodes["n1"].seal_status()["version"])
    assert gate(lab, cluster, "dispensable", members=members, installation=installation)["way_back"] is way_back


def test_the_last_leader_of_a_version_waits_for_all_others(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1", "n2", "n3", "n4", "n5")
    assert gate(lab, cluster, "dispensable", "n1")["way_back"]
    for name in ("n2", "n3", "n4", "n5"):
        node = lab.nodes[name]
        monkeypatch.setattr(node, "seal_status", lambda status=node.seal_status: {**status(), "version": "2.1.0"})
    assert not gate(lab, cluster, "dispensable", "n1")["way_back"]
    cluster.members["n5"].healthy = False
    refused(
        lab,
        cluster,
        "dispensable",
        r"it is the leader and runs .+ all others have to be healthy first .n5 is not healthy.",
        node_id="n1",
    )
