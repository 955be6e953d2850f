# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what holds at each step of an operation that takes one server after another, on servers that need time."""

from __future__ import annotations

import math

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.restore import resealing
from ansible_collections.holdfast.raft.plugins.modules import raft_gate, raft_peer, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

LAG_S = 1.0
RESEAL = StepFunction(resealing.reseal, wait_timeout=120)


def falls_behind(node):
    node.stuck_at = node.cluster.index
    node.lab.clock.after(LAG_S, lambda: setattr(node, "stuck_at", math.inf))


def fails_requests(node):
    node.responses["sys/mounts"] = (500, ["local node not active but active cluster node not found"])
    node.lab.clock.after(LAG_S, node.responses.clear)


def stalls_the_leader(node):
    fails_requests(node.lab.nodes[node.cluster.leader])


def stays_sealed(node):
    node.sealed = True
    node.lab.clock.after(LAG_S, lambda: setattr(node, "sealed", False))


def is_unhealthy(node):
    member = node.cluster.members[node.node_id]
    member.healthy = False
    node.lab.clock.after(LAG_S, lambda: setattr(member, "healthy", True))


def out_of_service(lab):
    return [
        name
        for name, node in lab.nodes.items()
        if node.sealed or node.responses or node.stuck_at < math.inf or not node.cluster.members[name].healthy
    ]


def intercept(lab, endpoints, handler):
    """Let `handler(node, respond)` answer the requests to `endpoints`."""
    for node in lab.nodes.values():

        def answer(method, path, *request, node=node, usual=node.answer):
            if path.rpartition("/")[2] in endpoints:
                return handler(node, lambda: usual(method, path, *request))
            return usual(method, path, *request)

        node.answer = answer


@pytest.mark.parametrize("slow_start", [falls_behind, fails_requests, stalls_the_leader])
@pytest.mark.parametrize("module", [raft_snapshot, RESEAL], ids=["restore", "reload"])
def test_a_standby_is_sealed_only_while_all_servers_serve(lab, tmp_path, module, slow_start):
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.standby_reads = True
    missing_at_seals = []

    def seal(_node, respond):
        missing_at_seals.append(out_of_service(lab))
        return respond()

    def unseal(node, respond):
        response = respond()
        if not node.sealed:
            slow_start(node)
        return response

    intercept(lab, ["seal"], seal)
    intercept(lab, ["unseal"], unseal)
    path = tmp_path / "a.snap"
    path.write_bytes(archive(cluster.state, cluster.key_id))
    options = {"path": str(path), "state": "restored"} if module is raft_snapshot else {}
    run_module(module.main, lab.params(cluster, shares=cluster.shares, **options))
    assert missing_at_seals == [[], []]
    assert out_of_service(lab) == []


@pytest.mark.parametrize("slow_start", [falls_behind, fails_requests, stays_sealed])
def test_a_restarted_standby_is_awaited(lab, slow_start):
    cluster = lab.cluster("n1", "n2", "n3")
    slow_start(lab.nodes["n2"])
    wait = StepFunction(resealing.wait_until_serving, wait_timeout=120)
    run_module(wait, lab.params(cluster, restarted=lab.nodes["n2"].url))
    assert out_of_service(lab) == []


@pytest.mark.parametrize("slow_start", [falls_behind, stays_sealed, is_unhealthy])
@pytest.mark.parametrize("state", ["serving", "dispensable"])
def test_each_check_between_two_restarts_waits_for_the_restarted_server(lab, state, slow_start):
    cluster = lab.cluster("n1", "n2", "n3")
    members = {name: node.url for name, node in lab.nodes.items()}
    for restarted, following in (("n3", "n2"), ("n2", "n1")):
        slow_start(lab.nodes[restarted])
        node_id = restarted if state == "serving" else following
        run_module(raft_gate.main, lab.params(cluster, members=members, node_id=node_id, state=state))
        assert out_of_service(lab) == []


@pytest.mark.parametrize("unhealthy", [[], ["n5"]])
@pytest.mark.parametrize(
    "options",
    [
        {"state": "absent"},
        {"state": "absent", "wait": False},
        {"state": "absent", "force": True},
        {"role": "non_voter"},
    ],
    ids=str,
)
def test_a_membership_change_follows_the_last_and_keeps_the_leader_and_the_quorum(lab, options, unhealthy):
    cluster = lab.cluster("n1", "n2", "n3", "n4", "n5")
    for name in unhealthy:
        cluster.members[name].healthy = False
    pending = []

    def take_effect():
        leader = cluster.leader
        pending.pop()()
        voters = {name for name, member in cluster.members.items() if member.voter}
        assert leader in voters
        assert 2 * len(voters.difference(unhealthy)) > len(voters)

    def accept(_node, respond):
        assert not pending
        pending.append(respond)
        lab.clock.after(LAG_S, take_effect)
        return 204, None

    intercept(lab, ["remove-peer", "demote", "step-down"], accept)
    run_module(raft_peer.main, lab.params(cluster, node_ids=["n1", "n4", "n5"], **options))
    assert [name for name, member in cluster.members.items() if member.voter] == ["n2", "n3"]


@pytest.mark.parametrize("options", [{"state": "absent"}, {"role": "non_voter"}], ids=str)
def test_the_quorum_is_checked_again_before_each_membership_change(lab, options):
    cluster = lab.cluster("n1", "n2", "n3", "n4")

    def lose_a_voter(_node, respond):
        cluster.members["n2"].healthy = False
        return respond()

    intercept(lab, ["remove-peer", "demote"], lose_a_voter)
    with pytest.raises(ModuleFailed, match="a safe next step"):
        run_module(raft_peer.main, lab.params(cluster, node_ids=["n3", "n4"], wait_timeout=2, **options))
    assert len(cluster.calls) == 1
