# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the plan for members of OpenBao or Vault whose cluster address changes."""

from __future__ import annotations

import dataclasses
import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    JUDGED,
    Servers,
    run_inputs,
    run_step,
    step,
)

RECOVERY = ["recover_quorum -e holdfast_confirm=holdfast -e holdfast_recover_despite_quorum=true"]
STOPPED = {"running": False, "restart": False}
KEY_HOLDERS = {"holdfast_leave_sealed": True}


def member(stored: str, **inspection: object) -> dict[str, object]:
    """Return a host whose running server needs a restart, and is known to the cluster at `stored`."""
    seen = {"running": True, "has_data": True, "restart": True, "cluster_addr": f"https://{stored}"}
    return {"_holdfast_node_seen": {**seen, "raft_address": stored, **inspection}}


def plan(hosts, playbook="build", statuses=(), info=None, **variables):
    """Return the commands in the plan's error, or None if there is none, and the warnings."""
    hosts = {f"n{number}": host or member(f"n{number}:8201") for number, host in enumerate(hosts, 1)}
    inputs = run_inputs(playbook, hosts=hosts, holdfast_cluster_name="holdfast", **variables)
    warnings = []
    inputs = dataclasses.replace(inputs, warn=warnings.append)
    try:
        servers = Servers(preflight=JUDGED, statuses={"nodes": statuses}, raft_info=info or {})
        step(playbook, "plan")(inputs, servers, {})
    except RaftError as exc:
        assert "Nothing was changed" in str(exc)
        commands = re.findall(r"(\w+)\.yml((?: (?:-e|--limit) \S+)*)", str(exc))
        return [name + options for name, options in commands], warnings
    return None, warnings


OLD = member("old:8201")


@pytest.mark.parametrize("playbook", ["build", "grow", "upgrade", "rolling_restart"])
@pytest.mark.parametrize(
    ("hosts", "commands"),
    [
        ([OLD], RECOVERY),
        ([None, OLD], RECOVERY),
        ([None, OLD, OLD], RECOVERY),
        ([None, None, OLD], ["shrink -e holdfast_remove=n3", "build"]),
        ([None, None, member("n3:9201")], ["shrink -e holdfast_remove=n3", "build"]),
        ([None, OLD, None, OLD, None], ["shrink -e holdfast_remove=n2,n4", "build"]),
        (
            [None, {**OLD, "holdfast_node_non_voter": True}],
            ["shrink -e holdfast_remove=n2 -e holdfast_confirm=holdfast", "build"],
        ),
    ],
)
def test_a_restart_at_another_address_is_refused_with_the_way_that_fits(playbook, hosts, commands):
    assert plan(hosts, playbook)[0] == commands


@pytest.mark.parametrize(
    ("host", "variables", "warns"),
    [
        pytest.param(None, {}, False, id="unchanged"),
        pytest.param(member("old:8201", raft_address=""), {}, False, id="holdfast, or no data"),
        pytest.param(member("n1:8201", cluster_addr="https://other:8201"), {}, False, id="back to the known address"),
        pytest.param(member("old:8201", **STOPPED, cluster_addr="https://n1:8201"), {}, False, id="stopped later"),
        pytest.param(OLD, {"holdfast_restart": False}, True, id="no restart"),
        pytest.param(OLD, KEY_HOLDERS, True, id="key holders"),
        pytest.param(member("old:8201", cluster_addr="https://n1:8201"), KEY_HOLDERS, False, id="moved earlier"),
    ],
)
def test_what_can_succeed_is_not_refused(host, variables, warns):
    commands, warnings = plan([host, None, None], **variables)
    assert commands is None
    assert any("goes on using the old address" in warning for warning in warnings) == warns


LOSS = {"losses": {"cluster_address": "n1 would move. Nothing was changed"}, "plan_made_at": 1.0}


def test_a_stopped_server_is_refused_if_its_host_reports_a_loss():
    assert plan([member("old:8201", **STOPPED, **LOSS), None, None])[0] == ["shrink -e holdfast_remove=n1", "build"]
    assert plan([member("old:8201", **STOPPED)])[0] is None


def planned_step(playbook, n1, made_at=1.0, **variables):
    hosts = {"n1": n1, "n2": member("n2:8201"), "n3": member("n3:8201")}
    inputs = run_inputs(playbook, hosts=hosts, check_mode=True, **variables)
    servers = Servers(preflight=JUDGED, statuses={"nodes": ()}, raft_info={})
    return run_step(inputs, "plan", {"playbook": playbook, "made_at": made_at}, servers)


def test_the_loss_is_accepted_only_for_a_server_that_keeps_running():
    result = planned_step("grow", member("old:8201", **LOSS), holdfast_restart=False)
    assert result["accepted_by_host"] == {"n1": ["cluster_address"]}


def test_a_loss_that_no_step_has_judged_is_refused_unless_an_earlier_playbook_has_left_it():
    with pytest.raises(RaftError, match="n1 would move"):
        planned_step("grow", member("n1:8201", **LOSS))
    assert "accepted_by_host" not in planned_step("grow", member("n1:8201", **LOSS), made_at=2.0)


def test_another_port_is_refused_with_key_holders_too():
    assert plan([member("n1:9201")], **KEY_HOLDERS)[0] == RECOVERY


def test_the_removal_can_verify_a_leader_that_lacks_its_new_name(tmp_path):
    certificate = issued(tmp_path / "pki", "DNS:localhost")["tls_cert_content"]
    commands, _warnings = plan([member("old:8201", certificate=certificate), None, None])
    assert commands == ["shrink -e holdfast_remove=n1 -e holdfast_tls_server_name=localhost", "build"]


@pytest.mark.parametrize("hosts", [[OLD], [None, OLD, OLD]])
def test_a_cluster_with_a_leader_is_sealed_before_its_recovery(hosts):
    assert plan(hosts, statuses=[{"url": "https://n1:8200", "is_leader": True}])[0] == ["seal", *RECOVERY]


def test_a_leader_is_sealed_before_its_removal():
    commands, _warnings = plan([OLD, None, None], statuses=[{"url": "https://n1:8200", "is_leader": True}])
    assert commands == ["seal --limit n1", "shrink -e holdfast_remove=n1", "build"]


EMPTY = {"_holdfast_node_seen": {"running": False, "has_data": False, "server": "Vault 2.0.1"}}
MOVED_EARLIER = member("old:8201", restart=False, cluster_addr="https://n1:8201")


@pytest.mark.parametrize("playbook", ["build", "grow"])
@pytest.mark.parametrize("variables", [{}, {"check_mode": True}, {"holdfast_restart": False}, KEY_HOLDERS])
def test_no_server_joins_an_only_server_that_has_moved(playbook, variables):
    commands, _warnings = plan([MOVED_EARLIER, EMPTY, EMPTY], playbook, **variables)
    assert commands == RECOVERY
    assert plan([member("n1:8201", restart=False), EMPTY, EMPTY], playbook, **variables)[0] is None


@pytest.mark.parametrize(("stored", "is_refused"), [("old:8201", True), ("n1:8201", False)])
def test_a_moved_member_outside_the_limit_is_found_too(stored, is_refused):
    info = {"members": [{"node_id": "n1", "address": stored, "voter": True}]}
    commands, _warnings = plan([{"ansible_host": "n1"}, EMPTY], "grow", info=info, limit=["n2"])
    assert bool(commands) == is_refused


def test_only_existing_servers_are_sealed_before_the_recovery():
    commands, _warnings = plan([MOVED_EARLIER, EMPTY], statuses=[{"url": "https://n1:8200", "is_leader": True}])
    assert commands == ["seal --limit n1", *RECOVERY]


@pytest.mark.parametrize("has_vote", [False, True])
def test_a_server_that_never_got_its_vote_is_removed_without_a_recovery(has_vote):
    info = {"members": [{"node_id": "n1", "voter": True}, {"node_id": "n2", "voter": has_vote}]}
    removal = ["shrink -e holdfast_remove=n2 -e holdfast_confirm=holdfast", "build"]
    assert plan([None, OLD], "grow", info=info)[0] == (RECOVERY if has_vote else removal)
