# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of an upgrade to OpenBao 2.6, during which autopilot calls the followers with the other version unhealthy."""

from __future__ import annotations

import dataclasses

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft import mixed_versions
from ansible_collections.holdfast.raft.plugins.modules import raft_step_down
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_raft_gate import gate, refused

OLD = Node("", sealed=False, product="OpenBao", version="2.5.5", leader_address="https://n1", applied_index=5000)
NEW = dataclasses.replace(OLD, version="2.6.2")


@pytest.mark.parametrize(
    ("follower", "leader", "expected"),
    [
        ({}, {}, True),
        ({"version": "2.7.3"}, {"version": "2.4.4"}, True),
        ({"version": "2.6.0-beta20260622"}, {"version": "2.5.5-1.el9"}, True),
        ({"version": "2.5.5"}, {"version": "2.6.2"}, True),
        ({"applied_index": 4000}, {}, True),
        ({"applied_index": 3999}, {}, False),
        ({"applied_index": None}, {}, False),
        ({}, {"applied_index": None}, False),
        ({"version": "2.5.5"}, {"version": "2.4.4"}, False),
        ({"version": "2.7.3"}, {"version": "2.6.2"}, False),
        ({}, {"version": ""}, False),
        ({"product": "Vault"}, {"product": "Vault"}, False),
        ({"sealed": True}, {}, False),
        ({"leader_address": "https://n3"}, {}, False),
    ],
)
def test_only_a_current_follower_across_the_rename_needs_no_heartbeats(follower, leader, expected):
    nodes = dataclasses.replace(NEW, **follower), dataclasses.replace(OLD, **leader)
    assert mixed_versions.follows_without_heartbeats(*nodes) is expected


def upgraded(lab, *node_ids):
    """Return a cluster in which these followers have the new version."""
    cluster = lab.cluster("n1", "n2", "n3")
    for node_id, node in lab.nodes.items():
        node.version = NEW.version if node_id in node_ids else OLD.version
        cluster.members[node_id].healthy = node_id not in node_ids
    cluster.without_heartbeats = set(node_ids)
    return cluster


@pytest.mark.parametrize(("done", "following"), [(["n2"], "n3"), (["n2", "n3"], "n1")])
def test_the_upgrade_continues(lab, done, following):
    cluster = upgraded(lab, *done)
    assert gate(lab, cluster, "serving", node_id=done[-1])["serving"][done[-1]]
    assert gate(lab, cluster, "dispensable", node_id=following)["leader"] == "n1"


def test_an_upgraded_follower_must_receive_the_log(lab):
    cluster = upgraded(lab, "n2")
    lab.nodes["n2"].stuck_at = cluster.index
    refused(lab, cluster, "dispensable", "n2 responds but does not receive the Raft log", node_id="n3")


@pytest.mark.parametrize("has_non_voter", [False, True])
def test_the_old_leader_steps_down_only_if_all_other_voters_follow(lab, has_non_voter):
    cluster = upgraded(lab, "n2", "n3")
    if has_non_voter:  # It does not count for the sealed voter.
        cluster.members["n2"].voter = False
        cluster.members["n2"].permanent = True
    options = lab.params(cluster, url=[node.url for node in lab.nodes.values()], node_ids=["n1"], wait=False)
    assert run_module(raft_step_down.main, options, True)["changed"]
    lab.nodes["n3"].sealed = True
    with pytest.raises(ModuleFailed, match="no other healthy voter"):
        run_module(raft_step_down.main, options)


def test_an_upgraded_follower_with_another_name_is_found_by_its_cluster_address(lab):
    cluster = upgraded(lab, "n2")
    members = {f"host-{node_id}": node.url for node_id, node in lab.nodes.items()}
    for host in ("host-n2", "host-n3"):
        assert gate(lab, cluster, "dispensable", node_id=host, members=members)["serving"]["n2"]
    options = {"node_id": "host-n3", "members": members, "wait": False}
    lab.nodes["n2"].stuck_at = cluster.index
    refused(lab, cluster, "dispensable", "n2 responds but does not receive the Raft log", **options)
    cluster.members["n2"].address = "127.0.0.2:1"
    refused(lab, cluster, "dispensable", "no member matches the unsealed host-n2.*holdfast_node_id", **options)
