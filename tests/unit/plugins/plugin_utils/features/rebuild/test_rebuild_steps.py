# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the refusals and the phases of a rebuild."""

from __future__ import annotations

import os

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.record import Record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.saving import backup_path
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.rebuild import steps
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot import histories
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot.steps import rollback_path
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import jobs, shell_file
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import (
    OVERRIDES,
    all_checks_except,
    expecting,
    record_owners,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import as_returned, named

SNAPSHOT = {"product": "holdfast", "seal_type": "shamir", "secret_shares": 2, "secret_threshold": 2}
NEWEST = "holdfast-1a2b3c4d-20200102T000000Z.snap"


def write(home, files):
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text)


@pytest.fixture
def rebuild(tmp_path, monkeypatch):
    monkeypatch.setattr(steps, "as_message", list)
    snapshots = (f"snapshots/{NEWEST}", "snapshots/holdfast-1a2b3c4d-20200101T000000Z.snap")
    write(tmp_path, {"secrets/init.json": "saved", **dict.fromkeys(snapshots, "")})

    def make_plan(has_data=False, damage="", **variables):
        hosts = {name: {"_hf_data": {"members": ["n1"] * has_data, "damage": damage}} for name in ("n1", "n2")}
        hosts["retired"] = {}
        variables = {"holdfast_home": str(tmp_path), "holdfast_confirm": "holdfast", **variables}
        return run_inputs("rebuild", hosts=hosts, groups={"holdfast_retired": ["retired"]}, **variables)

    return make_plan


def phases(run, snapshot=None, accepts=False):
    servers = Servers(raft_snapshot=SNAPSHOT | (snapshot or {}), raft_info={"members": [{}] * accepts})
    return step("rebuild", "plan_phases")(run, servers, step("rebuild", "plan")(run, servers, {}))["rebuild"]


@pytest.mark.parametrize(
    ("variables", "error"),
    [
        ({"holdfast_confirm": ""}, "set holdfast_confirm=holdfast"),
        ({"holdfast_confirm": "other"}, "set holdfast_confirm=holdfast"),
        ({"holdfast_confirm": "other", "check_mode": True}, "set holdfast_confirm=holdfast"),
        ({"holdfast_storage": "postgresql"}, "needs Raft storage"),
        ({"holdfast_shares_file": "/missing.json"}, "missing.json from your backup"),
        ({"holdfast_snapshot_schedule": {"to": "/a"}, "holdfast_restore_from": "/old"}, "must be latest"),
        ({"holdfast_service": "vault"}, "servers that this collection installs"),
        ({"limit": ["n1"]}, "without --limit"),
        ({"holdfast_leave_sealed": True}, "key holders"),
        ({"holdfast_seal": {"static": {}}}, "seal.key from your backup"),
        ({"holdfast_restore_shares_file": "other.json"}, "never replaces the saved keys"),
        ({"holdfast_snapshot_file": "/missing.snap"}, "There is no file /missing.snap"),
    ],
)
def test_refusals_from_the_inventory(rebuild, variables, error):
    assert error in first_error(rebuild(**variables))
    assert error in first_error(rebuild(**variables, **OVERRIDES))


@pytest.mark.parametrize("variables", [{}, {"holdfast_confirm": "", "check_mode": True}])
def test_a_confirmed_or_predicted_rebuild_may_run(rebuild, variables):
    assert first_error(rebuild(**variables)) == ""


def test_the_empty_cluster_gets_neither_the_saved_keys_nor_a_configuration(rebuild, tmp_path):
    variables = phases(rebuild())["variables"]
    assert variables["restore"]["holdfast_snapshot_file"] == str(tmp_path / "snapshots" / NEWEST)
    assert variables["build"]["holdfast_secret_threshold"] == 2
    for replaced in variables.values():
        run = rebuild(**{"holdfast_config": [{"path": "a"}], "holdfast_snapshot_schedule": {"to": "/a"}, **replaced})
        assert (run.has_config, run.schedule_state) == (False, "")
        assert run.paths.keys.shares_file == str(tmp_path / "unfinished-rebuild" / "keys.json")


@pytest.mark.parametrize(
    ("files", "variables", "is_new"),
    [({}, {}, True), ({"pki/ca.pem": ""}, {}, False), ({}, {"holdfast_pki": False}, False)],
)
def test_a_new_ca_is_announced(rebuild, tmp_path, files, variables, is_new):
    write(tmp_path, files)
    servers = Servers(raft_snapshot=SNAPSHOT)
    summary = step("rebuild", "plan_phases")(rebuild(**variables), servers, {"restored_file": "a.snap"})["summary"]
    assert any(f"Give {tmp_path}/pki/ca.pem to the clients" in line for line in summary) == is_new


def test_an_ambiguous_snapshot_must_be_named(rebuild, tmp_path):
    write(tmp_path, {"snapshots/holdfast-ffffffff-20200103T000000Z.snap": ""})
    with pytest.raises(RaftError, match="ambiguous"):
        phases(rebuild())
    variables = phases(rebuild(holdfast_restore_from="1a2b3c4d"))["variables"]
    assert variables["restore"]["holdfast_snapshot_file"].endswith(NEWEST)


@pytest.mark.parametrize(
    ("files", "has_data", "accepts", "first_phase"),
    [
        ({"keys.json": "empty"}, True, False, "build"),
        ({"keys.json": "empty", "old-keys/a": ""}, True, False, "restore"),
        ({"keys.json.pending": ""}, True, False, "build"),
        ({"keys.json": "empty"}, True, True, "finish"),
        ({"keys.json": "saved"}, True, False, "finish"),
        ({"keys.json": "saved"}, False, False, "build"),
    ],
)
def test_an_interrupted_rebuild_never_restores_twice(rebuild, tmp_path, files, has_data, accepts, first_phase):
    write(tmp_path / "unfinished-rebuild", files)
    result = phases(rebuild(has_data), accepts=accepts)
    assert (result["phases"][0], result["starts_over"]) == (first_phase, not has_data)


@pytest.mark.parametrize("override", [{}, {"holdfast_force": True}, {"holdfast_take_over": True}])
@pytest.mark.parametrize("host", [{"has_data": True}, {"damage": "its log cannot be read"}])
def test_a_host_with_any_data_is_not_rebuilt(rebuild, host, override):
    assert phases(rebuild(**override))["phases"] == ["build", "restore", "finish"]
    with pytest.raises(RaftError, match=r"n1, n2.*data"):
        phases(rebuild(**host, **override))


@pytest.mark.parametrize(("seal_type", "reloading"), [("static", ["n1", "n2"]), ("shamir", [])])
def test_a_resumed_rebuild_repeats_the_restarts_of_the_takeover(rebuild, tmp_path, seal_type, reloading):
    write(tmp_path, {"unfinished-rebuild/keys.json": "saved"})
    of_retired_host = {"nodes": [{"initialized": False}]}
    statuses = [of_retired_host, {"nodes": [{"product": "OpenBao", "seal_type": seal_type}] * 2}]
    servers = Servers(raft_snapshot=SNAPSHOT, raft_info={"members": [{}]}, statuses=statuses)
    planned = step("rebuild", "plan_phases")(rebuild(has_data=True), servers, {"restored_file": "a.snap"})
    assert (planned["rebuild"]["phases"], planned["reloading"]) == (["finish"], reloading)


@pytest.mark.parametrize(
    ("host", "status", "is_resumed", "is_refused"),
    [
        ("n2", {}, False, True),
        ("n2", {"sealed": True}, False, True),
        ("n2", {"initialized": False}, False, False),
        ("n2", {}, True, False),
        ("retired", {}, False, True),
        ("retired", {}, True, True),
        ("retired", {"cluster_id": "ffffffff-0000"}, False, False),
        ("key-owner", {}, False, True),
        ("key-owner", {"cluster_id": "1a2b3c4d-0000"}, False, True),
        ("key-owner", {"cluster_id": "ffffffff-0000"}, False, False),
        ("recorded", {}, False, True),
        ("recorded", {}, True, True),
        ("recorded", {"cluster_id": "eeeeeeee-0000"}, False, True),
        ("recorded", {"cluster_id": "ffffffff-0000"}, False, False),
        ("recorded", {"initialized": False}, False, False),
        ("n2", {"cluster_id": "ffffffff-0000"}, False, True),
        ("in-env", {}, False, True),
        ("in-env", {"cluster_id": "1a2b3c4d-0000"}, False, True),
        ("in-env", {"cluster_id": "ffffffff-0000"}, False, False),
        ("[fd00::1]", {}, False, True),
    ],
)
def test_no_old_server_may_respond_at_a_known_address(rebuild, tmp_path, host, status, is_resumed, is_refused):
    key_file = tmp_path / "secrets/init.json"
    record_owners(key_file, "https://gone:8200", "https://key-owner:8200")
    adoption = run_inputs("adopt", hosts={"in-env": {}, "recorded": {}}, holdfast_home=str(tmp_path))
    jobs.record_members(adoption, Servers(raft_info={"nodes": [{"cluster_id": "eeeeeeee-0000"}]}))
    client_host = host if ":" in host else "in-env"  # The file has an IPv6 address in quotes.
    api = {"url": [f"https://{client_host}:8200"], "ca_cert": "", "token_file": str(key_file), "token_command": []}
    write(tmp_path, {"env": shell_file.render(str(tmp_path), api, "")})
    if is_resumed:
        write(tmp_path, {"unfinished-rebuild/keys.json.pending": ""})
    old_server = {"url": f"https://{host}:8200", "reachable": True, "initialized": True, "sealed": False, **status}

    def run_module(module, url=(), **options):
        nodes = [old_server] if old_server["url"] in url else []
        return as_returned(named(module, options)[0], {**SNAPSHOT, "nodes": nodes})

    for overrides in ({}, OVERRIDES):
        with expecting("The old cluster still answers" if is_refused else ""):
            run = rebuild(is_resumed, **overrides)
            step("rebuild", "plan_phases")(run, run_module, step("rebuild", "plan")(run, run_module, {}))


@pytest.mark.parametrize(
    ("port_state", "is_named"), [("closed", False), ("silent", True), ("refused_by_proxy", True), ("open", True)]
)
def test_the_plan_names_an_old_server_of_unknown_state(rebuild, port_state, is_named):
    node = {"url": "https://retired:8200", "initialized": False, "error": "no response", "port_state": port_state}
    servers = Servers(raft_snapshot=SNAPSHOT, statuses={"nodes": [node]})
    summary = step("rebuild", "plan_phases")(rebuild(), servers, {"restored_file": "a.snap"})["summary"]
    assert ("no status from https://retired:8200" in summary[-1]) == is_named


@pytest.mark.parametrize("has_returned", [False, True])
def test_a_wiped_server_needs_no_confirmation(rebuild, tmp_path, has_returned):
    url = "https://retired:8200"
    jobs.record_members(run_inputs("shrink", holdfast_home=str(tmp_path)), running(), wiped=[url])
    hosts = {"n1": {}, "retired": {}} if has_returned else {"n1": {}}
    jobs.record_members(run_inputs("build", hosts=hosts, holdfast_home=str(tmp_path)), running())
    node = {"url": url, "initialized": False, "error": "timed out", "port_state": "silent"}
    servers = Servers(raft_snapshot=SNAPSHOT, statuses={"nodes": [node]})
    summary = step("rebuild", "plan_phases")(rebuild(), servers, {"restored_file": "a.snap"})["summary"]
    assert (f"no status from {url}" in summary[-1]) == has_returned


def test_an_unreadable_shell_file_is_not_taken_for_a_missing_one(rebuild, tmp_path):
    (tmp_path / "env").symlink_to("env")
    with expecting("env cannot be read"):
        phases(rebuild())


def test_a_damaged_record_of_the_members_is_not_taken_for_a_missing_one(rebuild, tmp_path):
    write(tmp_path, {"cluster.json": "{"})
    with expecting("cluster.json is damaged"):
        phases(rebuild(**OVERRIDES))


@pytest.mark.parametrize(
    ("playbook", "variables", "is_written"),
    [
        ("build", {}, True),
        ("shrink", {}, True),
        ("recover_quorum", {}, True),
        ("status", {}, False),
        ("build", {"check_mode": True}, False),
        ("build", {"_hf_replaced": {"holdfast_config": ""}}, False),
    ],
)
def test_only_a_run_that_can_change_the_members_records_them(tmp_path, playbook, variables, is_written):
    jobs.record_members(run_inputs(playbook, holdfast_home=str(tmp_path), **variables), running())
    assert (tmp_path / "cluster.json").exists() == is_written


def running(**answers):
    return Servers(raft_info={"nodes": [{"cluster_id": "1a2b3c4d-0000"}]}, **answers)


def save(run, servers, occasion=""):
    """Create a file with the name that a playbook gives to a snapshot, and return its path."""
    if occasion:
        path = rollback_path(run, servers, occasion)
    else:
        path = step("snapshot", "plan")(run, servers, {})["snapshot_file"]
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8"):
        return path


def chosen(run):
    """Return the path of the snapshot that a rebuild takes, and its warnings."""
    servers = Servers(raft_snapshot=SNAPSHOT)
    planned = step("rebuild", "plan_phases")(run, servers, step("rebuild", "plan")(run, servers, {}))
    return planned["restored_file"], planned["warnings"]


@pytest.mark.parametrize("name", ["holdfast", "my cluster", "eu/prod"])
@pytest.mark.parametrize("occasion", ["", "upgrade", "adoption"])
def test_the_newest_snapshot_is_taken_whichever_playbook_saved_it(rebuild, name, occasion):
    run = rebuild(holdfast_cluster_name=name)
    newest = save(run, running(), occasion)
    assert chosen(run) == (newest, [])


def test_the_backup_of_a_restore_and_files_with_other_names_are_only_named(rebuild, tmp_path):
    backup = os.path.basename(backup_path(str(tmp_path / "snapshots"), "snap"))
    write(tmp_path / "snapshots", {backup: "", "monday.snap": "", "old.snap": ""})
    os.utime(tmp_path / "snapshots" / "old.snap", (1, 1))
    path, (of_backup, of_monday) = chosen(rebuild())
    assert (os.path.basename(path), backup in of_backup, "monday.snap" in of_monday) == (NEWEST, True, True)
    assert chosen(rebuild(holdfast_snapshot_file=path))[1] == []
    with expecting(f"no complete snapshot.*Never chosen unasked.*{backup}"):
        chosen(rebuild(holdfast_cluster_name="other"))


def test_a_newer_snapshot_on_the_controller_stops_a_rebuild_from_the_schedule(rebuild):
    scheduled = "holdfast-1a2b3c4d-20200101T120000Z.snap"
    variables = {"holdfast_snapshot_schedule": {"to": "/a"}, "result": {"path": f"/tmp/{scheduled}"}}
    with expecting(f"holdfast_snapshot_file=.*/{NEWEST}, or holdfast_restore_from={scheduled}"):
        chosen(rebuild(**variables))
    assert chosen(rebuild(**variables, holdfast_restore_from=scheduled))[1] == []


@pytest.mark.parametrize("record", [None, Record(lineage="h5e0e84000000")])
def test_the_controllers_snapshots_follow_the_history(rebuild, tmp_path, record):
    run = rebuild(holdfast_snapshot_keep=1)
    servers = running(update_record=record)
    assert histories.start(run, servers, "h5e0e84000000")["warnings"] == []
    newest = save(run, servers)
    assert "-1a2b3c4d-h5e0e84000000-" in newest
    earlier = step("snapshot", "plan")(run, servers, {})
    assert step("snapshot", "report_snapshot")(run, servers, earlier)["surplus"] == []
    assert chosen(run) == (newest, [])


@pytest.mark.parametrize(("leader", "is_recovered_side"), [("n1", True), ("left-behind", False)])
def test_the_old_side_keeps_its_history_on_the_controller(rebuild, tmp_path, leader, is_recovered_side):
    run = rebuild()
    jobs.record_members(run_inputs("recover_quorum", holdfast_home=str(tmp_path)), running())
    histories.start(run, running(), "h5e0e84000000")
    node = {"cluster_id": "1a2b3c4d-0000", "is_leader": True, "url": f"https://{leader}:8200"}
    path = save(run, Servers(raft_info={"nodes": [node]}))
    assert ("-h5e0e84000000-" in path) == is_recovered_side
    assert ["is from the old side" in text for text in chosen(run)[1]] == ([] if is_recovered_side else [True])


def test_a_new_history_descends_from_that_of_a_copied_snapshot(rebuild, tmp_path):
    run = rebuild()
    write(tmp_path / "snapshots", {"holdfast-1a2b3c4d-h5e0e84000000-20200103T120000Z.snap": ""})
    chosen(run)
    histories.start(run, running(), "h5e0fd5800000")
    newest = save(run, running())
    assert chosen(run)[0] == newest


def test_a_history_that_cannot_be_recorded_causes_warnings(rebuild, tmp_path):
    run = rebuild(holdfast_snapshot_dir=str(tmp_path / "secrets" / "init.json" / "snapshots"))
    servers = running(update_record=RaftError("permission denied"))
    in_cluster, on_controller = histories.start(run, servers, "h5e0e84000000")["warnings"]
    assert ("permission denied" in in_cluster, "Not a directory" in on_controller) == (True, True)


ON_VAULT = {"holdfast_release": "vault 2.0.1"}
CONVERSION = ["holdfast_convert", "holdfast_leave_behind"]


@pytest.mark.parametrize(
    ("variables", "snapshot", "error", "lifted_by"),
    [
        ({"holdfast_seal": {"transit": {}}}, {"seal_type": "transit"}, "", []),
        ({"holdfast_seal": {"transit": {"disabled": True}}}, {}, "", []),
        ({"holdfast_seal": {"transit": {}}}, {}, "has the seal shamir", ["holdfast_force"]),
        ({}, {"seal_type": "transit"}, "has the seal transit", ["holdfast_force"]),
        ({}, {"product": ""}, "", []),  # The restore refuses it.
        ({}, {"product": "Vault"}, "Set holdfast_release", CONVERSION),
        (ON_VAULT, {}, "Set holdfast_release", CONVERSION),
        (ON_VAULT, {"product": "Vault"}, "take_over=true", ["holdfast_take_over", *CONVERSION]),
        (
            {"holdfast_node_archive": "/v.zip"},
            {"product": "Vault"},
            "take_over=true",
            ["holdfast_take_over", *CONVERSION],
        ),
    ],
)
def test_the_snapshot_must_fit_the_inventory(rebuild, variables, snapshot, error, lifted_by):
    with expecting(error):
        phases(rebuild(**variables), snapshot)
    for name, value in {**OVERRIDES, "holdfast_convert": True, "holdfast_leave_behind": ["kv/"]}.items():
        with expecting("" if name in lifted_by else error):
            phases(rebuild(**variables, **{name: value}), snapshot)
    with expecting("" if "holdfast_force" in lifted_by else error):
        phases(rebuild(**variables, holdfast_override="snapshot_seal"), snapshot)
    with expecting(error):
        phases(rebuild(**variables, holdfast_override=all_checks_except("snapshot_seal")), snapshot)


@pytest.mark.parametrize(
    ("seal", "stored", "fits"),
    [("ovhcloud", "ovhcloudkms", True), ("ovhcloud", "awskms", False), ("awskms", "ovhcloudkms", False)],
)
def test_the_seal_of_a_plugin_may_be_stored_under_another_name(rebuild, seal, stored, fits):
    with expecting("" if fits else f"has the seal {stored}"):
        phases(rebuild(holdfast_seal={seal: {}}, holdfast_take_over=True), {"seal_type": stored})


@pytest.mark.parametrize(
    ("with_own_token", "with_saved_token", "error"),
    [([], [], ""), ([{}], [], "the old cluster's data"), ([], [{}], "the old cluster's data")],
)
def test_only_the_empty_cluster_is_overwritten(rebuild, with_own_token, with_saved_token, error):
    servers = Servers(raft_info=[{"members": with_own_token}, {"members": with_saved_token}])
    with expecting(error):
        step("rebuild", "check_empty")(rebuild(**OVERRIDES), servers, {})
