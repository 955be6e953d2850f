# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how the playbooks tell a member that missed a restore from one that is cut off."""

from __future__ import annotations

import dataclasses
import json
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.rules import diagnose
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.show import hosts_to_inspect
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import URL, evidence
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs, step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import state_of

BEHIND = {"probe": {"behind": True}}
N1, N2, N3 = (f"10.0.0.{number}:8201" for number in (1, 2, 3))
TLS_ERROR = "remote error: tls: unrecognized name"


def failed(address, error=TLS_ERROR):
    return f'[ERROR] storage.raft: failed to heartbeat to: peer={address} error="{error}"'


@pytest.mark.parametrize(
    ("leader_log", "own_log", "rule"),
    [
        ([failed(N3)], [], "locked_out"),
        ([json.dumps({"error": TLS_ERROR, "peer": {"ID": "n3", "Address": N3}})], [], "locked_out"),
        ([failed(N3, "connection refused"), failed(N3), failed(N2, "i/o timeout")], [], "locked_out"),
        ([], [failed(N1), failed(N2)], "locked_out"),
        ([], [], "no_log"),
        ([failed(N2)], [failed(N2)], "no_log"),
        ([failed(f"1{N3}"), failed(f"{N3}0")], [], "no_log"),
        ([failed(N3), failed(N3, "i/o timeout")], [], "no_log"),
        ([failed(N3), f'[INFO] pipelining replication: peer="{{Voter n3 {N3}}}"'], [failed(N1)], "no_log"),
    ],
)
def test_only_a_current_error_about_this_member_shows_a_lockout(leader_log, own_log, rule):
    facts = evidence("OpenBao", n1={"report": {"log": leader_log}}, n3={**BEHIND, "report": {"log": own_log}})
    assert [finding.rule for finding in diagnose(facts) if finding.severity == "problem"] == [rule]


def test_a_member_that_keeps_up_is_not_locked_out():
    assert not diagnose(evidence("Vault", n1={"report": {"log": [failed(N3)]}}))


@pytest.mark.parametrize(
    ("product", "connection_error", "words"),
    [("Vault", "", ["restore"]), ("holdfast", "", []), ("Vault", "timed out", ["firewall"])],
)
def test_the_firewall_is_blamed_only_for_a_failed_connection(product, connection_error, words):
    report = {"pid": 1, "connections": {f"https://{N1}": "", f"https://{N3}": connection_error}}
    (finding,) = diagnose(evidence(product, n1={"report": report}, n3=BEHIND))
    assert [word for word in ("restore", "firewall") if word in finding.remedy] == words


@pytest.mark.parametrize(
    ("playbook", "product", "n3", "variables", "hosts"),
    [
        ("build", "OpenBao", BEHIND, {}, ["n1", "n3"]),
        ("build", "OpenBao", {}, {}, []),
        ("build", "OpenBao", BEHIND, {"holdfast_status_hosts": "false"}, []),
        ("build", "holdfast", BEHIND, {}, []),
        ("status", "OpenBao", BEHIND, {}, []),
    ],
)
def test_a_summary_reads_logs_only_for_a_possible_lockout(playbook, product, n3, variables, hosts):
    facts = evidence(product, n3=n3)
    assert hosts_to_inspect(run_inputs(playbook, **variables), facts, diagnose(facts)) == hosts


@pytest.mark.parametrize(
    ("read_error", "message"),
    [(None, "^timed out. n3 at .* is locked out.*Stop it now"), (RaftError("no response"), "^timed out$")],
)
def test_a_failed_run_names_the_lockout(read_error, message):
    facts = evidence("OpenBao", n3=BEHIND)
    info = {"nodes": [node.as_dict() for node in facts.nodes], "observed": dataclasses.asdict(facts.observed)}
    hosts = {name: {"holdfast_node_api_addr": URL[name]} for name in ("n1", "n2", "n3")}
    hosts["n1"]["_hf_host"] = {"log": [failed(N3)]}
    run = run_inputs(hosts=hosts, result={"fault": "timed out", "inspecting": list(hosts)})
    with pytest.raises(RaftError, match=message):
        step("build", "fail")(run, mock.Mock(return_value=state_of(info), side_effect=read_error), run.described())
