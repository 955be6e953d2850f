# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the steps that are planned for each host from the servers' responses."""

from __future__ import annotations

import json
import pathlib
import re
import shlex
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_sources import seal_key_from_file
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.files import generate_seal_key
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.clean import steps as clean
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.clean.rules import check_clean_confirmation
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill import steps as drill
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.rekey import steps as rekey
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.restore import steps as restore
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import build, shrink
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.snapshot import steps as snapshot
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import steps as status
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import ModuleResult
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import (
    OVERRIDES,
    all_checks_except,
    expecting,
    record_owners,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    HOSTS,
    JUDGED,
    URLS,
    Servers,
    members,
    run_inputs,
    step,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import state_of


@pytest.mark.parametrize(
    ("judged", "given", "forming_cluster", "joining", "voters"),
    [
        ({}, {}, 3, ["n1", "n2", "n3"], 3),
        ({"nothing_due": True}, {}, 0, ["n1", "n2", "n3"], 3),
        ({"initialized": False, "shares": False, "token": False}, {}, 3, ["n1", "n2", "n3"], 3),
        ({"shares": False}, {}, 0, ["n1", "n2", "n3"], 3),  # No step needs the keys, or preflight would have failed.
        ({"shares": False, "joining": ["n3"]}, {"holdfast_leave_sealed": "yes"}, 3, ["n3"], 2),
        ({"token": False}, {}, 3, [], 0),
        ({"urls_to_call": URLS[1:]}, {}, 3, ["n2", "n3"], 3),
        ({"urls_to_call": []}, {}, 0, [], 3),
        ({}, {"check_mode": True}, 3, [], 3),  # No server is running yet.
        ({}, {"limit": ["n2"]}, 1, ["n2"], 1),
    ],
)
def test_joining_servers_are_selected(
    judged: ModuleResult, given: dict[str, t.Any], forming_cluster: int, joining: list[str], voters: int
) -> None:
    found = build.build(run_inputs(**given), Servers(preflight={**JUDGED, **judged}), {})
    assert (len(found["forming_cluster"]), found["joining"], len(found["voters"])) == (forming_cluster, joining, voters)


@pytest.mark.parametrize(
    ("server", "given", "at_once"),
    [
        ("holdfast", {}, True),
        ("Vault 2.0.1", {}, False),
        ("holdfast", {"holdfast_shares_command": ["pass", "keys"]}, False),
        ("holdfast", {"holdfast_token_command": ["pass", "token"]}, False),
    ],
)
def test_only_holdfast_servers_join_in_parallel(server: str, given: dict[str, t.Any], at_once: bool) -> None:
    planned = run_inputs(hosts={"n1": {"_holdfast_node_seen": {"server": server}}}, **given)
    assert build.build(planned, Servers(preflight=JUDGED), {})["joins_at_once"] is at_once


@pytest.mark.parametrize(
    ("seen", "certificates_due", "installs"),
    [
        ({"running": True, "planned": [], "restart": False}, False, False),
        ({"running": True, "planned": [], "restart": False}, True, True),
        ({"running": True, "planned": ["reload"], "restart": False}, False, True),
        ({"running": True, "planned": [], "restart": True}, False, True),
        ({"running": False, "planned": [], "restart": False}, False, True),
    ],
)
def test_a_host_that_is_up_to_date_is_not_visited_again(
    seen: ModuleResult, certificates_due: bool, installs: bool
) -> None:
    servers = Servers(preflight={**JUDGED, "certificates_due": certificates_due})
    found = build.build(run_inputs(hosts={"n1": {"_holdfast_node_seen": seen}}), servers, {})
    assert ("n1" in found["installing"]) is installs


@pytest.mark.parametrize("certificates_due", [False, True])
def test_the_summary_reads_the_servers_again_if_a_host_changes(certificates_due: bool) -> None:
    servers = Servers(preflight={**JUDGED, "nothing_due": True, "certificates_due": certificates_due})
    hosts = {host: {"_holdfast_node_seen": {"running": True}} for host in run_inputs().members}
    assert build.build(run_inputs(hosts=hosts), servers, {})["nothing_due"] is not certificates_due


def test_a_cluster_that_does_not_exist_cannot_grow() -> None:
    judged = {**JUDGED, "initialized": False}
    assert build.build(run_inputs(), Servers(preflight=judged), {})["api"]["token_file"].endswith("init.json")
    with pytest.raises(RaftError, match="No server of the inventory is initialised; build the cluster first"):
        step("grow", "plan")(run_inputs("grow"), Servers(preflight=judged), {})


@pytest.mark.parametrize(
    ("rotate", "given", "options"),
    [
        ("", {"holdfast_force": ""}, {"new_keys": True, "older_than": 1}),
        ("", {"holdfast_override": all_checks_except("young_certificates")}, {"new_keys": True, "older_than": 1}),
        ("", {"holdfast_override": "young_certificates"}, {"new_keys": True, "older_than": 0}),
        ("certificates", {"holdfast_force": "yes"}, {"new_keys": True, "older_than": 0}),
        ("ca_begin", {}, {"ca_rotation": "begin"}),
    ],
)
def test_the_rotation_mode_selects_the_certificates_to_reissue(rotate: str, given: dict, options: ModuleResult) -> None:
    run_module = Servers(preflight=JUDGED)
    found = build.build(run_inputs("rotate_certificates", holdfast_rotate=rotate, **given), run_module, {})
    assert {
        name: found["pki"].get(name) for name in ("new_keys", "older_than", "ca_rotation") if name in found["pki"]
    } == options
    assert run_module.asked[0][1]["pki"] == found["pki"]


UNIT = {"_hf_unit": {"status": {"LoadState": "loaded", "ActiveState": "active", "UnitFileState": "enabled"}}}
OTHERS: dict[str, dict[str, t.Any]] = {"n1": UNIT, "n2": UNIT}


@pytest.mark.parametrize(
    ("judged", "given", "text"),
    [
        ({}, {}, ""),
        ({"joining": ["n2"]}, {}, "n2: not members yet. Nothing was restarted; use the playbook build first"),
        ({"joining": ["n2"]}, {"holdfast_service": "bao", "hosts": OTHERS}, "let them join first"),
        ({"unsealing": ["n2"]}, {}, ""),
        (
            {"unsealing": ["n2"]},
            {"holdfast_service": "bao", "hosts": OTHERS},
            "start bao there and unseal the server first",
        ),
        ({"unsealing": ["n2"]}, {"holdfast_service": "bao", "hosts": OTHERS, "holdfast_leave_sealed": "yes"}, ""),
        (
            {"restarting": ["n2"], "seal_errors": {"n2": "403"}},
            {},
            "n2: the seal does not work, so a restart would leave the server sealed",
        ),
        ({"restarting": ["n2"], "seal_errors": {"n2": "403"}}, {"holdfast_force": "yes"}, ""),
        ({}, {"holdfast_service": "bao", "hosts": {"n1": UNIT, "n2": {}}}, "n2: the service bao cannot be inspected"),
    ],
)
def test_restart_prerequisites_are_checked(judged: ModuleResult, given: dict[str, t.Any], text: str) -> None:
    def restart() -> ModuleResult:
        return build.rolling_restart(
            run_inputs("rolling_restart", **given), Servers(preflight={**JUDGED, **judged}), {}
        )

    if not text:
        assert restart()["restart_tasks"] == ("restart_service" if "holdfast_service" in given else "restart")
        return
    with pytest.raises(RaftError, match=text):
        restart()


def test_the_restart_lock_covers_the_start_of_a_reboot() -> None:
    found = build.rolling_restart(run_inputs("rolling_restart", holdfast_reboot="yes"), Servers(preflight=JUDGED), {})
    assert (found["restart_tasks"], found["restart_lock"]["seconds"]) == ("restart", 60)


def with_dead_n4(*names: str) -> ModuleResult:
    info = members(*names)
    for member in info["members"]:
        member["healthy"] = member["node_id"] != "n4"
    return info


@pytest.mark.parametrize("variables", [{}, {"check_mode": True}, OVERRIDES, {"holdfast_confirm": "holdfast"}])
@pytest.mark.parametrize("healthy", [True, None])
def test_shrink_keeps_a_running_member_that_the_inventory_lacks(healthy, variables):
    info = members(*HOSTS, "n4")
    info["members"][-1]["healthy"] = healthy
    with pytest.raises(RaftError, match=r"^n4: not in the inventory group .* Nothing was removed.*holdfast_retired"):
        shrink.shrink(run_inputs("shrink", **variables), Servers(raft_info=info), {})


@pytest.mark.parametrize(
    ("there", "given", "leaving", "wiped"),
    [
        (("n1", "n2", "n3"), {"holdfast_remove": "n3"}, ["n3"], ["n3"]),
        (("n1", "n2", "n3"), {"holdfast_remove": "n3", "holdfast_wipe": "no"}, ["n3"], []),
        (("n1", "n2"), {"holdfast_remove": "n3"}, [], ["n3"]),
        (("n1", "n2", "n3", "n4"), {}, ["n4"], []),
        (("n1", "n2", "n3", "n4"), {"holdfast_remove": "n3"}, ["n3"], ["n3"]),
        (("n1", "n2", "n3"), {"holdfast_remove": "n2, n3", "holdfast_confirm": "holdfast"}, ["n2", "n3"], ["n2", "n3"]),
    ],
)
def test_shrink_selects_the_servers_to_remove_and_wipe(
    there: tuple[str, ...], given: dict[str, t.Any], leaving: list[str], wiped: list[str]
) -> None:
    found = shrink.shrink(run_inputs("shrink", **given), Servers(raft_info=with_dead_n4(*there)), {})
    assert (found["leaving"], found["wiped"], found["urls_to_call"]) == (leaving, wiped, URLS)
    assert found["leaving_hosts"] == [host for host in leaving if host in HOSTS]


@pytest.mark.parametrize(
    ("noted", "known", "keeps"),
    [
        ("https://n1:8200", False, False),
        ("https://m1:8200", False, True),
        ("", False, True),
        ("", True, False),
        ("https://old:8200", False, False),
    ],
    ids=["noted", "of another cluster", "unknown", "tried", "proven at new addresses"],
)
def test_clean_keeps_keys_that_belong_to_another_cluster(
    tmp_path: pathlib.Path, noted: str, known: bool, keeps: bool
) -> None:
    shares = tmp_path / "init.json"
    shares.touch()
    if noted:
        record_owners(shares, noted)
    (tmp_path / "ca.pem").touch()
    given = {
        "holdfast_shares_file": str(shares),
        "holdfast_ca_cert": str(tmp_path / "ca.pem"),
        "holdfast_home": str(tmp_path),
    }
    run_module = Servers(
        raft_info=[members("n1") if known else {}, {"nodes": []}] if noted != "https://n1:8200" else {"nodes": []},
        raft_keys_info={"shares": {"status": "proven" if noted == "https://old:8200" else "wrong"}},
    )
    found = clean.clean(run_inputs("clean", **given), run_module, {"all_hosts": ["n1", "n2", "n3"]})
    assert found["keeps_keys"] == keeps
    left = clean.list_controller_files(run_inputs("clean", **given), run_module, found)
    assert (str(shares) in left.get("files", ())) == (not keeps)
    assert ("They were left there" in left.get("kept", "")) == keeps


def test_a_confirmation_is_quoted_for_the_shell() -> None:
    error = check_clean_confirmation(run_inputs("clean", holdfast_cluster_name="Ada's $HOME"))
    (option,) = shlex.split(error.partition("to confirm, set ")[2])
    assert json.loads(option) == {"holdfast_clean": "Ada's $HOME"}


def test_the_directory_for_a_name_with_a_variable_is_created(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TEAM", "/ops/a")
    named = run_inputs("snapshot", holdfast_cluster_name="of$TEAM", holdfast_snapshot_dir="/snapshots")
    found = snapshot.snapshot(named, Servers(raft_info={"nodes": [{"cluster_id": "12345678-90ab"}]}), {})
    assert found["snapshot_file"].startswith("/snapshots/of/ops/a-12345678-2")
    assert found["directories"] == ["/snapshots/of/ops"]


def test_only_the_playbooks_own_snapshots_are_pruned(tmp_path: pathlib.Path) -> None:
    names = ["a-12345678-20260101T000000Z.snap", "a-12345678-20260102T000000Z.snap", "a-12345678-20260103T000000Z.snap"]
    for name in (*names, "a-87654321-20250101T000000Z.snap", "a-12345678-20250101T000000Z.dump", "mine.snap"):
        (tmp_path / name).touch()
    named = run_inputs(
        "snapshot", holdfast_cluster_name="a", holdfast_snapshot_dir=str(tmp_path), holdfast_snapshot_keep="1"
    )
    found = snapshot.snapshot(named, Servers(raft_info={"nodes": [{"cluster_id": "12345678-90ab"}]}), {})
    assert found["snapshot_file"].startswith(f"{tmp_path}/a-12345678-2")
    assert snapshot.report_snapshot(named, Servers(), found)["surplus"] == [str(tmp_path / name) for name in names[:2]]
    silent = snapshot.snapshot(named, Servers(raft_info={"failed": True}), {})
    assert silent["retention"]["keep"] == 0, "whose they are is not known"


@pytest.mark.parametrize(
    ("given", "answers", "kept", "own"),
    [
        ({}, [members("n1")], False, False),
        ({"holdfast_token": "s.a"}, [members("n1")], False, True),
        ({"holdfast_token": "s.a"}, [{**members(), "token_known": False}, members("n1")], True, False),
        # A policy's denial is not bypassed with another token.
        ({"holdfast_token": "s.a"}, [{**members(), "token_known": True}], False, False),
        ({"holdfast_token": "s.a"}, [{"failed": True}], False, False),
    ],
)
def test_a_restore_selects_the_token_to_continue_with(
    given: dict[str, t.Any], answers: list[ModuleResult], kept: bool, own: bool
) -> None:
    found = restore.restore(run_inputs("restore", **given), Servers(raft_info=list(answers)), {})
    assert (found["uses_root_token"], found["uses_given_token"]) == (kept, own)
    assert found["api"]["token_file"].endswith("init.json") == (kept or not given)
    after = restore.restore(run_inputs("restore"), Servers(raft_info=members()), found)
    assert after["lost_token"] == found["has_token"]


def test_the_seal_key_is_generated_once(tmp_path: pathlib.Path) -> None:
    wish = {"holdfast_secrets_dir": str(tmp_path), "holdfast_seal": {"static": {}}}
    new, there = Servers(preflight=JUDGED), Servers(preflight={**JUDGED, "automatic": True})
    assert build.build(run_inputs(**wish), new, {})["seal_key_due"], "also where the servers had shares until now"
    with pytest.raises(
        RaftError, match=r"seal\.key is not on this controller, .* Copy it from the controller that built the cluster"
    ):
        build.build(run_inputs(**wish), there, {})
    assert build.build(
        run_inputs(**wish), Servers(preflight={**JUDGED, "automatic": True, "seal_type": "transit"}), {}
    )["seal_key_due"]
    path = str(tmp_path / "seal.key")
    assert generate_seal_key(False, path)
    key = seal_key_from_file(path)
    for check_mode, force, is_kept in ((False, False, True), (True, True, True), (False, True, False)):
        generate_seal_key(check_mode, path, force=force)
        assert (seal_key_from_file(path) == key) == is_kept
    assert not build.build(run_inputs(**wish), new, {})["seal_key_due"]
    assert not build.build(run_inputs(**wish), there, {})["seal_key_due"]
    for other in ({}, {"static": {"current_key": "k"}}, {"awskms": {}}):
        assert run_inputs(holdfast_seal=other).seal_key == ""


@pytest.mark.parametrize(
    ("server", "given", "initialized", "audited"),
    [
        ("Vault 2.0.1", {}, False, True),
        ("OpenBao 2.6.2", {}, True, False),  # Its configuration declares the device.
        ("Vault 2.0.1", {"holdfast_audit": []}, True, False),
        ("Vault 2.0.1", {"check_mode": True}, False, False),  # No server is running.
        ("Vault 2.0.1", {"holdfast_leave_sealed": "yes"}, False, False),
    ],
)
def test_audit_devices_are_enabled_through_the_api_only_where_needed(
    server: str, given: dict[str, t.Any], initialized: bool, audited: bool
) -> None:
    seen = {"n1": {"_holdfast_node_seen": {"server": server}}}
    wish = run_inputs(**{"holdfast_audit": [{"type": "file"}], "hosts": seen, **given})
    assert build.build(wish, Servers(preflight={**JUDGED, "initialized": initialized}), {})["enables_audit"] is audited


@pytest.mark.parametrize(
    ("result", "resumed", "name"),
    [
        ({"backup_file": "/s/before-restore-1.snap"}, False, r"before-restore-1\.snap"),
        ({"backup_file": "/s/before-restore-1.snap"}, True, r"before-restore-\d{8}T\d{6}Z"),
        ({"backup_file": None}, False, r"before-restore-\d{8}T\d{6}Z"),
    ],
)
def test_replaced_keys_are_named_after_the_backup_that_they_open(
    result: dict[str, t.Any], resumed: bool, name: str
) -> None:
    found = restore.report_restore(run_inputs("restore", result=result), Servers(), {"resumed": resumed})
    assert re.fullmatch(rf".*/old-keys/{name}\.keys\.json", found["old_keys_file"])


def test_check_mode_saves_no_backup_in_a_directory_that_it_did_not_create(tmp_path: pathlib.Path) -> None:
    directory = tmp_path / "snapshots"

    def planned(check_mode: bool) -> tuple[list[str], bool]:
        run = run_inputs("restore", holdfast_snapshot_dir=str(directory), check_mode=check_mode)
        found = restore.restore(run, Servers(raft_info=members("n1")), {})
        return found["directories"], found["backup"]

    assert planned(check_mode=False) == ([str(directory)], True)
    assert planned(check_mode=True) == ([str(directory)], False)
    directory.mkdir()
    assert planned(check_mode=True) == ([str(directory)], True)


@pytest.mark.parametrize(
    ("value", "disabled"), [(True, True), ("True", True), (1, True), ("t", True), (False, False), (None, False)]
)
def test_the_plan_reads_a_disabled_seal_as_the_servers_do(value: t.Any, disabled: bool) -> None:
    assert run_inputs(holdfast_seal={"transit": {"disabled": value}}).described()["leaves_a_seal"] is disabled


@pytest.mark.parametrize(
    ("result", "said"),
    [
        ({"index": 7, "size": 90}, "saved /s/a: index 7, 90 bytes of state"),
        ({"entries": 4}, "saved /s/a: 4 entries"),
        ({"changed": True}, ""),
    ],
    ids=["snapshot", "dump", "check mode"],
)
def test_a_saved_file_is_described(result: dict[str, t.Any], said: str) -> None:
    earlier = {"snapshot_file": "/s/a", "retention": {"stem": "/s/prod", "ending": "snap", "keep": 0}}
    assert snapshot.report_snapshot(run_inputs("snapshot", result=result), Servers(), earlier) == {
        "summary": said,
        "surplus": [],
    }


@pytest.mark.parametrize(
    ("files", "advice"),
    [(["/a", "/b"], "their encrypted share: /a, /b."), ([], "one of the unseal keys in /home/ada/prod/secrets/")],
)
def test_key_holders_are_told_where_their_keys_are(files: list[str], advice: str) -> None:
    earlier = {"first_url": URLS[0], "new_cluster": {"secret_threshold": 3}}
    said = build.instruct_key_holders(run_inputs(result={"share_files": files}), Servers(), earlier)["summary"]
    assert f"{URLS[0]} is sealed: 0 of 3 shares. Give each key holder {advice}" in said


def test_a_rekey_says_where_the_keys_are_even_if_it_cannot_prove_them() -> None:
    def unreachable(*_module: str, **_options: t.Any) -> ModuleResult:
        raise RaftError("no CA")

    found = rekey.prove_keys(
        run_inputs("rekey", result={"former_shares_file": "/old.json"}), unreachable, {"rotating": []}
    )
    assert "The old ones are in /old.json" in found["summary"][0]
    assert found["key_fault"] == "no CA"


@pytest.mark.parametrize(
    ("given", "description", "timeout"),
    [
        ({"awx_job_id": 7}, "job 7 of AWX", 120),
        ({"_hf_user": "ada", "holdfast_wait_timeout": 5}, "a playbook of ada on ", 40),
    ],
)
def test_the_restart_lock_names_the_run_and_outlasts_another_run(
    given: dict[str, t.Any], description: str, timeout: int
) -> None:
    turn = build.build(run_inputs(**given), Servers(preflight=JUDGED), {})["restart_lock"]
    assert turn["description"].startswith(description)
    assert turn["timeout"] == timeout


@pytest.mark.parametrize(
    ("given", "shares_file"), [({}, "/home/ada/prod/secrets/init.json"), ({"holdfast_leave_sealed": True}, "")]
)
def test_joining_servers_get_no_keys_if_the_key_holders_unseal(given: dict[str, t.Any], shares_file: str) -> None:
    assert build.build(run_inputs(**given), Servers(preflight=JUDGED), {})["join_keys"]["shares_file"] == shares_file


@pytest.mark.parametrize(
    ("content", "given", "tried"),
    [
        ("{}", {}, True),
        ("{}", {"holdfast_token": "s.x"}, True),
        ("{}", {"holdfast_shares_command": "pass"}, False),
        ("-----BEGIN PGP MESSAGE-----\n", {}, False),
    ],
)
def test_status_tries_only_keys_that_need_no_prompt(
    tmp_path: pathlib.Path, content: str, given: dict[str, str], tried: bool
) -> None:
    path = tmp_path / "init.json"
    path.write_text(content)
    assert status._keys_without_prompt(run_inputs("status", holdfast_shares_file=str(path), **given)).shares == (
        str(path) if tried else ""
    )


def test_shrink_removes_nothing_if_two_hosts_are_the_same_member() -> None:
    run = run_inputs("shrink", hosts={**HOSTS, "old": {"holdfast_node_id": "n3"}}, groups={"holdfast_retired": ["old"]})
    assert shrink.all_hosts(run, Servers(), {}) == {"all_hosts": [*HOSTS, "old"]}
    with pytest.raises(RaftError, match=r"old and n3 of the inventory are the same member\. Nothing was removed"):
        shrink.shrink(run, Servers(raft_info=members(*HOSTS)), {})


def test_shrink_says_to_delete_a_retired_host_whose_address_a_member_has() -> None:
    info = members(*HOSTS)
    old = {"holdfast_node_cluster_addr": info["members"][2]["address"]}
    run = run_inputs("shrink", hosts={**HOSTS, "old": old}, groups={"holdfast_retired": ["old"]})
    with pytest.raises(RaftError, match=r"If n3 now has the address .* delete the old entry old from the inventory$"):
        shrink.shrink(run, Servers(raft_info=info), {})


@pytest.mark.parametrize(
    ("there", "given", "warnings"),
    [
        (("n1", "n2", "n3"), {"holdfast_remove": "n3"}, []),
        (("n1", "n2"), {"holdfast_remove": "n2", "hosts": {"n1": {}, "n2": {}}}, []),
        (
            ("n1", "n2", "n3"),
            {"holdfast_remove": "n3", "holdfast_wipe": False},
            ["n3 leaves the cluster, but holdfast_wipe is false"],
        ),
        (("n1", "n2", "n3", "n4"), {}, ["n4 (n4:8201) leaves the cluster but is not in the inventory"]),
    ],
)
def test_shrink_warns_about_data_that_stays(
    there: tuple[str, ...], given: dict[str, t.Any], warnings: list[str]
) -> None:
    found = shrink.shrink(run_inputs("shrink", **given), Servers(raft_info=with_dead_n4(*there)), {})
    assert [warning.partition(", so ")[0] for warning in found["removal_warnings"]] == [
        f"WARNING: {text}" for text in warnings
    ]
    assert bool(found["still_listed"]) == ("holdfast_remove" in given)


@pytest.mark.parametrize(
    ("given", "inspecting"),
    [
        ({}, ["n1", "n2", "n3"]),
        ({"holdfast_remove": "n1"}, ["n2", "n3"]),
        ({"holdfast_drill_host": "n2"}, ["n2"]),
        ({"holdfast_leave_sealed": True, "holdfast_restore_shares_file": "/keys"}, ["n1", "n2", "n3"]),
    ],
)
def test_the_hosts_that_may_run_a_drill(given: dict[str, t.Any], inspecting: list[str]) -> None:
    plan = drill.read_drill(run_inputs("drill", **given), Servers(), {})
    assert plan == {"no_drill": "", "inspecting": inspecting, "listing": {"directory": "", "hosts": []}}


@pytest.mark.parametrize("given", [{"holdfast_storage": "postgresql"}, {"holdfast_leave_sealed": True}])
def test_an_impossible_drill_fails_except_in_a_workflow(given: dict[str, t.Any]) -> None:
    with pytest.raises(RaftError, match="No drill is possible"):
        drill.read_drill(run_inputs("drill", **given), Servers(), {})
    assert drill.read_drill(run_inputs("drill", holdfast_result_snapshot="/a.snap", **given), Servers(), {})["no_drill"]


def drilled(failing: str = "", third_id: str = "a", **given: t.Any) -> ModuleResult:
    """Plan a drill on a cluster in which n1 leads, n2 is down and n3 is a standby.

    The hosts in `failing` allow no login.
    """
    hosts = {host: {"_hf_host": {"error": "no login"} if host in failing else {}, **given} for host in HOSTS}
    nodes = [
        {"is_leader": True, "reachable": True, "cluster_id": "a"},
        {"is_leader": False, "reachable": False, "cluster_id": ""},
        {"is_leader": False, "reachable": True, "cluster_id": third_id},
    ]
    nodes = [{**node, "url": f"https://{host}:8200"} for host, node in zip(HOSTS, nodes)]
    return dict(
        drill.plan_drill(
            run_inputs("drill", hosts=hosts, **given), Servers(raft_info={"nodes": nodes}), {"inspecting": list(HOSTS)}
        )
    )


def test_a_drill_spares_the_leader_and_does_not_guess_the_cluster() -> None:
    assert [drilled(failing)["drilling"] for failing in ("", "n3", "n2 n3")] == ["n3", "n2", "n1"]
    assert [drilled(third_id=identity)["drill"]["cluster_id"] for identity in "ab"] == ["a", ""]
    with pytest.raises(RaftError, match="no host can run the drill: n1: no login"):
        drilled("n1 n2 n3")


SCHEDULED = {"holdfast_snapshot_schedule": {"to": "/backups"}}


@pytest.mark.parametrize(
    ("given", "options"),
    [
        (
            {},
            {"path": "/home/ada/prod/snapshots", "shares_file": "/home/ada/prod/secrets/init.json", "package": "auto"},
        ),
        (SCHEDULED, {"path": ""}),
        ({**SCHEDULED, "holdfast_snapshot_file": "/a.snap"}, {"path": "/a.snap"}),
        ({"holdfast_result_snapshot": "/a.snap"}, {"path": "/a.snap"}),
        (
            {"holdfast_result_snapshot": "/a.snap", "holdfast_drill_from": "b"},
            {"path": "/home/ada/prod/snapshots", "snapshot": "b"},
        ),
        ({"holdfast_shares_command": "pass"}, {"shares_file": "", "shares_command": ["pass"]}),
        (
            {"holdfast_shares_command": "pass", "holdfast_restore_shares_file": "/keys"},
            {"shares_file": "/keys", "shares_command": []},
        ),
        ({"holdfast_service": "bao"}, {"package": ""}),
        ({"holdfast_extras": ["aws"]}, {"extras": ["aws"]}),
        (
            {"holdfast_extras": ["aws"], "holdfast_node_extras": ["gcp"], "holdfast_pgp_keys": ["/a"]},
            {"extras": ["gcp", "pgp"]},
        ),
        ({"holdfast_release": "/bao.zip"}, {"package": "/bao.zip"}),
    ],
)
def test_the_snapshot_keys_and_version_of_a_drill(given: dict[str, t.Any], options: dict[str, t.Any]) -> None:
    found = drilled(**given)["drill"]
    assert {name: found[name] for name in options} == options


def test_a_retired_host_that_is_still_in_the_group_is_not_wiped() -> None:
    run = run_inputs("shrink", groups={"holdfast": list(HOSTS), "holdfast_retired": ["n3"]})
    found = shrink.shrink(run, Servers(raft_info=members(*HOSTS)), {})
    assert (found["leaving"], found["wiped"]) == ([], [])


@pytest.mark.parametrize(
    ("given", "file", "keep", "can_save"),
    [
        ({}, r"/home/ada/prod/snapshots/holdfast-12345678-\w+\.snap", 0, True),
        ({"holdfast_storage": "postgresql"}, r".*/holdfast-12345678-\w+\.dump", 0, True),
        ({"holdfast_snapshot_file": "/a.snap", "holdfast_snapshot_keep": 2}, r"/a\.snap", 2, True),
        ({"holdfast_snapshot_file": "/a.snap", "check_mode": True}, r"/a\.snap", 0, True),
        ({"check_mode": True}, r".*\.snap", 0, False),
    ],
)
def test_where_a_snapshot_is_saved(given: dict[str, t.Any], file: str, keep: int, can_save: bool) -> None:
    servers = Servers(raft_info={"nodes": [{"cluster_id": ""}, {"cluster_id": "12345678-90ab"}]})
    found = snapshot.snapshot(run_inputs("snapshot", **given), servers, {})
    assert re.fullmatch(file, found["snapshot_file"])
    assert (found["retention"]["keep"], found["can_save"]) == (keep, can_save)


@pytest.mark.parametrize("keep", [-1, 0, 1, 2])
def test_a_snapshot_from_the_future_does_not_displace_the_new_one(tmp_path: pathlib.Path, keep: int) -> None:
    old, _new, _future = files = [tmp_path / f"prod-12345678-{year}0101T000000Z.snap" for year in (2020, 2021, 2999)]
    for file in files:
        file.touch()
    earlier = {"retention": {"stem": f"{tmp_path}/prod-12345678", "ending": "snap", "keep": keep}}
    surplus = snapshot.report_snapshot(run_inputs("snapshot"), Servers(), earlier)["surplus"]
    assert surplus == ([str(old)] if keep == 1 else [])


@pytest.mark.parametrize("name", ["secrets/init.json", "secrets/seal.key", "pki/ca.key", "pki/n1.pem"])
def test_a_snapshot_never_replaces_the_clusters_keys(tmp_path, name):
    path = tmp_path / name
    path.parent.mkdir()
    path.touch()
    variables = {"holdfast_home": str(tmp_path), "holdfast_seal": {"static": {}}, "holdfast_force": True}
    with pytest.raises(RaftError, match="is a key, token or certificate file of this cluster"):
        step("snapshot", "plan")(run_inputs("snapshot", holdfast_snapshot_file=str(path), **variables), None, {})


@pytest.mark.parametrize(
    ("member_ids", "variables", "error"),
    [
        ((), {}, "The membership cannot be read: nobody leads"),
        ((), {"holdfast_confirm": "holdfast"}, "The membership cannot be read"),
        (HOSTS, {}, "only n1 would be left, so that one lost disk"),
        (HOSTS, {"holdfast_confirm": "other"}, "only n1 would be left"),
        (HOSTS, {"holdfast_wipe": False}, "only n1 would be left"),
        (("n1", "n2", "x"), {"holdfast_confirm": "holdfast"}, "it is not known whether n3"),
    ],
)
def test_unsafe_removals_are_refused(member_ids, variables, error):
    for overrides in ({}, OVERRIDES):
        run = run_inputs("shrink", holdfast_remove="n2 n3", **variables, **overrides)
        with expecting(error):
            shrink.shrink(run, Servers(raft_info=members(*member_ids)), {})


def test_clean_recognises_its_keys_under_another_spelling_of_the_address(tmp_path):
    record_owners(tmp_path / "secrets/init.json", "https://N1.:8200/")
    (tmp_path / "secrets/init.json").touch()
    plan = clean.clean(run_inputs("clean", holdfast_home=str(tmp_path)), Servers(), {"all_hosts": list(HOSTS)})
    assert (plan["keeps_keys"], plan["key_user_urls"]) == (False, URLS)


@pytest.mark.parametrize(
    ("server", "variables", "error"),
    [
        ({"initialized": False}, {}, ""),
        ({}, {}, "n3:8200: an initialised server still responds"),
        ({"sealed": True}, {}, "still responds"),
        ({"url": "https://other-group:8200"}, {}, "still responds"),
        ({}, OVERRIDES, "still responds"),
        ({}, {"check_mode": True}, ""),
    ],
)
def test_keys_that_a_server_still_needs_are_kept(tmp_path, server, variables, error):
    record_owners(tmp_path / "secrets/init.json", URLS[0], "https://other-group:8200")
    node = {"url": URLS[2], "initialized": True, "sealed": False, **server}

    def run_module(_module, url, **_options):
        return state_of({"nodes": [node] if node["url"] in url else []})

    run = run_inputs("clean", holdfast_home=str(tmp_path), **variables)
    with expecting(error):
        clean.list_controller_files(run, run_module, clean.clean(run, run_module, {"all_hosts": list(HOSTS)}))


@pytest.mark.parametrize(
    ("error", "port_state", "done", "is_saved"),
    [
        ("", "open", [], False),
        ("Connection refused", "closed", [], False),
        ("timed out", "silent", ["stop"], False),
        ("timed out", "silent", [], True),
        ("no TLS connection", "open", [], True),
        ("Connection refused, through the proxy", "refused_by_proxy", [], True),
    ],
)
def test_keys_that_a_silent_server_may_need_are_saved(tmp_path, error, port_state, done, is_saved):
    keys = tmp_path / "secrets/init.json"
    record_owners(keys, URLS[0])
    keys.write_text("keys")
    hosts = {"n1": {"_holdfast_node_seen": {"done": done}}}
    node = {"url": URLS[0], "initialized": False, "error": error, "port_state": port_state}
    servers = Servers(raft_info={"nodes": [node]})
    test_cluster = {"holdfast_home": str(tmp_path), "holdfast_local_dir": str(tmp_path)}
    for overrides in ({}, OVERRIDES):
        run = run_inputs("clean", hosts=hosts, **test_cluster, **overrides)
        result = clean.list_controller_files(run, servers, {"key_user_urls": URLS[:1], "keeps_keys": False})
        assert [copy["src"] for copy in result["saved"]] == [str(keys)] * is_saved
        assert (URLS[0] in result["saved_note"]) == is_saved


@pytest.mark.parametrize(
    ("kept", "ending"),
    [
        ([], ""),
        (["old_keys"], ", except those in {old_keys}"),
        (["snapshots", "old_keys"], ", except those in {snapshots} and {old_keys}"),
    ],
)
def test_the_report_of_clean_names_the_backups_that_remain(tmp_path, kept, ending):
    run = run_inputs("clean", holdfast_home=str(tmp_path), result={"files": ["init.json"]})
    directories = {name: pathlib.Path(getattr(run.paths, name)) for name in kept}
    for directory in directories.values():
        directory.mkdir(parents=True)
        (directory / "backup").touch()
    assert clean.report_clean(run, Servers(), {})["summary"] == [
        "removed the cluster's files from this controller" + ending.format(**directories)
    ]


def deleted_files(**variables):
    earlier = {"key_user_urls": URLS, "keeps_keys": False}
    return clean.list_controller_files(run_inputs("clean", **variables), Servers(raft_info={"nodes": []}), earlier)[
        "files"
    ]


@pytest.mark.parametrize(("file", "stays"), [("log/m1/a", False), ("run/m1/state.json", True), ("lib/m1/raft", True)])
def test_a_state_directory_stays_while_other_servers_use_it(tmp_path, file, stays):
    (tmp_path / file).parent.mkdir(parents=True)
    (tmp_path / file).touch()
    assert (str(tmp_path) not in deleted_files(holdfast_state_dir=str(tmp_path))) == stays


@pytest.mark.parametrize(
    ("name", "owners", "stays"), [("own.json", [], True), ("own.json", URLS, False), ("secrets/init.json", [], False)]
)
def test_a_key_file_from_before_an_adoption_stays(tmp_path, name, owners, stays):
    path = tmp_path / name
    record_owners(path, *owners)
    path.touch()
    adopted = {"n1": {"holdfast_node_storage_path": "/opt/vault"}}
    files = deleted_files(hosts=adopted, holdfast_home=str(tmp_path), holdfast_shares_file=str(path))
    assert (str(path) not in files) == stays


@pytest.mark.parametrize(
    ("variables", "has_work"),
    [
        ({}, False),
        ({"holdfast_config": [{"path": "sys/mounts/secret", "data": {"type": "kv"}}]}, True),
        ({"holdfast_audit": [{"type": "file", "options": {"file_path": "stdout"}}]}, True),
        ({"holdfast_snapshot_schedule": {"to": "/backups"}}, True),
        ({"holdfast_snapshot_schedule": False}, True),
    ],
)
def test_the_play_that_configures_has_hosts_only_if_it_has_work(variables, has_work):
    hosts = {host: {"_holdfast_node_seen": {"server": "Vault 2.0.1"}} for host in ("n1", "n2", "n3")}
    plan = step("build", "plan")(run_inputs("build", hosts=hosts, **variables), Servers(preflight=JUDGED), {})
    assert plan.get("configuring", []) == (["n1", "n2", "n3"] if has_work else [])


def test_a_build_without_a_token_is_not_refused_for_its_configuration():
    inputs = run_inputs("build", holdfast_config=[{"path": "sys/mounts/secret", "data": {"type": "kv"}}])
    plan = step("build", "plan")(inputs, Servers(preflight={**JUDGED, "token": False}), {})
    assert plan["configures"]  # That task fails, once the servers run.


def test_a_build_whose_login_has_failed_does_not_succeed():
    preflight = {**JUDGED, "token": False, "login_error": "the directory is down"}
    plan = step("build", "plan")(run_inputs("build"), Servers(preflight=preflight), {})
    assert plan["voters"] == []
    assert plan["configuring"] == ["n1", "n2", "n3"]
    assert "the directory is down" in plan["login_error"]
