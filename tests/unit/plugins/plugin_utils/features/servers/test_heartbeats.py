# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the plan for the step from OpenBao 2.5 to 2.6."""

from __future__ import annotations

import dataclasses
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import heartbeats
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import JUDGED, Servers, run_inputs, step

OLD, NEW = "2.5.5", "2.6.2"
ALL = ["n1", "n2", "n3", "n4"]
THREE_VOTERS = dict.fromkeys(ALL[:3], "voter")
ON = {"cleanup_dead_servers": True, "dead_server_last_contact_threshold": "1h0m0s", "min_quorum": 3}
OFF = {**ON, "cleanup_dead_servers": False}
JOINING = {"joining": ["n4"], "restarting": ALL[:3], "roles": THREE_VOTERS}
WITH_LEARNER = {"restarting": ALL[:3], "roles": {**THREE_VOTERS, "n4": "learner"}}
REMOVES = "for 1h0m0s, autopilot takes working servers for dead. It removes"
MAYBE = "only if the run starts OpenBao 2.6"


def managed(version=NEW):
    inspection = {"previous_version": f"openbao-{OLD}", "version": f"openbao-{version}", "server": f"OpenBao {version}"}
    return {"_holdfast_node_seen": {**inspection, "running": True, "has_data": True, "storage": "raft"}}


def unmanaged(**program):
    status = {"LoadState": "loaded", "ActiveState": "active"}
    return {"_hf_unit": {"status": status}, "_hf_program": {"is_known": True, **program}}


def warnings_of(playbook="upgrade", host=None, preflight=None, leader=OLD, **variables):
    autopilot = variables.pop("autopilot", ON)
    warnings = []
    inputs = run_inputs(playbook, hosts=dict.fromkeys(ALL, host or managed()), **variables)
    cluster = {"product": "OpenBao", "versions": [OLD], "restarting": ALL, "roles": dict.fromkeys(ALL, "voter")}
    nodes = [{"url": "https://n1:8200", "cluster_id": "1a2b3c4d", "version": leader, "is_leader": True}]
    servers = Servers(
        preflight={**JUDGED, **cluster, **(preflight or {})},
        raft_info={"nodes": nodes, "autopilot": autopilot, "membership_error": "", "observed": {"probes": {}}},
    )
    step(playbook, "plan")(dataclasses.replace(inputs, warn=warnings.append), servers, {})
    return warnings


@pytest.mark.parametrize("check_mode", [False, True])
@pytest.mark.parametrize("playbook", ["build", "grow", "upgrade", "rotate_certificates", "rolling_restart"])
def test_no_playbook_begins_to_mix_the_versions_while_the_cleanup_would_remove_servers(playbook, check_mode):
    with pytest.raises(RaftError, match=f"^Nothing was changed.*{REMOVES}.*-cleanup-dead-servers=false$"):
        warnings_of(playbook, check_mode=check_mode)


def cleanup_text(*arguments, **options):
    """Return the first warning, or the refusal."""
    try:
        return warnings_of(*arguments, **options)[0]
    except RaftError as exc:
        return f"refused: {exc}"


@pytest.mark.parametrize(
    ("arguments", "text", "is_refused"),
    [
        ({"preflight": {"versions": [OLD, NEW], "restarting": ["n1"]}}, REMOVES, False),
        ({"autopilot": {**ON, "min_quorum": 4}}, "Only min_quorum (4) keeps", False),
        (
            {"autopilot": {**ON, "min_quorum": 4}, "preflight": {"roles": {**THREE_VOTERS, "n4": "non_voter"}}},
            REMOVES,
            True,
        ),
        ({"preflight": JOINING}, REMOVES, True),
        ({"autopilot": {}}, "not checked: sys/storage/raft/autopilot/configuration cannot be read", False),
    ],
    ids=["resumed", "protected", "non-voter", "one voter more", "denied"],
)
def test_the_message_says_what_the_cleanup_can_do(arguments, text, is_refused):
    message = cleanup_text(**arguments)
    assert (text in message, message.startswith("refused")) == (True, is_refused)


def test_a_failed_request_is_not_checked(monkeypatch):
    monkeypatch.setattr(heartbeats, "read_cluster", mock.Mock(side_effect=RaftError("no token")))
    cleanup_warning, join_warning = warnings_of(preflight=JOINING)
    assert "not checked: no token" in cleanup_warning
    assert "adds n4" in join_warning


@pytest.mark.parametrize(
    "arguments",
    [
        {"autopilot": OFF},
        {"host": managed("2.5.6"), "preflight": JOINING},
        {"host": managed("2.7.0"), "preflight": {"versions": [NEW]}},
        {"preflight": {"product": "Vault"}},
        {"preflight": {"roles": {"n1": "voter"}}},
        {"preflight": {"restarting": [], "postponed_restarts": ALL}},
        {"playbook": "rolling_restart", "holdfast_reboot": True},
        {"autopilot": OFF, "preflight": {**JOINING, "versions": [OLD, NEW]}, "leader": NEW},
        {"autopilot": OFF, "preflight": WITH_LEARNER, "limit": ALL[:3]},
    ],
    ids=["off", "patch", "later", "Vault", "alone", "postponed", "reboot", "leader upgraded", "new host left out"],
)
def test_other_runs_get_no_warning(arguments):
    assert warnings_of(**arguments) == []


@pytest.mark.parametrize(
    "arguments",
    [
        {"playbook": "build", "preflight": JOINING},
        {"playbook": "grow", "preflight": {**JOINING, "restarting": []}, "limit": ["n4"]},
        {"preflight": WITH_LEARNER},
    ],
    ids=["together", "only the new host", "joined by an earlier run"],
)
def test_a_new_host_should_wait_for_the_upgrade(arguments):
    (warning,) = warnings_of(autopilot=OFF, **arguments)
    assert "gets no vote" in warning
    assert "Run the playbook grow only after this upgrade: " in warning
    assert warning.endswith("--limit 'all,!n4'")


@pytest.mark.parametrize(
    ("program", "variables", "start"),
    [
        ({"version": NEW}, {}, "refused"),
        ({"version": NEW}, {"holdfast_force": True}, "refused"),
        ({}, {"holdfast_before_host": "package.yml"}, f"This matters {MAYBE}"),
        ({"is_known": False}, {}, f"This matters {MAYBE}"),
    ],
)
def test_unmanaged_servers_are_checked_if_their_program_may_change(program, variables, start):
    message = cleanup_text("rolling_restart", unmanaged(**program), holdfast_service="openbao", **variables)
    assert message.startswith(start)
    assert REMOVES in message


@pytest.mark.parametrize("variables", [{}, {"holdfast_before_host": "package.yml", "preflight": {"versions": [NEW]}}])
def test_unmanaged_servers_that_cannot_be_mixed_get_no_warning(variables):
    warnings = warnings_of("rolling_restart", unmanaged(), holdfast_service="openbao", **variables)
    assert [warning for warning in warnings if REMOVES in warning] == []


def test_the_host_of_an_unmanaged_server_tells_its_node_id():
    hosts = {"n1": unmanaged(node_id="sec-1"), "n2": unmanaged(node_id="")}
    servers = Servers(preflight=JUDGED)
    step("rolling_restart", "plan")(run_inputs("rolling_restart", hosts=hosts, holdfast_service="openbao"), servers, {})
    assert [host["node_id"] for host in dict(servers.asked)["preflight"]["hosts"]] == ["sec-1", "n2"]
