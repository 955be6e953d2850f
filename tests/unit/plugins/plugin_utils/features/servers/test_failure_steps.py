# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the steps that follow a failure: quoting the servers' logs, and repairing followers after a restore."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    URLS,
    Servers,
    members,
    run_inputs,
    step,
)

TIMEOUT = "timed out after 9 s waiting for n2"


@pytest.mark.parametrize(
    ("symptom", "variables", "inspecting"),
    [
        ("timed_out", {}, ["n1", "n2", "n3"]),
        ("server_fault", {}, ["n1", "n2", "n3"]),
        ("timed_out", {"holdfast_status_hosts": "false"}, []),
        ("denied", {}, []),
    ],
)
def test_logs_are_read_only_if_they_may_explain_the_failure(symptom, variables, inspecting):
    hosts = {"n1": {}, "n2": {"ansible_failed_result": {"msg": "failed", "symptoms": [[symptom, ""]]}}, "n3": {}}
    assert step("build", "find_logs")(run_inputs(hosts=hosts, **variables), None, {}) == {
        "fault": "failed",
        "inspecting": inspecting,
    }


def test_a_given_error_counts_before_that_of_a_task():
    hosts = {"n1": {"ansible_failed_result": {"msg": "later"}}}
    assert step("build", "find_logs")(run_inputs(hosts=hosts, result={"msg": "first"}), None, {})["fault"] == "first"


@pytest.mark.parametrize(
    ("inspecting", "said"),
    [(["n1", "n2", "n3"], f"{TIMEOUT}. The log of n1, n2 says: a. The log of n2 says: b"), ([], f"{TIMEOUT}.")],
)
def test_each_logged_error_is_quoted_once(inspecting, said):
    hosts = {
        "n1": {"_hf_host": {"errors": ["a"]}},
        "n2": {"_hf_host": {"errors": ["a", "b"]}},
        "n3": {"_hf_host": {"error": "no login"}},
    }
    with pytest.raises(RaftError) as raised:
        step("build", "fail")(
            run_inputs(hosts=hosts, result={"fault": f"{TIMEOUT}.", "inspecting": inspecting}), None, {}
        )
    assert str(raised.value) == said


@pytest.mark.parametrize(
    ("has_key_holders", "is_sealed", "names_them"), [(True, True, True), (True, False, False), (False, True, False)]
)
def test_a_restart_that_waits_for_the_key_holders_names_them(has_key_holders, is_sealed, names_them):
    inputs = run_inputs(result={"fault": TIMEOUT, "inspecting": []}, holdfast_leave_sealed=has_key_holders)
    node = {"url": URLS[0], "reachable": True, "initialized": True, "sealed": is_sealed}
    with pytest.raises(RaftError) as raised:
        step("build", "fail")(inputs, Servers(statuses={"nodes": [node]}), {"restarting": ["n1", "n2"]})
    assert ("have yet to unseal n1" in str(raised.value)) == names_them


RUNNING = {"_hf_host": {"pid": 7, "has_data": True}}
EARLIER = {"source": {}, "has_token": True, "uses_given_token": True}


def repair(n3=None, **result):
    hosts = {
        "n1": RUNNING,
        "n2": RUNNING,
        "n3": {"_hf_host": {**RUNNING["_hf_host"], "node_id": "generated", **(n3 or {})}},
    }
    given = run_inputs("restore", hosts=hosts, result={"msg": "the steps", "leader": URLS[0], **result})
    return step("restore", "plan_repair")(given, Servers(raft_info=members("n1")), EARLIER)


def test_only_a_follower_without_the_snapshot_is_emptied():
    found = repair(restart=[URLS[1]], rejoin=[URLS[2]])
    assert [found[key] for key in ("rejoining", "restarting_with_data", "emptied", "joining")] == [
        ["n2", "n3"],
        ["n2"],
        ["n3"],
        ["n3"],
    ]
    assert (found["leaving"], found["voters"], found["first_url"], found["uses_given_token"]) == (
        ["generated"],
        ["generated"],
        URLS[0],
        True,
    )


@pytest.mark.parametrize(
    ("n3", "result", "ending"),
    [
        ({"pid": 0}, {"rejoin": [URLS[2]]}, "finds their servers"),
        ({"has_data": None}, {"rejoin": [URLS[2]]}, "finds their servers"),
        ({}, {"restart": ["https://elsewhere:8200"]}, "finds their servers"),
        ({"errors": ["no audit"]}, {}, "The log of n3 says: no audit"),
    ],
)
def test_a_repair_that_is_impossible_is_left_to_the_operator(n3, result, ending):
    with pytest.raises(RaftError, match=f"^the steps. The snapshot's keys are valid.*{ending}$"):
        repair(n3, **result)


def test_a_host_that_was_lost_during_a_wait_is_named():
    hosts = {"n1": {}, "n2": {"_hf_host": {"error": "no route", "is_lost": True}}}
    run = run_inputs("grow", hosts=hosts, result={"fault": TIMEOUT, "inspecting": list(hosts)})
    with pytest.raises(RaftError, match=r"The login to n2 fails too.*repeat this run"):
        step("grow", "fail")(run, None, {})


def test_only_the_log_of_a_server_that_does_not_respond_can_explain_that():
    run = run_inputs("unseal", result={"msg": "timed out", "not_answering": ["https://n3:8200"]})
    assert step("unseal", "find_logs")(run, None, run.described())["inspecting"] == ["n3"]
