# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the servers that raft_join refuses, and of the members that it may replace."""

from __future__ import annotations

import dataclasses
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.waiter import Waiter
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import ClusterView, Node, Server
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import join, join_checks, membership
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting

URL = "https://new:8200"
ELSEWHERE = "https://old:8200"
LEADER = Node("https://n1:8200", cluster_id="ours", leader_address="https://n1:8200")
VOTERS = tuple(Server(name, f"{name}:8201", True, leader=name == "n1", healthy=True) for name in ("n1", "n2"))
EMPTY = {"seal_type": "shamir"}
SEALED = {**EMPTY, "initialized": True, "threshold": 2}
SERVING = {**SEALED, "sealed": False, "cluster_id": "ours", "applied_index": 9}
ON_DATABASE = {**SERVING, "storage_type": "postgresql", "applied_index": 0}
UNLISTED = ClusterView(VOTERS)
TAKEN = "is a voter of this cluster already"
IN_USE = f"in use by the server at {ELSEWHERE}"
FOREIGN = "is a server of another cluster"
MISNAMED = "of this cluster, which has no member n3"
REMOVED = "was removed from its cluster"


def listed(voter=True, healthy=True, at=URL):
    return UNLISTED.having(Server("n3", "n3:8201", voter, healthy=healthy, api_address=at))


@pytest.fixture
def examine(monkeypatch):
    """Provide the check before n3 joins. With `stopped`, check mode only assumes the status."""

    def run(status, view, replace=False, shares=(), stopped=False):
        node = Node(URL, **status)
        joiner = mock.Mock(url=URL, settings=Settings())
        monkeypatch.setattr(join, "read_node", lambda _client: node)
        monkeypatch.setattr(join_checks, "read_node", lambda _client: LEADER)
        monkeypatch.setattr(join, "informed_view", lambda *_arguments: view)
        monkeypatch.setattr(join, "wait_for_leader", lambda *_arguments: False)
        cluster = mock.Mock(settings=Settings(), member_urls={})
        job = join.Join(joiner, "n3", cluster, {}, shares, Waiter(0), replace=replace)
        return job, job.assume(node) if stopped else job.observe()

    return run


# The server's status, the membership, the error, and the error with `replace`.
SERVERS = {
    "new": (EMPTY, UNLISTED, "", ""),
    "a pending join": (SEALED, UNLISTED, "", ""),
    "a member": (SERVING, listed(), "", ""),
    "a sealed member": (SEALED, listed(), "", ""),
    "a member that advertises another address": (SERVING, listed(at=ELSEWHERE), "", ""),
    "the membership is unknown": (SERVING, None, "", ""),
    "a wiped voter": (EMPTY, listed(healthy=False), TAKEN, ""),
    "a wiped voter that still counts as healthy": (EMPTY, listed(at=f"{URL}/"), TAKEN, ""),
    "a wiped voter of unknown health": (EMPTY, listed(healthy=None), TAKEN, ""),
    "a wiped voter of unknown address": (EMPTY, listed(at=""), TAKEN, ""),
    "a wiped non-voter": (EMPTY, listed(voter=False), "", ""),
    "a dead voter elsewhere": (EMPTY, listed(healthy=False, at=ELSEWHERE), TAKEN, ""),
    "a dead non-voter elsewhere": (EMPTY, listed(voter=False, healthy=False, at=ELSEWHERE), "", ""),
    "a live voter elsewhere": (EMPTY, listed(at=ELSEWHERE), TAKEN, IN_USE),
    "a live non-voter elsewhere": (EMPTY, listed(voter=False, at=ELSEWHERE), IN_USE, IN_USE),
    "removed": ({**SEALED, "removed": True}, UNLISTED, REMOVED, REMOVED),
    "removed, and its ID is a member again": ({**SERVING, "removed": True}, listed(), REMOVED, REMOVED),
    "removed from an unknown membership": ({**SEALED, "removed": True}, None, REMOVED, REMOVED),
    "of this cluster under another ID": (SERVING, UNLISTED, MISNAMED, MISNAMED),
    "of another cluster": ({**SERVING, "cluster_id": "theirs"}, UNLISTED, FOREIGN, FOREIGN),
    "of an unknown cluster": ({**SERVING, "cluster_id": ""}, UNLISTED, FOREIGN, FOREIGN),
    "of a restored copy": ({**SERVING, "leader_address": URL}, UNLISTED, FOREIGN, FOREIGN),
    "on the leader's database": (ON_DATABASE, UNLISTED, "", ""),
    "on another database": ({**ON_DATABASE, "cluster_id": "theirs"}, UNLISTED, FOREIGN, FOREIGN),
    "on an unknown database": ({**ON_DATABASE, "cluster_id": ""}, UNLISTED, FOREIGN, FOREIGN),
    "on the database, with a Raft log": ({**ON_DATABASE, "applied_index": 9}, UNLISTED, MISNAMED, MISNAMED),
    "on the database, with the ID of a live voter": (ON_DATABASE, listed(at=ELSEWHERE), TAKEN, IN_USE),
}


@pytest.mark.parametrize("case", SERVERS)
def test_which_server_may_join(examine, case):
    status, view, error, error_with_replace = SERVERS[case]
    for stopped in (False, True):
        with expecting(error):
            examine(status, view, stopped=stopped)
        with expecting(error_with_replace):
            examine(status, view, replace=True, stopped=stopped)


@pytest.mark.parametrize(
    ("old_status", "error", "error_with_replace"),
    [
        (EMPTY, "", ""),
        ({**SEALED, "removed": True}, "", ""),
        ({"error": "Connection refused", "port_state": "closed"}, "", ""),
        (SERVING, IN_USE, IN_USE),
        (SEALED, IN_USE, IN_USE),
        ({"error": "timed out"}, "may be in use", ""),
        ({"error": "no TLS connection"}, "may be in use", ""),
        ({"error": "Connection refused, through the proxy", "port_state": "refused_by_proxy"}, "may be in use", ""),
    ],
)
def test_a_member_of_unknown_health_is_asked_itself(examine, monkeypatch, old_status, error, error_with_replace):
    monkeypatch.setattr(join_checks, "read_nodes", lambda urls, _settings: [Node(url, **old_status) for url in urls])
    for voter in (False, True):
        view = listed(voter=voter, healthy=None, at=ELSEWHERE)
        with expecting(TAKEN if voter else error):
            examine(EMPTY, view)
        with expecting(error_with_replace):
            examine(EMPTY, view, replace=True)


def test_a_server_on_the_database_gets_time_to_load_its_cluster_id(monkeypatch, clock):
    joiner = mock.Mock(url=URL, settings=Settings())

    def read_node(client):
        cluster_id = "ours" if clock.elapsed > 1 else ""
        return Node(URL, **{**ON_DATABASE, "cluster_id": cluster_id}) if client is joiner else LEADER

    monkeypatch.setattr(join, "read_node", read_node)
    monkeypatch.setattr(join_checks, "read_node", read_node)
    monkeypatch.setattr(join, "informed_view", lambda *_arguments: UNLISTED)
    job = join.Join(joiner, "n3", mock.Mock(), {}, (), Waiter(60))
    assert job.observe().role == "absent"


def test_a_load_balancer_does_not_respond_for_a_member(examine, monkeypatch):
    monkeypatch.setattr(join_checks, "read_nodes", lambda *_arguments: [Node(ELSEWHERE, **SERVING)])
    view = listed(voter=False, healthy=None, at=ELSEWHERE).having(dataclasses.replace(VOTERS[1], api_address=ELSEWHERE))
    with expecting("may be in use"):
        examine(EMPTY, view)
    examine(EMPTY, view, replace=True)


@pytest.mark.parametrize(
    ("status", "shares", "error"),
    [
        (SEALED, ["a", "b"], ""),
        (SEALED, ["a", "a"], "needs 2 different unseal keys"),
        (SERVING, ["a"], ""),
        ({**SEALED, "seal_type": "transit"}, ["a"], ""),
    ],
)
def test_keys_are_counted_only_if_the_server_needs_them(examine, status, shares, error):
    for replace in (False, True):
        with expecting(error):
            examine(status, listed(), replace, shares)


@pytest.mark.parametrize(("healthy", "error"), [(False, "not a quorum"), (None, "cannot be known to be healthy")])
def test_replace_does_not_override_the_quorum(examine, monkeypatch, healthy, error):
    monkeypatch.setattr(membership, "read_nodes", lambda *_arguments: [])
    view = listed().having(dataclasses.replace(VOTERS[1], healthy=healthy))
    job, observed = examine(SERVING, view, replace=True)
    job.predict(observed)
    job, observed = examine(EMPTY, view, replace=True)
    for action in (job.predict, job.perform):
        with expecting(error):
            action(observed)
    job.joiner.put.assert_not_called()
