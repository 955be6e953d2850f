# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the choice of the standbys that a restore restarts."""

from __future__ import annotations

import dataclasses

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.evidence import Observation
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.restore.standbys import keeps_cluster_keys
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    URLS,
    Servers,
    run_inputs,
    run_step,
    step,
)

RUNNING = {"pid": 7, "has_data": True}
MASKED = {"kind": "host", "cause": "its unit is masked", "remedy": "", "commands": []}


def servers_with(seal_type, product="OpenBao"):
    status = {"initialized": True, "sealed": False, "seal_type": seal_type, "product": product}
    nodes = [Node(url, is_leader=url == URLS[0], **status) for url in URLS]
    observed = dataclasses.asdict(Observation(time=0))
    return Servers(raft_info={"nodes": [node.as_dict() for node in nodes], "observed": observed})


def run(name, report=None, seal_type="shamir", key_error="", url=URLS[1], other_shares="", **variables):
    report = RUNNING if report is None else report
    result = {"resealed": [], "stale": {url: "the token may not seal"}, "key_error": key_error}
    restore = run_inputs("restore", hosts={"n1": {}, "n2": {"_hf_host": report}, "n3": {}}, result=result, **variables)
    servers = servers_with(seal_type)
    return step("restore", name)(
        restore, servers, {**restore.described(), "other_shares": other_shares, "restarts_all": False}
    )


@pytest.mark.parametrize(
    "case",
    [
        {},
        {"seal_type": "transit", "key_error": "no recovery keys were given"},
        {"report": {**RUNNING, "obstacles": [{**MASKED, "kind": "warning"}]}},
    ],
)
def test_a_standby_that_comes_back_is_restarted(case):
    assert run("warn_of_standbys", **case) == {}
    planned = run("plan_standby_restarts", **case)
    assert (planned["restarting_standbys"], planned["standby_error"]) == (["n2"], "")


@pytest.mark.parametrize("force", [False, True])
@pytest.mark.parametrize(
    ("case", "reason"),
    [
        ({"key_error": "no unseal keys were given"}, "no unseal keys were given"),
        ({"limit": ["n1"]}, "its host is not part of this run"),
        ({"url": "https://n9:8200"}, "it is not in the inventory"),
        ({"report": {"error": "no login"}}, "its host cannot be inspected: no login"),
        ({"report": {}}, "were not found on its host"),
        ({"report": {**RUNNING, "has_data": None}}, "were not found on its host"),
        ({"report": {**RUNNING, "obstacles": [MASKED]}}, "its unit is masked"),
        ({"report": {**RUNNING, "failed_probes": ["the key service: crashed"]}}, "the key service: crashed"),
        ({"report": {**RUNNING, "seal_error": "403"}, "seal_type": "transit"}, "its seal does not work: 403"),
        ({"groups": {"openbao": ["n1", "n2", "n3"]}}, "holdfast_service does not name its unit"),
    ],
)
def test_any_other_standby_gets_a_warning_and_then_an_error(case, reason, force):
    assert reason in run("warn_of_standbys", holdfast_force=force, **case)["warnings"][0]
    planned = run("plan_standby_restarts", holdfast_force=force, **case)
    assert planned["restarting_standbys"] == []
    assert reason in planned["standby_error"]
    assert ("Restart and unseal them" if "url" in case else " --limit n2") in planned["standby_error"]


def test_the_keys_that_a_snapshot_replaces_need_not_be_here():
    assert run("warn_of_standbys", key_error="no unseal keys were given", other_shares="old.json") == {}


@pytest.mark.parametrize(("report", "restarted"), [(RUNNING, ["n2", "n3", "n1"]), ({"error": "no login"}, [])])
def test_a_takeover_restarts_all_servers_with_the_leader_last_or_none(report, restarted):
    hosts = {"n1": {"_hf_host": RUNNING}, "n2": {"_hf_host": RUNNING}, "n3": {"_hf_host": report}}
    restore = run_inputs("restore", hosts=hosts, result={"skipped": True})
    earlier = {**restore.described(), "restarts_all": True}
    planned = step("restore", "plan_standby_restarts")(restore, servers_with("transit"), earlier)
    assert planned["restarting_standbys"] == restarted
    assert ("on n1: systemctl restart" in planned["standby_error"]) == (not restarted)


@pytest.mark.parametrize(
    ("product", "seal_type", "count", "expected"),
    [
        ("OpenBao", "transit", 3, True),
        ("OpenBao", "static", 2, True),
        ("OpenBao", "transit", 1, True),
        ("OpenBao", "shamir", 3, False),
        ("Vault", "transit", 3, True),
        ("holdfast", "transit", 3, False),
    ],
)
def test_clusters_that_a_takeover_must_restart(product, seal_type, count, expected):
    assert keeps_cluster_keys([Node(URLS[0], product=product, seal_type=seal_type)] * count) is expected


@pytest.mark.parametrize(
    ("product", "hosts", "reported"),
    [
        ("Vault", ["n1", "n2", "n3"], {}),
        ("OpenBao", ["n1"], {}),
        ("OpenBao", ["n1", "n2", "n3"], {"has_stale_standbys": False}),
    ],
)
def test_servers_that_answer_correctly_get_only_a_warning_if_they_cannot_be_restarted(product, hosts, reported):
    restore = run_inputs("restore", hosts={host: {} for host in hosts})
    earlier = {**restore.described(), "restarts_all": True, **reported}
    planned = step("restore", "plan_standby_restarts")(restore, servers_with("transit", product), earlier)
    assert (planned["restarting_standbys"], planned["standby_error"]) == ([], "")
    assert "Restart all servers" in planned["warnings"][0]


def test_the_reseal_gets_the_keys_and_the_standbys_of_the_restore():
    listed = {URLS[1]: ""}
    restore = run_inputs("restore", hosts={"n1": {"_hf_restored": {"standby_obstacles": listed}}})
    plan = {**restore.described(), "stored_seal_key": "/seal.key"}
    servers = Servers(reseal={})
    step("restore", "reseal_standbys")(restore, servers, plan)
    ((_name, options),) = servers.asked
    assert (options["listed"], options["seal_key_file"]) == (listed, "/seal.key")
    assert options["shares_file"] == restore.paths.keys.shares_file


def test_a_standby_that_does_not_return_leaves_the_explanation_to_the_rescue():
    restore = run_inputs("restore", hosts={"n1": {"_hf_restored": {"changed": True}}}, result={"url": URLS[0]})
    error = RaftError("it is sealed")
    with pytest.raises(RaftError) as failure:
        run_step(restore, "wait_for_standby", restore.described(), Servers(wait_until_serving=error))
    assert failure.value is error
