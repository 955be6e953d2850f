# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the modules beside the old members of a recovered cluster."""

from __future__ import annotations

import contextlib
import json

import pytest

from ansible_collections.holdfast.raft.plugins.modules import (
    raft_autopilot,
    raft_bootstrap,
    raft_info,
    raft_join,
    raft_peer,
    raft_seal,
    raft_snapshot,
    raft_step_down,
)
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


@pytest.fixture
def split(lab):
    """Provide a cluster in which n2 leads too, with n3 as its follower."""
    found = lab.cluster("n1", "n2", "n3")
    lead_alone(lab, "n2")
    follower = lab.nodes["n3"]
    follower.responses["sys/leader"] = (200, {**lab.nodes["n2"].leader(), "is_self": False})
    return found


@pytest.mark.parametrize("listed", [["n2", "n3", "n1"], ["n3", "n1"]], ids=["both leaders", "a follower"])
@pytest.mark.parametrize(
    ("module", "options"),
    [
        (raft_snapshot, {"path": "nightly.snap"}),
        (raft_peer, {"node_id": "n3", "state": "absent"}),
        (raft_autopilot, {"min_quorum": 3}),
        (raft_step_down, {"node_ids": ["n1"]}),
    ],
)
def test_a_task_chooses_none_of_two_leaders(lab, split, tmp_path, monkeypatch, module, options, listed):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ModuleFailed, match="has two leaders"):
        run_module(module.main, lab.params(split, url=[lab.nodes[name].url for name in listed], **options))
    assert split.authorized == []
    assert not (tmp_path / "nightly.snap").exists()


def test_no_server_joins_one_of_two_leaders(lab, split):
    urls = [node.url for node in lab.nodes.values()]
    new = lab.node("n4")
    options = lab.params(url=new.url, node_id="n4", leader_api_addr=urls[1], watched=urls, shares=split.shares)
    with pytest.raises(ModuleFailed, match="has two leaders"):
        run_module(raft_join.main, options)
    assert not new.joins


@pytest.mark.parametrize("way", ["one address", "a playbook's task"])
def test_one_of_two_leaders_can_still_be_saved(lab, split, tmp_path, way):
    options = {"url": [lab.nodes["n1"].url]} if way == "one address" else {"leaders_checked": True}
    run_module(raft_snapshot.main, lab.params(split, path=str(tmp_path / "one.snap"), **options))
    assert (tmp_path / "one.snap").exists()


def test_two_leaders_are_reported_and_can_be_sealed(lab, split):
    nodes = run_module(raft_info.main, lab.params(split))["nodes"]
    assert [node["is_leader"] for node in nodes] == [True, True, False]
    run_module(raft_seal.main, lab.params(split))
    assert lab.nodes["n1"].sealed
