# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a wait ends with its cause, not with a timeout, in a state that cannot improve."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.modules import raft_gate, raft_join, raft_peer, raft_unseal
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

REMOVED = r"^https://\S+ reports that it has been removed from the cluster.*move its data aside"


@pytest.fixture
def cluster(lab):
    return lab.cluster("n1", "n2", "n3")


def remove_when_unsealed(node):
    """Imitate a Vault that unseals, finds that it was removed, and seals again."""
    node._open = lambda: setattr(node, "removed", True)


def test_join(lab, cluster):
    node = lab.node("n4")
    remove_when_unsealed(node)
    options = lab.params(cluster, url=node.url, node_id="n4", leader_api_addr=lab.nodes["n1"].url)
    with pytest.raises(ModuleFailed, match=REMOVED):
        run_module(raft_join.main, {**options, "shares": cluster.shares})


def test_unseal_still_opens_the_other_servers(lab, cluster):
    lab.nodes["n2"].sealed = lab.nodes["n3"].sealed = True
    remove_when_unsealed(lab.nodes["n2"])
    with pytest.raises(ModuleFailed, match=REMOVED) as failure:
        run_module(raft_unseal.main, lab.params(cluster, shares=cluster.shares))
    assert failure.value.result["unsealed"] == [lab.nodes["n3"].url]


def test_restart(lab, cluster):
    lab.nodes["n3"].sealed = lab.nodes["n3"].removed = True
    members = {node_id: node.url for node_id, node in lab.nodes.items()}
    with pytest.raises(ModuleFailed, match=REMOVED):
        run_module(raft_gate.main, lab.params(cluster, members=members, node_id="n3", state="serving"))


def test_promotion_of_a_server_that_reports_its_removal(lab, cluster):
    cluster.members["n3"].voter = cluster.members["n3"].healthy = False
    lab.nodes["n3"].sealed = lab.nodes["n3"].removed = True
    with pytest.raises(ModuleFailed, match=REMOVED):
        run_module(raft_peer.main, lab.params(cluster, node_ids=["n3"]))


def test_promotion_of_a_server_that_the_leader_removes(lab, cluster):
    cluster.members["n3"].voter = False
    cluster.members["n3"].permanent = True
    cluster.reading = lambda: cluster.calls and cluster.members.pop("n3", None)
    with pytest.raises(ModuleFailed, match=r"^n3 was removed from the cluster before it had its role"):
        run_module(raft_peer.main, lab.params(cluster, node_ids=["n3"]))
