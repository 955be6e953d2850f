# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the modules that deal with a server which misses a new data key."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Unreachable
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.returned import read_returned
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client
from ansible_collections.holdfast.raft.plugins.modules import (
    raft_gate,
    raft_info,
    raft_rekey,
    raft_unseal,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_rekey_guards import Rekeying
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

NO_KEY = (500, ["no decryption key available for term 2"])  # sys/leader, once a later leader has been elected
INSTALLED = "2026-03-01T09:30:00Z"
THREE = ("n1", "n2", "n3")


def urls_of(lab):
    return {node_id: node.url for node_id, node in lab.nodes.items()}


def show_missing_key(lab, cluster, node_id):
    lab.nodes[node_id].responses["sys/leader"] = NO_KEY
    cluster.members[node_id].healthy = False  # It cannot send its heartbeats to the leader.


def set_term(lab, term):
    status = {"term": term, "install_time": INSTALLED}
    for node in lab.nodes.values():
        node.responses["sys/key-status"] = (200, {"data": status}) if term else (403, ["denied"])


def rekeyed_cluster(lab, *more_node_ids):
    cluster = lab.cluster(*THREE, *more_node_ids)
    set_term(lab, 2)
    return cluster


def state_of(lab, cluster, node_id="n3", **options):
    params = lab.params(cluster, members=urls_of(lab), node_ids=[node_id], check_restart=True, **options)
    return run_module(StepFunction(read_returned), {"wait_timeout": 120, **params}).states[node_id]


@pytest.mark.parametrize(("term", "has_key"), [(1, True), (2, None), (None, None)])
def test_only_a_key_that_was_never_replaced_cannot_be_missed(lab, term, has_key):
    cluster = rekeyed_cluster(lab)
    set_term(lab, term)
    assert state_of(lab, cluster) == {"has_key": has_key, "obstacle": ""}


@pytest.mark.parametrize(("term", "rotated_at"), [(1, ""), (2, INSTALLED), (None, "")])
def test_only_a_replaced_key_has_a_time_of_rotation(lab, term, rotated_at):
    cluster = rekeyed_cluster(lab)
    set_term(lab, term)
    params = lab.params(cluster, members=urls_of(lab), node_ids=["n3"], wait_timeout=120)
    result = run_module(StepFunction(read_returned), params)
    assert (result.rotated_at, result.is_denied) == (rotated_at, term is None)


def test_a_leader_that_is_not_ready_does_not_make_the_first_key_unknown(lab, monkeypatch):
    cluster = lab.cluster(*THREE)
    errors = [Unreachable("the leader is not ready")]
    get = Client.get

    def fail_once(client, path, **options):
        if path == "sys/key-status" and errors:
            raise errors.pop()
        return get(client, path, **options)

    monkeypatch.setattr(Client, "get", fail_once)
    assert state_of(lab, cluster)["has_key"]
    assert not errors


@pytest.mark.parametrize(("own_term", "has_key"), [(2, False), (3, True)])
def test_a_standby_that_answers_reads_shows_its_key(lab, own_term, has_key):
    cluster = rekeyed_cluster(lab)
    lab.nodes["n3"].standby_reads = True
    set_term(lab, 3)
    lab.nodes["n3"].responses["sys/key-status"] = (200, {"data": {"term": own_term}})
    assert state_of(lab, cluster)["has_key"] is has_key
    findings = run_module(raft_info.main, lab.params(cluster))["findings"]
    assert [finding["server"] for finding in findings if finding["rule"] == "data_key_missing"] == ["n3"] * (
        not has_key
    )


def test_a_key_that_the_token_may_not_read_is_not_checked(lab):
    cluster = rekeyed_cluster(lab)
    lab.nodes["n3"].standby_reads = True
    set_term(lab, None)
    unchecked = [line for line in run_module(raft_info.main, lab.params(cluster))["not_checked"] if "data key" in line]
    assert unchecked == [f"the data key of {lab.nodes['n3'].url}: the token may not read sys/key-status"]


def test_status_names_a_server_that_cannot_decrypt_the_leaders_address(lab):
    cluster = rekeyed_cluster(lab)
    show_missing_key(lab, cluster, "n3")
    result = run_module(raft_info.main, lab.params(cluster))
    assert [(finding["rule"], finding["server"]) for finding in result["findings"]] == [("data_key_missing", "n3")]


def test_the_leader_and_holdfast_have_the_key(lab):
    cluster = rekeyed_cluster(lab)
    assert state_of(lab, cluster, "n1")["has_key"]
    cluster.holdfast = True
    assert state_of(lab, cluster)["has_key"]


def test_two_servers_that_show_the_missing_key_do_not_block_each_other(lab):
    cluster = rekeyed_cluster(lab, "n4", "n5")
    show_missing_key(lab, cluster, "n3")
    show_missing_key(lab, cluster, "n4")
    assert state_of(lab, cluster) == {"has_key": False, "obstacle": ""}
    run_module(raft_gate.main, lab.params(cluster, members=urls_of(lab), node_id="n3", state="dispensable"))


def test_a_restart_is_useless_before_the_server_has_caught_up(lab):
    cluster = rekeyed_cluster(lab)
    lab.nodes["n3"].stuck_at = cluster.index - 1
    assert state_of(lab, cluster) == {"has_key": None, "obstacle": "it has not caught up with the leader"}


def test_a_server_that_has_sealed_itself_again_can_be_restarted(lab):
    cluster = rekeyed_cluster(lab)
    lab.nodes["n3"].sealed = True
    assert state_of(lab, cluster) == {"has_key": None, "obstacle": ""}


def test_no_restart_costs_the_quorum(lab):
    cluster = rekeyed_cluster(lab)
    lab.nodes["n2"].stop()
    assert "2 are needed (n2 does not respond)" in state_of(lab, cluster)["obstacle"]


def test_one_of_two_voters_is_always_needed(lab):
    cluster = rekeyed_cluster(lab)
    cluster.members["n3"].voter = False
    cluster.members["n3"].permanent = True
    assert state_of(lab, cluster, "n2")["obstacle"] == "the cluster has no quorum without it"
    assert state_of(lab, cluster, "n3")["obstacle"] == ""


def test_no_restart_without_a_token_or_a_leader(lab):
    cluster = rekeyed_cluster(lab)
    assert "no token" in state_of(lab, cluster, token="")["obstacle"]
    cluster.leader = ""
    assert state_of(lab, cluster) == {"has_key": None, "obstacle": "the cluster has no leader"}


def predict_rekey(lab, cluster, tmp_path, **options):
    params = lab.params(cluster, shares_file=str(tmp_path / "init.json"), backup_dir=str(tmp_path), **options)
    return run_module(raft_rekey.main, params, check=True)["absent_members"]


@pytest.mark.parametrize(
    ("change", "state"),
    [
        (lambda node: setattr(node, "sealed", True), "is sealed"),
        (lambda node: node.stop(), "does not respond"),
        (lambda node: setattr(node, "stuck_at", 1), "does not receive the Raft log"),
        (lambda node: node.responses.update({"sys/leader": NO_KEY}), "lacks an earlier data key"),
    ],
)
def test_a_rekey_names_absent_members_without_reading_the_membership(lab, tmp_path, warnings, change, state):
    cluster = rekeyed_cluster(lab)
    cluster.denied.add("sys/storage/raft/configuration")
    assert predict_rekey(lab, cluster, tmp_path) == {}
    assert warnings == []
    change(lab.nodes["n3"])
    assert predict_rekey(lab, cluster, tmp_path, members=urls_of(lab)) == {"n3": state}
    (warning,) = warnings
    assert f"n3 {state}" in warning
    assert "the old unseal keys, and one more restart" in warning
    assert predict_rekey(lab, cluster, tmp_path) == {lab.nodes["n3"].url: state}


def test_a_rekey_finds_members_whose_address_it_lacks(lab, tmp_path):
    cluster = rekeyed_cluster(lab)
    cluster.members["n3"].healthy = False
    assert predict_rekey(lab, cluster, tmp_path, url=[lab.nodes["n1"].url]) == {"n3": "is not healthy"}


def test_holdfast_and_empty_servers_miss_nothing(lab, tmp_path):
    cluster = rekeyed_cluster(lab)
    lab.node("n4")
    assert predict_rekey(lab, cluster, tmp_path, members=urls_of(lab)) == {}
    cluster.holdfast = True
    lab.nodes["n3"].sealed = True
    assert predict_rekey(lab, cluster, tmp_path, members=urls_of(lab)) == {}


def test_a_rekey_runs_despite_an_absent_member(lab, tmp_path, warnings):
    rekeying = Rekeying(lab, tmp_path)
    absent = lab.node("n2")
    absent.stop()
    rekeying.run("", members=urls_of(lab))
    assert "n2 does not respond" in warnings[0]


class MissedRekeys:
    """A sealed server that still has the unseal keys from before two rekeys."""

    def __init__(self, lab, directory):
        self.lab = lab
        self.directory = directory
        self.node = lab.node("n3")
        self.node.cluster = FakeCluster(5, 3)
        self.old_keys = self.node.cluster.shares
        self.save("20260101T000000Z-aaaaaaaa", self.old_keys)
        self.save("20260201T000000Z-bbbbbbbb", Seal.make(5, 3).shares)

    def save(self, name, keys):
        (self.directory / f"before-rekey-{name}.keys.json").write_text(json.dumps({"keys_base64": keys}))

    def unseal(self, count=5, **options):
        options = {"shares": Seal.make(5, 3).shares[:count], "old_keys_dir": str(self.directory), **options}
        return run_module(raft_unseal.main, self.lab.params(url=[self.node.url], **options))


@pytest.mark.parametrize("count", [5, 1], ids=["the same threshold", "a lower threshold"])
def test_a_server_that_has_missed_a_rekey_gets_the_old_keys(lab, tmp_path, warnings, count):
    missed = MissedRekeys(lab, tmp_path)
    (tmp_path / "before-rekey-20260301T000000Z-cccccccc.keys.json").write_text("damaged")
    assert missed.unseal(count)["unsealed"] == [missed.node.url]
    (warning,) = warnings
    assert "aaaaaaaa.keys.json" in warning


@pytest.mark.parametrize("options", [{"old_keys_dir": None}, {"old_keys_dir": "/nonexistent"}, {"partial": True}])
def test_without_the_old_keys_the_error_says_what_the_server_needs(lab, tmp_path, options):
    missed = MissedRekeys(lab, tmp_path)
    with pytest.raises(ModuleFailed, match=r"refused the unseal keys.*during a rekey.*one more restart"):
        missed.unseal(**options)
    assert missed.node.sealed


def test_holdfast_gets_no_old_keys(lab, tmp_path):
    missed = MissedRekeys(lab, tmp_path)
    missed.node.holdfast = True
    with pytest.raises(ModuleFailed, match="unseal keys of this cluster") as failure:
        missed.unseal()
    assert "rekey" not in failure.value.result["msg"]
