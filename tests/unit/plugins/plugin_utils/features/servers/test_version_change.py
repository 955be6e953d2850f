# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the snapshot and the report of a run that changes the version."""

from __future__ import annotations

import contextlib
import pathlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import version_change
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import installed
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import all_checks_except
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    HOME,
    JUDGED,
    Servers,
    run_inputs,
    step,
)

OLD, NEW = "vault-1.19.0", "vault-2.0.1"
ALL = ["n1", "n2", "n3"]


def host(previous=OLD, version=NEW, running=True, server="Vault 2.0.1"):
    inspection = {"previous_version": previous, "version": version, "running": running, "server": server}
    return {"_holdfast_node_seen": {**inspection, "has_data": bool(previous), "storage": "raft" if previous else ""}}


def planned(playbook="build", hosts=None, preflight=None, **variables):
    run = run_inputs(playbook, hosts={**dict.fromkeys(ALL, host()), **(hosts or {})}, **variables)
    servers = Servers(
        preflight={**JUDGED, "restarting": ALL, "versions": ["1.19.0"], **(preflight or {})},
        raft_info={"nodes": [{"cluster_id": "1a2b3c4d-5e6f"}]},
    )
    return step(playbook, "plan")(run, servers, {})


@pytest.mark.parametrize(
    ("previous", "version", "description"),
    [
        (OLD, NEW, "1.19.0 -> 2.0.1"),
        (NEW, OLD, "2.0.1 -> 1.19.0"),
        (NEW, NEW, ""),
        ("", NEW, ""),
        ("0.3.0-aa-cpython-311-x86_64", "0.4.0-bb-cpython-311-x86_64", "0.3.0 -> 0.4.0"),
        ("0.4.0-aa-cpython-311-x86_64", "0.4.0-bb-cpython-311-x86_64", "0.4.0-aa -> 0.4.0-bb"),
        ("0.4.0-aa-cpython-311-x86_64", "0.4.0-aa-cpython-313-x86_64", ""),
    ],
)
def test_another_build_is_a_change_and_another_python_is_not(previous, version, description):
    change = version_change.detect(run_inputs(hosts={"n1": host(previous, version)}), ["n1"])
    assert (change.describe() if change.hosts else "") == description


@pytest.mark.parametrize("playbook", ["build", "rolling_restart"])
@pytest.mark.parametrize(
    ("product", "configured", "wanted", "again"),
    [
        ("Vault", {"transit": {"disabled": False}}, {"transit": {"disabled": True}}, ALL),
        ("Vault", {"transit": {"disabled": True}}, {}, []),
        ("Vault", {}, {"transit": {"disabled": False}}, []),
        ("holdfast", {"transit": {"disabled": False}}, {"transit": {"disabled": True}}, []),
    ],
)
def test_all_servers_restart_again_after_a_migration_to_unseal_keys(playbook, product, configured, wanted, again):
    inspection = {**host(version=OLD)["_holdfast_node_seen"], "seal": {"configured": configured, "wanted": wanted}}
    plan = planned(playbook, {name: {"_holdfast_node_seen": inspection} for name in ALL}, {"product": product})
    assert plan.get("restarting_again", []) == again


@pytest.mark.parametrize(
    ("running", "variables", "again"),
    [(False, {}, ALL), (False, {"holdfast_restart": False}, []), (True, {}, [])],
)
def test_stopped_servers_restart_again_after_a_migration_to_unseal_keys(running, variables, again):
    seal = {"configured": {"transit": {"disabled": False}}, "wanted": {"transit": {"disabled": True}}}
    inspection = {**host(version=OLD, running=running)["_holdfast_node_seen"], "seal": seal}
    hosts = {name: {"_holdfast_node_seen": inspection} for name in ALL}
    plan = planned("build", hosts, {"product": "Vault", "has_leader": False, "restarting": []}, **variables)
    assert plan.get("restarting_again", []) == again


@pytest.mark.parametrize("playbook", ["build", "upgrade", "grow", "rolling_restart"])
def test_no_other_build_starts_beside_servers_with_an_old_format(playbook):
    hosts = dict.fromkeys(ALL, host("0.9.0-aa", "0.9.0-bb", server="holdfast"))
    with pytest.raises(RaftError, match=r"below 7.*Nothing was changed.*version 0\.9\.0 of this collection"):
        planned(playbook, hosts, {"old_format": True})


@pytest.mark.parametrize(("build", "is_refused"), [("0.9.0-aa", False), ("0.9.0-bb", True)])
def test_only_the_same_build_joins_servers_with_an_old_format(build, is_refused):
    """A dead member keeps the format low after the data was opened, and must be replaceable."""
    hosts = dict.fromkeys(ALL, host("0.9.0-aa", "0.9.0-aa", server="holdfast"))
    hosts["n3"] = host("", build, running=False, server="holdfast")
    with pytest.raises(RaftError, match="below 7") if is_refused else contextlib.nullcontext():
        planned("build", hosts, {"old_format": True, "restarting": [], "joining": ["n3"]})


@pytest.mark.parametrize("playbook", ["build", "grow", "rotate_certificates", "rolling_restart"])
def test_every_playbook_saves_a_new_file_first(playbook):
    result = planned(playbook, holdfast_snapshot_file="/to-restore.snap")
    assert result["saving_first"] == ["n1"]
    assert result["rollback_snapshot"]["path"].startswith(f"{HOME}/prod/snapshots/holdfast-1a2b3c4d-")
    assert (result["versions"], result["rollback_snapshot"]["obstacle"]) == (["1.19.0"], "")


@pytest.mark.parametrize(
    "arguments",
    [
        {"playbook": "upgrade"},
        {"preflight": {"restarting": [], "postponed_restarts": ALL}},
        {"hosts": dict.fromkeys(ALL, host(version=OLD))},
    ],
    ids=["saved already", "postponed", "same version"],
)
def test_other_runs_save_nothing(arguments):
    result = planned(**arguments)
    assert "rollback_snapshot" not in result
    assert result["versions"] == ["1.19.0"]


@pytest.mark.parametrize("playbook", ["build", "upgrade"])
def test_a_dry_run_knows_the_new_version(playbook):
    assert planned(playbook, check_mode=True)["new_versions"] == ["2.0.1"]


@pytest.mark.parametrize(("version", "saving"), [(NEW, ["n4"]), (OLD, None)])
def test_a_new_member_counts_even_with_a_limit(version, saving):
    hosts = {"n4": host(previous="", version=version, running=False)}
    assert planned("grow", hosts, {"restarting": []}, limit=["n4"]).get("saving_first") == saving


def test_a_reboot_may_reinstall_the_server():
    assert planned("rolling_restart", holdfast_reboot=True)["saving_first"] == ["n1"]
    not_installed = dict.fromkeys(ALL, host(previous=""))
    assert "saving_first" not in planned("rolling_restart", not_installed, holdfast_reboot=True)


def test_the_retention_spares_the_snapshot(tmp_path):
    pathlib.Path(planned(holdfast_snapshot_dir=str(tmp_path))["rollback_snapshot"]["path"]).touch()
    stem = f"{tmp_path}/holdfast-1a2b3c4d"
    routine = [f"{stem}-2020010{day}T000000Z.snap" for day in (1, 2)]
    for path in routine:
        pathlib.Path(path).touch()
    earlier = {"retention": {"stem": stem, "ending": "snap", "keep": 1}}
    assert step("snapshot", "report_snapshot")(run_inputs("snapshot"), None, earlier)["surplus"] == routine[:1]


def test_a_sealed_cluster_is_unsealed_first():
    result = planned(preflight={"has_leader": False})
    assert (result.get("saving_first"), result["saving_after_unseal"]) == (None, ["n1"])


@pytest.mark.parametrize(("storage", "obstacle"), [("raft", "no leader responds"), ("postgresql", "")])
def test_a_stopped_cluster_is_still_repaired(storage, obstacle):
    preflight = {"has_leader": False, "restarting": [], "versions": []}
    result = planned(hosts=dict.fromkeys(ALL, host(running=False)), preflight=preflight, holdfast_storage=storage)
    assert (result["rollback_snapshot"]["obstacle"], result["rollback_snapshot"]["is_required"]) == (obstacle, False)
    assert (result["installing"], result["saving_first"], result["versions"]) == (ALL, ["n1"], ["1.19.0"])


@pytest.mark.parametrize(
    ("preflight", "check_mode"), [({}, False), ({"has_leader": False}, False), ({"token": False}, True)]
)
def test_a_cluster_that_serves_gets_no_new_version_without_a_snapshot(preflight, check_mode):
    plan = planned(preflight=preflight)
    report = step("build", "report_rollback_snapshot")
    with pytest.raises(RaftError, match="holdfast_override=rollback_snapshot"):
        report(run_inputs(check_mode=check_mode, holdfast_override=all_checks_except("rollback_snapshot")), None, plan)
    assert report(run_inputs(check_mode=check_mode, holdfast_override="rollback_snapshot"), None, plan)["warnings"]


def test_no_snapshot_goes_into_an_installed_collection(monkeypatch):
    monkeypatch.setattr(installed, "write_error", lambda *_arguments: "inside")
    assert "Set holdfast_snapshot_dir" in planned()["rollback_snapshot"]["obstacle"]


@pytest.mark.parametrize("playbook", ["build", "upgrade", "rolling_restart"])
def test_a_ci_job_changes_the_version_only_with_a_snapshot_in_a_persistent_path(monkeypatch, tmp_path, playbook):
    monkeypatch.setenv("CI", "true")
    variables = {"holdfast_snapshot_dir": str(tmp_path)}
    plan = planned(playbook, **variables)
    assert plan["saving_first"]
    with pytest.raises(RaftError, match="outside holdfast_persistent_paths"):
        step(playbook, "report_rollback_snapshot")(run_inputs(playbook), None, plan)
    assert "rollback_snapshot" not in planned(playbook, hosts=dict.fromkeys(ALL, host(NEW, NEW)), **variables)

    monkeypatch.setenv(ephemeral.PERSISTENT, str(tmp_path))
    assert not planned(playbook, **variables).get("rollback_snapshot", {}).get("obstacle")


def test_a_ci_job_repairs_a_cluster_without_a_leader(monkeypatch):
    monkeypatch.setenv("CI", "true")
    plan = planned(hosts=dict.fromkeys(ALL, host(running=False)), preflight={"has_leader": False, "restarting": []})
    assert step("build", "report_rollback_snapshot")(run_inputs(), None, plan)["warnings"]


def test_only_holdfast_has_policies_that_an_upgrade_widens():
    assert not planned()["checks_policies"]
    assert planned(hosts=dict.fromkeys(ALL, host("0.3.0-aa", "0.4.0-bb", server="holdfast")))["checks_policies"]


@pytest.mark.parametrize(
    ("path", "obstacle", "arguments", "line", "cause"),
    [
        (__file__, "", {}, f"saved first: {__file__}", ""),
        ("/missing", "", {"check_mode": True}, "would be saved", ""),
        ("/missing", "", {"result": {"msg": "permission denied"}}, "without a snapshot", "permission denied"),
        ("/missing", "no leader", {"check_mode": True}, "without a snapshot", "no leader"),
    ],
    ids=["saved", "check mode", "denied", "stopped"],
)
def test_the_report_names_the_file_or_warns(path, obstacle, arguments, line, cause):
    earlier = {"rollback_snapshot": {"path": path, "versions": "1 -> 2", "obstacle": obstacle, "is_required": False}}
    report = step("build", "report_rollback_snapshot")(run_inputs(**arguments), None, earlier)
    assert "1 -> 2" in report["line"]
    assert line in report["line"]
    assert [cause in warning for warning in report.get("warnings", ())] == ([True] if cause else [])


@pytest.mark.parametrize(
    ("arguments", "first", "after_unseal"),
    [
        *(({"playbook": name}, ALL, None) for name in ("build", "grow", "upgrade", "rolling_restart")),
        ({"preflight": {"has_leader": False}}, None, ALL),
        ({"preflight": {"has_leader": False}, "check_mode": True}, ALL, None),
        ({"hosts": dict.fromkeys(ALL, host("0.3.0-aa", "0.4.0-bb", server="holdfast"))}, ALL, None),
        ({"hosts": dict.fromkeys(ALL, host(version=OLD))}, None, None),
        ({"holdfast_force": True}, None, None),
        ({"holdfast_override": "mount_types"}, None, None),
        ({"holdfast_override": all_checks_except("mount_types")}, ALL, None),
    ],
)
def test_a_new_version_is_asked_for_its_types(arguments, first, after_unseal):
    result = planned(**arguments)
    assert (result.get("checking_types"), result.get("checking_after_unseal")) == (first, after_unseal)


@pytest.mark.parametrize(
    ("arguments", "hosts", "is_optional", "is_accepted"),
    [
        *(({"playbook": name}, ["n1"], False, False) for name in ("build", "grow", "upgrade", "rolling_restart")),
        ({"check_mode": True}, ["n1"], False, False),
        ({"preflight": {"has_leader": False}}, [], False, False),
        ({"preflight": {"has_leader": False}, "check_mode": True}, ["n1"], True, False),
        ({"holdfast_override": all_checks_except("version_differences")}, ["n1"], False, False),
        ({"holdfast_override": "version_differences"}, ["n1"], False, True),
        ({"holdfast_force": True}, ["n1"], False, True),
    ],
)
def test_a_new_version_is_checked_for_differences(arguments, hosts, is_optional, is_accepted):
    result = planned(**arguments)
    assert (result["differing_version"], result["checking_differences"]) == ("2.0.1", hosts)
    inputs = run_inputs(**{name: value for name, value in arguments.items() if name != "preflight"})
    servers = Servers(check_version=None)
    step("build", "check_differences")(inputs, servers, {**inputs.described(), **result})
    ((_name, request),) = servers.asked
    assert (request["version"], request.get("optional", False)) == ("2.0.1", is_optional)
    assert ("version_differences" in request["overridden"]) == is_accepted


@pytest.mark.parametrize("is_optional", [False, True])
def test_only_the_plan_makes_the_list_of_mounts_optional(is_optional):
    servers = Servers(read_mounts=())
    for name in ("list_mounts", "list_program_mounts"):
        step("rolling_restart", name)(run_inputs(), servers, {"mounts_optional": is_optional})
    assert [request.get("optional", False) for _name, request in servers.asked] == [is_optional, False]


@pytest.mark.parametrize("overrides", [[], ["possible_differences"]])
def test_the_check_of_a_replaced_program_is_never_optional(overrides):
    servers = Servers(check_version=None)
    plan = {"overrides": overrides, "differences_optional": True}
    step("rolling_restart", "check_program_differences")(run_inputs(result={"version": "2.0.1"}), servers, plan)
    assert servers.asked == [("check_version", {"version": "2.0.1", "overridden": overrides})]


def test_a_version_that_is_newer_than_the_table_is_checked():
    hosts = dict.fromkeys(ALL, host("openbao-2.7.4", "openbao-2.7.5", server="OpenBao 2.7.5"))
    assert planned(hosts=hosts)["differing_version"] == "2.7.5"


@pytest.mark.parametrize("inspection", [host(version="vault-1.19.5"), host("0.3.0-aa", "0.6.0-bb", server="holdfast")])
def test_versions_without_differences_are_not_checked(inspection):
    assert "differing_version" not in planned(hosts=dict.fromkeys(ALL, inspection))


@pytest.mark.parametrize(
    ("override", "inspecting", "checking_types"),
    [
        ("", ALL, ALL),
        ("mount_types", ALL, []),
        ("version_differences", ALL, ALL),
        ("mount_types,version_differences", [], []),
    ],
)
def test_each_check_of_a_replaced_program_has_its_own_override(override, inspecting, checking_types):
    result = version_change.plan_program_checks(run_inputs("rolling_restart", holdfast_override=override), ALL)
    assert (result["inspecting_programs"], result["checking_programs"]) == (inspecting, checking_types)


def test_a_sealed_cluster_is_checked_for_differences_if_only_the_types_are_overridden():
    result = planned(preflight={"has_leader": False}, holdfast_override="mount_types")
    assert not result["differences_optional"]
    assert result["checking_version_after_unseal"] == ["n1"]
    assert "checking_after_unseal" not in result
