# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the signs that a member is healthy, that it is back after a restart, and that two servers lead."""

from __future__ import annotations

import dataclasses
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._base.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Node, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import replication, restart_check
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.split_brain import rival_leaders
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting

URL = "https://n2:8200"
LEADER = Server("n1", "n1:8201", True, leader=True, healthy=True)
FOLLOWER = Server("n2", "n2:8201", True, healthy=True, api_address=URL)
FAILING = ApiError("internal error", 500, URL)


def members(**changes):
    return ClusterView((LEADER, dataclasses.replace(FOLLOWER, **changes)))


@pytest.mark.parametrize(
    ("view", "unsealed", "error", "error_if_left_sealed"),
    [
        (members(), True, "", ""),
        (members(), False, "n2 is sealed", ""),
        (members(), None, "does not respond", "does not respond"),
        (members(healthy=False), True, "is not healthy", ""),
        (members(healthy=None), True, "is not known to be healthy", ""),
        (members(address="n2:9201"), True, "is replicated at n2:9201", ""),
        (members().having(Server("n3", "", True, behind=True)), True, "n3 responds but does not receive", ""),
        (members().without("n2"), True, "is not a member", ""),
        (None, True, "no leader", ""),
    ],
)
def test_when_a_restarted_server_is_back(monkeypatch, view, unsealed, error, error_if_left_sealed):
    observed = restart_check.ClusterObservation(view, {"n2": unsealed}, "no leader", nodes={"n2": Node(URL)})
    monkeypatch.setattr(restart_check, "observe", mock.Mock(return_value=observed))
    for sealed, expected in ((False, error), (True, error_if_left_sealed)):
        with expecting(expected):
            restart_check.wait_until_back(None, {"n2": URL}, "n2", "https://n2:8201", sealed, Waiter(0))


def reporting(index):
    if isinstance(index, Exception):
        return mock.Mock(get=mock.Mock(side_effect=index))
    return mock.Mock(get=lambda _path: mock.Mock(body={"raft_applied_index": index}))


@pytest.mark.parametrize(
    ("leader", "follower", "healthy", "error"),
    [
        (9, 9, True, ""),
        (9, 8, False, ""),
        (9, None, False, ""),
        (9, FAILING, False, ""),
        (FAILING, 9, None, "does not report its log index"),
        (Unreachable("timed out"), 9, None, "does not report its log index"),
    ],
)
def test_which_voter_is_known_to_receive_the_log(monkeypatch, leader, follower, healthy, error):
    monkeypatch.setattr(replication, "REPLICATION_TIMEOUT_S", 0)
    monkeypatch.setattr(replication, "Client", lambda *_arguments: reporting(follower))
    cluster = mock.Mock(leader=lambda **_options: reporting(leader))
    with expecting(error):
        assert replication.proven(cluster, members()).get("n2").healthy is healthy


@pytest.mark.parametrize(
    ("cluster_id", "differences", "are_rivals"),
    [
        pytest.param("a", {"leader_address": URL}, True, id="two leaders"),
        pytest.param("a", {"active_time": "later"}, True, id="two behind one load balancer"),
        pytest.param("a", {}, False, id="one at two addresses"),
        pytest.param("a", {"leader_address": URL, "is_leader": False}, False, id="a standby"),
        pytest.param("a", {"leader_address": URL, "cluster_id": "b"}, False, id="another cluster"),
        pytest.param("", {"leader_address": URL}, False, id="unknown clusters"),
    ],
)
def test_which_leaders_are_rivals(cluster_id, differences, are_rivals):
    first = Node("https://n1:8200", is_leader=True, cluster_id=cluster_id)
    nodes = [first, dataclasses.replace(first, url=URL, **differences)]
    assert rival_leaders(nodes) == (nodes if are_rivals else [])
