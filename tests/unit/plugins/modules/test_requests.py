# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the number of requests per run, and that a cached leader is not used after it loses leadership."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster import module_base
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings
from ansible_collections.holdfast.raft.plugins.modules import raft_autopilot, raft_join, raft_peer
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab, Member

ONE_LEADER = 5  # A task asks each of its addresses once for the leader, to find a second one.


@pytest.fixture
def cluster(lab: Lab) -> FakeCluster:
    return lab.cluster("n1", "n2", "n3", "n4", "n5")


@pytest.fixture
def reader(lab: Lab, cluster: FakeCluster) -> Cluster:
    """Provide a cluster client that has already seen n1 as the leader."""
    settings = Settings(ca_cert=str(lab.tls / "ca.pem"), token=cluster.token, timeout=5)
    found = Cluster([node.url for node in lab.nodes.values()], settings)
    assert led_by(found) == "n1"
    return found


def led_by(reader: Cluster) -> str:
    leader = reader.view().leader
    return leader.node_id if leader else ""


def counted(lab: Lab, main: t.Callable[[], None], params: dict[str, t.Any]) -> tuple[int, dict[str, t.Any]]:
    """Run a module. Return the total number of requests that the servers received, and the result."""
    before = sum(len(node.requests) for node in lab.nodes.values())
    result = run_module(main, {"wait_timeout": 15, **params})
    return sum(len(node.requests) for node in lab.nodes.values()) - before, result


def asked(lab: Lab, node_id: str, path: str) -> int:
    return sum(1 for _method, seen in lab.nodes[node_id].requests if seen == path)


def joining(lab: Lab, cluster: FakeCluster) -> dict[str, t.Any]:
    leader = lab.nodes["n1"].url
    return lab.params(cluster, url=lab.nodes["n6"].url, node_id="n6", leader_api_addr=leader, shares=cluster.shares)


def test_request_count_without_changes(lab: Lab, cluster: FakeCluster) -> None:
    requests, result = counted(lab, raft_peer.main, lab.params(cluster, node_ids=["n1", "n2"]))
    assert (result["changed"], requests) == (False, ONE_LEADER + 4)


def test_request_count_for_removing_one_server(lab: Lab, cluster: FakeCluster) -> None:
    requests, result = counted(lab, raft_peer.main, lab.params(cluster, node_ids=["n4"], state="absent"))
    assert result["steps"] == ["remove n4"]
    # Six check that every voter receives the log, and four ask the followers for their status.
    assert requests == ONE_LEADER + 18


def test_request_count_for_removing_two_servers_including_the_leader(lab: Lab, cluster: FakeCluster) -> None:
    requests, result = counted(lab, raft_peer.main, lab.params(cluster, node_ids=["n1", "n4"], state="absent"))
    assert result["steps"] == ["remove n4", "transfer n1", "remove n1"]
    assert requests <= ONE_LEADER + 36  # Before each step, every follower is asked for its status.


def test_request_counts_for_a_join_and_its_repetition(lab: Lab, cluster: FakeCluster) -> None:
    lab.node("n6")
    cluster.members.pop("n5")
    requests, result = counted(lab, raft_join.main, joining(lab, cluster))
    assert (result["changed"], result["state"]["role"]) == (True, "voter")
    assert requests <= 25  # One reads the leader's version.
    requests, result = counted(lab, raft_join.main, joining(lab, cluster))
    assert (result["changed"], result["state"]["role"]) == (False, "voter")
    assert requests <= 8


def test_the_leader_is_found_once(lab: Lab, reader: Cluster) -> None:
    for _reading in range(3):
        assert led_by(reader) == "n1"
    assert asked(lab, "n1", "sys/leader") == 1
    assert reader.leader(confirm=False).url == lab.nodes["n1"].url
    assert asked(lab, "n1", "sys/leader") == 1
    reader.leader()
    assert asked(lab, "n1", "sys/leader") == 2


def test_a_leader_change_is_detected(lab: Lab, cluster: FakeCluster, reader: Cluster) -> None:
    """The former leader still responds, with information from the new leader."""
    cluster.leader = "n3"
    assert led_by(reader) == "n3"
    assert reader.leader(confirm=False).url == lab.nodes["n3"].url
    assert asked(lab, "n3", "sys/storage/raft/configuration") == 1


@pytest.mark.parametrize("gone", ["sealed", "stopped", "removed"])
def test_a_lost_leader_is_replaced_by_the_new_one(lab: Lab, cluster: FakeCluster, reader: Cluster, gone: str) -> None:
    cluster.leader = "n2"
    if gone == "removed":
        cluster.members.pop("n1")
    elif gone == "sealed":
        lab.nodes["n1"].sealed = True
    else:
        lab.nodes["n1"].redirect_to = "https://127.0.0.1:1"
    assert led_by(reader) == "n2"
    assert reader.leader(confirm=False).url == lab.nodes["n2"].url


def test_a_leader_change_during_discovery_is_detected(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """n1 reports itself as leader, but n2 takes over before the membership is read. n1 must not be cached."""
    n1 = lab.nodes["n1"]
    said = n1.leader

    def hand_over() -> dict[str, t.Any]:
        answer = said()
        cluster.leader = "n2"
        return answer

    monkeypatch.setattr(n1, "leader", hand_over)
    settings = Settings(ca_cert=str(lab.tls / "ca.pem"), token=cluster.token, timeout=5)
    reader = Cluster([n1.url], settings)
    assert led_by(reader) == "n2"
    assert reader.leader(confirm=False).url == lab.nodes["n2"].url


def test_the_leader_is_looked_up_each_time_if_the_token_cannot_read_addresses(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The cluster view then does not show the leader's address, so a cached leader cannot be confirmed from it."""
    for node in lab.nodes.values():
        routed = node.routed
        monkeypatch.setattr(
            node,
            "routed",
            lambda update, path, body, raw, routed=routed: (
                (403, ["permission denied"]) if path == "sys/ha-status" else routed(update, path, body, raw)
            ),
        )
    result = run_module(raft_peer.main, lab.params(cluster, node_ids=["n1", "n4"], state="absent", wait_timeout=15))
    assert result["steps"] == ["remove n4", "transfer n1", "remove n1"]
    assert cluster.calls == ["remove-peer n4", "step-down", "remove-peer n1"]


def test_a_leader_change_between_two_steps_is_followed(
    lab: Lab, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The step-down request goes to the current leader, not to the leader in the previous view."""
    cluster.members["n4"] = Member(lab.nodes["n4"].address, voter=True)
    original = cluster.reading
    readings: list[int] = []

    def moving() -> None:
        original()
        readings.append(1)
        if len(readings) == 2:  # The first read after n4 was removed.
            cluster.leader = "n2"

    monkeypatch.setattr(cluster, "reading", moving)
    result = run_module(raft_peer.main, lab.params(cluster, node_ids=["n2", "n4"], state="absent", wait_timeout=15))
    assert "n2" not in result["members"]
    assert asked(lab, "n1", "sys/step-down") == 0


def test_a_leader_that_is_being_elected_is_waited_for(lab: Lab) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    wish = lab.params(cluster, max_trailing_logs=700)
    cluster.leader = ""
    lab.clock.after(1, lambda: setattr(cluster, "leader", "n2"))
    assert run_module(raft_autopilot.main, wish)["changed"]


def test_waiting_for_a_cluster_without_quorum_times_out(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.leader = ""
    monkeypatch.setattr(module_base, "ELECTION_TIMEOUT_S", 0.5)
    with pytest.raises(ModuleFailed, match=r"no leader found: .* knows no leader"):
        run_module(raft_autopilot.main, lab.params(cluster, max_trailing_logs=700))
