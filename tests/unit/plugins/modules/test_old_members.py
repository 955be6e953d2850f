# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the modules beside the old members of a recovered cluster."""

from __future__ import annotations

import contextlib
import json

import pytest

from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap, raft_join
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import lead_alone


@pytest.fixture
def cluster(lab):
    """Provide n1, which a recovery has left as the only member, and the sealed n2 and n3 with their old data."""
    found = lab.cluster("n1", "n2", "n3")
    for name in ("n2", "n3"):
        lab.nodes[name].sealed = True
        lab.nodes[name].stuck_at = found.index - 1
        del found.members[name]
    return found


@pytest.fixture(params=["raft_join", "raft_join with a token", "raft_bootstrap"])
def unseal(request, lab, cluster, tmp_path):
    """Provide a function that runs a task which unseals one server."""
    urls = [node.url for node in lab.nodes.values()]
    keys = tmp_path / "init.json"
    keys.write_text(json.dumps({"keys_base64": cluster.shares}))

    def run(name):
        options = lab.params(url=lab.nodes[name].url, shares_file=str(keys), wait_timeout=1)
        if request.param == "raft_bootstrap":
            return run_module(raft_bootstrap.main, {**options, "peers": urls, "unseal": True})
        if request.param != "raft_join":
            options["token"] = cluster.token
        return run_module(raft_join.main, {**options, "node_id": name, "leader_api_addr": urls[0], "watched": urls})

    return run


@pytest.mark.parametrize(("is_holdfast", "sealed"), [(False, ["n3"]), (True, ["n2", "n3"])])
def test_no_module_unseals_enough_old_members_for_an_election(lab, unseal, is_holdfast, sealed):
    for node in lab.nodes.values():
        node.holdfast = is_holdfast
    with contextlib.suppress(ModuleFailed):  # Without a token, a join only warns of the first.
        unseal("n2")
    with pytest.raises(ModuleFailed, match="does not follow the leader"):
        unseal("n3")
    assert [name for name, node in lab.nodes.items() if node.sealed] == sealed


def test_the_task_fails_if_an_old_member_leads_by_itself(lab, unseal):
    lead_alone(lab, "n2")
    with pytest.raises(ModuleFailed, match=r"two leaders|another cluster|to be a member"):
        unseal("n2")


def test_a_new_server_joins_beside_an_old_member(lab, cluster):
    lab.nodes["n2"].sealed = False
    urls = [node.url for node in lab.nodes.values()]
    new = lab.node("n4")
    options = lab.params(url=new.url, node_id="n4", leader_api_addr=urls[0], watched=urls, shares=cluster.shares)
    run_module(raft_join.main, options)
    assert "n4" in cluster.members


def test_a_listed_member_is_unsealed_beside_an_old_member(lab):
    cluster = lab.cluster("n1", "n2", "n3")
    del cluster.members["n2"]
    lab.nodes["n2"].stuck_at = cluster.index - 1
    lab.nodes["n3"].sealed = True
    urls = [node.url for node in lab.nodes.values()]
    options = lab.params(url=urls[2], node_id="n3", leader_api_addr=urls[0], watched=urls, shares=cluster.shares)
    run_module(raft_join.main, {**options, "token": cluster.token})
    assert not lab.nodes["n3"].sealed
