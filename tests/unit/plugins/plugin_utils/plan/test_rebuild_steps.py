# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the refusals and the phases of a rebuild."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, plan, step

SNAPSHOT = {"product": "holdfast", "seal_type": "shamir", "secret_shares": 2, "secret_threshold": 2}
NEWEST = "holdfast-1a2b3c4d-20200102T000000Z.snap"


def write(home, files):
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text)


@pytest.fixture
def rebuild(tmp_path):
    snapshots = (f"snapshots/{NEWEST}", "snapshots/holdfast-1a2b3c4d-20200101T000000Z.snap")
    write(tmp_path, {"secrets/init.json": "saved", **dict.fromkeys(snapshots, "")})

    def make_plan(has_data=False, damage="", **variables):
        hosts = {name: {"_hf_data": {"members": ["n1"] * has_data, "damage": damage}} for name in ("n1", "n2")}
        variables = {"holdfast_home": str(tmp_path), "holdfast_confirm": "holdfast", **variables}
        return plan("rebuild", hosts=hosts, **variables)

    return make_plan


def phases(run, snapshot=None, accepts=False):
    servers = Servers(raft_snapshot=SNAPSHOT | (snapshot or {}), raft_info={"members": ["n1"] * accepts})
    return step("rebuild", "plan_phases")(run, servers, step("rebuild", "plan")(run, servers, {}))["rebuild"]


@pytest.mark.parametrize(
    ("variables", "error"),
    [
        ({"holdfast_confirm": ""}, "set holdfast_confirm=holdfast"),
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


def test_the_empty_cluster_gets_neither_the_saved_keys_nor_a_configuration(rebuild, tmp_path):
    variables = phases(rebuild())["variables"]
    assert variables["restore"]["holdfast_snapshot_file"] == str(tmp_path / "snapshots" / NEWEST)
    assert variables["build"]["holdfast_secret_threshold"] == 2
    for replaced in variables.values():
        run = rebuild(**{"holdfast_config": [{"path": "a"}], "holdfast_snapshot_schedule": {"to": "/a"}, **replaced})
        assert (run.has_config, run.schedule_state) == (False, "")
        assert run.paths.keys.shares_file == str(tmp_path / "unfinished-rebuild" / "keys.json")


def test_an_ambiguous_snapshot_must_be_named(rebuild, tmp_path):
    write(tmp_path, {"snapshots/holdfast-ffffffff-20200103T000000Z.snap": ""})
    with pytest.raises(RaftError, match="ambiguous"):
        phases(rebuild())
    variables = phases(rebuild(holdfast_restore_from="1a2b3c4d"))["variables"]
    assert variables["restore"]["holdfast_snapshot_file"].endswith(NEWEST)


def test_the_old_addresses_are_asked_too(rebuild, tmp_path):
    write(tmp_path, {"secrets/init.json.lock": "https://first:8200", "env": "export VAULT_ADDR=https://last:8200"})
    servers = Servers(statuses={"nodes": [{"url": "https://last:8200", "initialized": True}]})
    with pytest.raises(RaftError, match="still answers at https://last:8200"):
        step("rebuild", "plan")(rebuild(), servers, {})
    assert servers.asked[0][1]["url"] == [f"https://{name}:8200" for name in ("first", "last", "n1", "n2")]


@pytest.mark.parametrize(
    ("variables", "snapshot", "error"),
    [
        ({"has_data": True}, {}, "the data directory is not empty"),
        ({}, {"seal_type": "transit"}, "has the seal transit"),
        ({}, {"product": "Vault"}, "Set holdfast_release"),
        ({"holdfast_release": "vault 2.0.1"}, {"product": "Vault"}, "holdfast_take_over=true"),
    ],
)
def test_refusals_before_the_build(rebuild, variables, snapshot, error):
    with pytest.raises(RaftError, match=error):
        phases(rebuild(**variables), snapshot)


@pytest.mark.parametrize(
    ("files", "has_data", "accepts", "first_phase"),
    [
        ({"keys.json": "empty"}, True, False, "build"),
        ({"keys.json": "empty", "old-keys/a": ""}, True, False, "restore"),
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
    statuses = {"nodes": [{"product": "OpenBao", "seal_type": seal_type}] * 2}
    servers = Servers(raft_snapshot=SNAPSHOT, raft_info={"members": ["n1"]}, statuses=statuses)
    planned = step("rebuild", "plan_phases")(rebuild(has_data=True), servers, {"restored_file": "a.snap"})
    assert (planned["rebuild"]["phases"], planned["reloading"]) == (["finish"], reloading)
