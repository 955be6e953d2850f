# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the steps and reports for a server that may have missed a new data key."""

from __future__ import annotations

from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.data_key import BEHIND, NO_LEADER
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.returned import Returned
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.work import Host, work_of
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import closing
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import changes
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.modules import NO_TOKEN
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    HOSTS,
    JUDGED,
    URLS,
    Servers,
    run_inputs,
    step,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import named

UNKNOWN = {"has_key": None, "obstacle": ""}
MISSING = {"has_key": False, "obstacle": ""}
PRESENT = {"has_key": True, "obstacle": ""}
ROTATED_AT = "2026-03-01T09:30:00Z"
COMMAND = "rolling_restart.yml --limit n3"


def plan_of(inputs, **entries):
    before = {"unsealed": ["n1", "n2"], "sealed": ["n3"], "seal_type": "shamir"}
    return {**inputs.described(), "run_hosts": list(HOSTS), "before": before, **entries}


def reporting(rotated_at="", **states):
    return Servers(read_returned=Returned(states, rotated_at, is_denied=False))


@pytest.mark.parametrize("playbook", ["build", "grow", "rolling_restart"])
@pytest.mark.parametrize(
    ("preflight", "installed", "returning"),
    [
        ({"product": "OpenBao", "unsealing": ["n3"]}, "OpenBao 2.6.2", ["n3"]),
        ({"product": "", "unsealing": ["n1", "n2", "n3"]}, "Vault 2.0.1", ["n1", "n2", "n3"]),
        ({"product": "Vault"}, "Vault 2.0.1", []),
        ({"product": "holdfast", "unsealing": ["n3"]}, "holdfast", []),
        ({"product": "", "unsealing": ["n1", "n2", "n3"]}, "holdfast", []),
    ],
)
def test_only_sealed_or_stopped_servers_of_openbao_and_vault_are_checked(playbook, preflight, installed, returning):
    hosts = {host: {"_holdfast_node_seen": {"server": installed}} for host in HOSTS}
    planned = step(playbook, "plan")(run_inputs(playbook, hosts=hosts), Servers(preflight=JUDGED | preflight), {})
    assert planned["may_lack_data_key"] == returning


def test_a_rolling_restart_begins_with_the_stopped_server():
    preflight = JUDGED | {"restarting": ["n2", "n3", "n1"], "unsealing": ["n3"]}
    planned = step("rolling_restart", "plan")(run_inputs("rolling_restart"), Servers(preflight=preflight), {})
    assert planned["restarting"] == ["n3", "n2", "n1"]


def test_the_leader_knows_the_threshold_of_the_current_keys():
    status = {"initialized": True, "seal_type": "shamir"}
    nodes = [Node(URLS[0], sealed=False, is_leader=True, threshold=2, **status), Node(URLS[2], threshold=3, **status)]
    hosts = [Host(node.url, node.url, node.url, present=True, state=True) for node in nodes]
    assert work_of(hosts, {node.url: node for node in nodes}).threshold == 2


@pytest.mark.parametrize(
    ("playbook", "variables", "state", "restarts", "obstacle"),
    [
        ("build", {}, UNKNOWN, True, ""),
        ("build", {}, MISSING, True, ""),
        ("build", {}, PRESENT, False, ""),
        ("build", {}, UNKNOWN | {"obstacle": BEHIND}, False, BEHIND),
        ("build", {"holdfast_restart": False}, MISSING, False, "holdfast_restart"),
        ("upgrade", {"holdfast_restart": False}, UNKNOWN, False, "holdfast_restart"),
        ("build", {"holdfast_restart": False}, PRESENT, False, ""),
        ("build", {"holdfast_leave_sealed": True}, UNKNOWN, False, "key holders"),
        ("rolling_restart", {"holdfast_restart": False}, UNKNOWN, True, ""),
        ("rolling_restart", {"holdfast_leave_sealed": True}, UNKNOWN, False, "key holders"),
        ("build", {"check_mode": True}, UNKNOWN | {"obstacle": BEHIND}, True, ""),
        ("build", {"check_mode": True}, UNKNOWN | {"obstacle": NO_LEADER}, False, ""),
    ],
)
def test_who_is_restarted_once_more(playbook, variables, state, restarts, obstacle):
    inputs = run_inputs(playbook, result={"host": "n3"}, **variables)
    servers = reporting(n3=state)
    result = step(playbook, "check_data_key")(inputs, servers, plan_of(inputs))
    assert result["restarts"] is restarts
    assert obstacle in result["obstacle"] if obstacle else not result.get("obstacle")
    if restarts and not inputs.check_mode:
        assert servers.asked[0][1]["check_restart"]


def test_a_server_that_shows_the_missing_key_restarts_first():
    inputs = run_inputs()
    servers = reporting(n1=PRESENT, n2=UNKNOWN, n3=MISSING)
    result = step("build", "order_returning")(inputs, servers, plan_of(inputs, may_lack_data_key=list(HOSTS)))
    assert result["entries"] == {"may_lack_data_key": ["n3", "n2"]}


def report_of(playbook, results, variables=(), **entries):
    inputs = run_inputs(playbook, hosts={**HOSTS, **results}, **dict(variables))
    return changes.describe(inputs, changes.of_run(inputs, plan_of(inputs, **entries)))


@pytest.mark.parametrize(
    ("result", "first_line", "warning"),
    [
        ({"restarts": True}, "restarted n3 once more, to load the current data key", ""),
        ({"restarts": False}, "nothing changed", ""),
        ({"restarts": False, "has_key": None, "obstacle": BEHIND, "rotated_at": ""}, "nothing changed", ""),
        ({"restarts": False, "has_key": False, "obstacle": BEHIND}, "nothing changed", "lacks the current data key"),
        ({}, "nothing changed", ""),  # a copy of the playbook without that step
    ],
)
def test_the_report_has_the_restart_or_its_command(result, first_line, warning):
    line, *warnings = report_of("rolling_restart", {"n3": {"_hf_data_key": result}}, may_lack_data_key=["n3"])
    assert line == first_line
    assert [warning in text and text.endswith(COMMAND) for text in warnings] == ([True] if warning else [])


def test_a_server_in_doubt_that_cannot_restart_gets_the_time_of_the_rotation():
    inputs = run_inputs("build", result={"host": "n3"}, holdfast_leave_sealed=True)
    result = step("build", "check_data_key")(inputs, reporting(ROTATED_AT, n3=UNKNOWN), plan_of(inputs))
    _changes, note = report_of("rolling_restart", {"n3": {"_hf_data_key": result}}, may_lack_data_key=["n3"])
    assert note.startswith(f"the data key was last replaced at {ROTATED_AT}. n3: ")


@pytest.mark.parametrize(("variables", "advises_build"), [({}, True), ({"holdfast_service": "vault"}, False)])
def test_the_report_of_a_rekey_names_the_absent_members(variables, advises_build):
    rekeyed = {"_hf_rekeyed": {"absent_members": {"n3": "is sealed"}}}
    warning = report_of("rekey", {"n1": rekeyed}, variables, rotating=[])[-1]
    assert warning.startswith("WARNING: n3 is sealed")
    assert "the old unseal keys" in warning
    assert warning.endswith(COMMAND)
    assert ("playbook build" in warning) is advises_build


def unsealed_servers(product, state, rotated_at=""):
    servers = reporting(rotated_at, n3=state)
    servers.answers["statuses"] = {"nodes": [Node(URLS[2], initialized=True, sealed=False, product=product).as_dict()]}
    return servers


def notes_of_unseal(servers, **variables):
    inputs = run_inputs("unseal", **variables)
    with mock.patch.object(closing, "check_result", lambda *arguments: {"summary": arguments[-1]}):
        return step("unseal", "check_result")(inputs, servers, plan_of(inputs))["summary"][1:]


def test_unseal_prints_the_command():
    (warning,) = notes_of_unseal(unsealed_servers("Vault", MISSING))
    assert warning.startswith("WARNING: n3")
    assert warning.endswith(COMMAND)


@pytest.mark.parametrize(
    ("product", "state", "rotated_at"),
    [("Vault", UNKNOWN, ""), ("Vault", PRESENT, ROTATED_AT), ("holdfast", UNKNOWN, ROTATED_AT)],
)
def test_unseal_is_silent_unless_a_key_can_have_been_missed(product, state, rotated_at):
    assert notes_of_unseal(unsealed_servers(product, state, rotated_at)) == []


def test_unseal_gives_the_time_of_the_rotation_without_a_warning():
    (note,) = notes_of_unseal(unsealed_servers("Vault", UNKNOWN, ROTATED_AT))
    assert note.startswith(f"the data key was last replaced at {ROTATED_AT}. n3: ")


def test_unseal_tries_the_usual_token_and_then_none():
    servers = unsealed_servers("Vault", UNKNOWN)
    token_options = []

    def run_module(module, **options):
        if named(module, options)[0] == "read_returned":
            token_options.append({name: value for name, value in options.items() if name in NO_TOKEN})
            if not token_options[-1]:
                raise RaftError("the file has no token")
        return servers(module, **options)

    assert notes_of_unseal(run_module) == []
    assert token_options == [{}, NO_TOKEN]


@pytest.mark.parametrize(
    "variables", [{"holdfast_partial": True}, {"holdfast_shares_file": "/old/before-rekey-1.keys.json"}]
)
def test_the_command_does_not_repeat_keys_that_would_be_refused(variables):
    (warning,) = notes_of_unseal(unsealed_servers("Vault", MISSING), **variables)
    assert warning.endswith("ansible-playbook -i INVENTORY holdfast.raft.rolling_restart --limit n3")


def test_a_failed_unseal_also_has_the_command(monkeypatch):
    inputs = run_inputs("unseal")
    servers = unsealed_servers("Vault", MISSING)
    monkeypatch.setattr(closing, "check_result", mock.Mock(side_effect=RaftError("timed out")))
    with pytest.raises(RaftError, match=f"timed out\\n.*{COMMAND}"):
        step("unseal", "check_result")(inputs, servers, plan_of(inputs))
