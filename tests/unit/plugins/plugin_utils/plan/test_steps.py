# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the steps that are planned for each host from the servers' responses."""

from __future__ import annotations

import pathlib
import re
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import ModuleResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import build, clean, rekey, restore, show, shrink, snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, plan

URLS = [f"https://n{number}:8200" for number in (1, 2, 3)]
JUDGED: ModuleResult = {
    "initialized": True,
    "automatic": False,
    "seal_type": "",
    "stuck": [],
    "settled": False,
    "certificates_due": False,
    "restarting": [],
    "waiting": [],
    "fresh": [],
    "failing_seal": [],
    "unsealing": [],
    "joining": [],
    "called": {},
    "shares": True,
    "token": True,
    "asked": URLS,
}


@pytest.mark.parametrize(
    ("judged", "given", "unsettled", "joining", "voters"),
    [
        ({}, {}, 3, ["n1", "n2", "n3"], 3),
        ({"settled": True}, {}, 0, ["n1", "n2", "n3"], 3),
        ({"initialized": False, "shares": False, "token": False}, {}, 3, ["n1", "n2", "n3"], 3),
        ({"shares": False}, {}, 0, ["n1", "n2", "n3"], 3),  # No step needs the keys, or preflight would have failed.
        ({"shares": False, "joining": ["n3"]}, {"holdfast_leave_sealed": "yes"}, 3, ["n3"], 2),
        ({"token": False}, {}, 3, [], 0),
        ({"asked": URLS[1:]}, {}, 3, ["n2", "n3"], 3),
        ({"asked": []}, {}, 0, [], 3),
        ({}, {"check_mode": True}, 3, [], 3),  # No server is running yet.
        ({}, {"limit": ["n2"]}, 1, ["n2"], 1),
    ],
)
def test_joining_servers_are_selected(
    judged: ModuleResult, given: dict[str, t.Any], unsettled: int, joining: list[str], voters: int
) -> None:
    found = build.build(plan(**given), Servers(raft_preflight={**JUDGED, **judged}), {})
    assert (len(found["unsettled"]), found["joining"], len(found["voters"])) == (unsettled, joining, voters)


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
    planned = plan(hosts={"n1": {"_holdfast_node_seen": {"server": server}}}, **given)
    assert build.build(planned, Servers(raft_preflight=JUDGED), {})["joins_at_once"] is at_once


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
def test_a_host_that_is_up_to_date_is_not_visited_again(seen: ModuleResult, certificates_due: bool, installs: bool) -> None:
    servers = Servers(raft_preflight={**JUDGED, "certificates_due": certificates_due})
    found = build.build(plan(hosts={"n1": {"_holdfast_node_seen": seen}}), servers, {})
    assert ("n1" in found["installing"]) is installs


@pytest.mark.parametrize("certificates_due", [False, True])
def test_the_summary_reads_the_servers_again_if_a_host_changes(certificates_due: bool) -> None:
    servers = Servers(raft_preflight={**JUDGED, "settled": True, "certificates_due": certificates_due})
    hosts = {host: {"_holdfast_node_seen": {"running": True}} for host in plan().members}
    assert build.build(plan(hosts=hosts), servers, {})["settled"] is not certificates_due


def test_a_cluster_that_does_not_exist_cannot_grow() -> None:
    judged = {**JUDGED, "initialized": False}
    assert build.build(plan(), Servers(raft_preflight=judged), {})["api"]["token_file"].endswith("init.json")
    with pytest.raises(RaftError, match="No server of the inventory is initialised; build the cluster first"):
        build.build(plan("grow"), Servers(raft_preflight=judged), {})


@pytest.mark.parametrize(
    ("rotate", "force", "options"),
    [
        ("", "", {"new_keys": True, "older_than": 1}),
        ("certificates", "yes", {"new_keys": True, "older_than": 0}),
        ("ca_begin", "", {"ca_rotation": "begin"}),
    ],
)
def test_the_rotation_mode_selects_the_certificates_to_reissue(rotate: str, force: str, options: ModuleResult) -> None:
    run_module = Servers(raft_preflight=JUDGED)
    found = build.build(plan("rotate_certificates", holdfast_rotate=rotate, holdfast_force=force), run_module, {})
    assert {name: found["pki"].get(name) for name in ("new_keys", "older_than", "ca_rotation") if name in found["pki"]} == options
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
        ({"unsealing": ["n2"]}, {"holdfast_service": "bao", "hosts": OTHERS}, "start bao there and unseal the server first"),
        ({"unsealing": ["n2"]}, {"holdfast_service": "bao", "hosts": OTHERS, "holdfast_leave_sealed": "yes"}, ""),
        ({"failing_seal": ["n2"]}, {}, "n2: the seal does not work, so a restart would leave the server sealed"),
        ({"failing_seal": ["n2"]}, {"holdfast_force": "yes"}, ""),
        ({}, {"holdfast_service": "bao", "hosts": {"n1": UNIT, "n2": {}}}, "n2: the service bao cannot be inspected"),
    ],
)
def test_restart_prerequisites_are_checked(judged: ModuleResult, given: dict[str, t.Any], text: str) -> None:
    def restart() -> ModuleResult:
        return build.rolling_restart(plan("rolling_restart", **given), Servers(raft_preflight={**JUDGED, **judged}), {})

    if not text:
        assert restart()["restart_tasks"] == ("restart_service" if "holdfast_service" in given else "restart")
        return
    with pytest.raises(RaftError, match=text):
        restart()


def test_the_restart_lock_covers_the_start_of_a_reboot() -> None:
    found = build.rolling_restart(plan("rolling_restart", holdfast_reboot="yes"), Servers(raft_preflight=JUDGED), {})
    assert (found["restart_tasks"], found["turn"]["seconds"]) == ("restart", 60)


def members(*names: str) -> ModuleResult:
    """Return a raft_info result for a cluster with these members."""
    rows = [
        {"node_id": name, "address": f"{name}:8201", "api_address": f"https://{name}:8200", "voter": True, "healthy": True}
        for name in names
    ]
    return {"members": rows, "nodes": [], "membership_error": "" if names else "nobody leads", "leader": URLS[0], "sealed": []}


@pytest.mark.parametrize(
    ("there", "given", "leaving", "wiped"),
    [
        (("n1", "n2", "n3"), {"holdfast_remove": "n3"}, ["n3"], ["n3"]),
        (("n1", "n2", "n3"), {"holdfast_remove": "n3", "holdfast_wipe": "no"}, ["n3"], []),
        (("n1", "n2", "n3", "n4"), {}, ["n4"], []),
        (("n1", "n2", "n3", "n4"), {"holdfast_remove": "n3"}, ["n3"], ["n3"]),
        (("n1", "n2", "n3"), {"holdfast_remove": "n2, n3", "holdfast_confirm": "holdfast"}, ["n2", "n3"], ["n2", "n3"]),
    ],
)
def test_shrink_selects_the_servers_to_remove_and_wipe(
    there: tuple[str, ...], given: dict[str, t.Any], leaving: list[str], wiped: list[str]
) -> None:
    found = shrink.shrink(plan("shrink", **given), Servers(raft_info=members(*there)), {})
    assert (found["leaving"], found["wiped"], found["asked"]) == (leaving, wiped, URLS)
    assert all("/var/lib/holdfast/default" in found["left_behind"][host] for host in wiped)


@pytest.mark.parametrize(
    ("there", "text"),
    [((), "The membership cannot be read: nobody leads"), (("n1", "n2", "n3"), "only n1 would be left, so that one lost disk")],
)
def test_unsafe_removals_are_refused(there: tuple[str, ...], text: str) -> None:
    with pytest.raises(RaftError, match=text):
        shrink.shrink(plan("shrink", holdfast_remove="n2 n3"), Servers(raft_info=members(*there)), {})


@pytest.mark.parametrize(
    ("noted", "known", "keeps"),
    [("https://n1:8200", False, False), ("https://m1:8200", False, True), ("", False, True), ("", True, False)],
    ids=["noted", "of another cluster", "unknown", "tried"],
)
def test_clean_keeps_keys_that_belong_to_another_cluster(tmp_path: pathlib.Path, noted: str, known: bool, keeps: bool) -> None:
    shares = tmp_path / "init.json"
    shares.touch()
    if noted:
        (tmp_path / "init.json.lock").write_text(noted)
    (tmp_path / "ca.pem").touch()
    given = {"holdfast_shares_file": str(shares), "holdfast_ca_cert": str(tmp_path / "ca.pem"), "holdfast_home": str(tmp_path)}
    run_module = Servers(raft_info=[members("n1") if known else {}, {"nodes": []}] if noted != "https://n1:8200" else {"nodes": []})
    found = clean.clean(plan("clean", **given), run_module, {"everybody": ["n1", "n2", "n3"]})
    assert found["keeps"] == keeps
    left = clean.controller_files(plan("clean", **given), run_module, found)
    assert (str(shares) in left.get("files", ())) == (not keeps)
    assert ("They were left there" in left.get("kept", "")) == keeps


def test_keys_that_a_server_still_needs_are_kept() -> None:
    needing = Servers(raft_info={"nodes": [{"url": URLS[2], "initialized": True}, {"url": URLS[0], "initialized": False}]})
    with pytest.raises(RaftError, match="https://n3:8200: an initialised server still responds there"):
        clean.controller_files(plan("clean"), needing, {"needing": URLS, "keeps": False, "owners": []})


def test_only_the_playbooks_own_snapshots_are_pruned(tmp_path: pathlib.Path) -> None:
    names = ["a-12345678-20260101T000000Z.snap", "a-12345678-20260102T000000Z.snap", "a-12345678-20260103T000000Z.snap"]
    for name in (*names, "a-87654321-20250101T000000Z.snap", "a-12345678-20250101T000000Z.dump", "mine.snap"):
        (tmp_path / name).touch()
    named = plan("snapshot", holdfast_cluster_name="a", holdfast_snapshot_dir=str(tmp_path), holdfast_snapshot_keep="1")
    found = snapshot.snapshot(named, Servers(raft_info={"nodes": [{"cluster_id": "12345678-90ab"}]}), {})
    assert found["snapshot_file"].startswith(f"{tmp_path}/a-12345678-2")
    assert snapshot.outcome(named, Servers(), found)["surplus"] == [str(tmp_path / name) for name in names[:2]]
    silent = snapshot.snapshot(named, Servers(raft_info={"failed": True}), {})
    assert silent["older"]["keep"] == 0, "whose they are is not known"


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
def test_a_restore_selects_the_token_to_continue_with(given: dict[str, t.Any], answers: list[ModuleResult], kept: bool, own: bool) -> None:
    found = restore.restore(plan("restore", **given), Servers(raft_info=list(answers)), {})
    assert (found["kept_token"], found["own_token"]) == (kept, own)
    assert found["api"]["token_file"].endswith("init.json") == (kept or not given)
    after = restore.restore(plan("restore"), Servers(raft_info=members()), found)
    assert after["lost_token"] == found["has_token"]


def test_the_seal_key_is_generated_once(tmp_path: pathlib.Path) -> None:
    wish = {"holdfast_secrets_dir": str(tmp_path), "holdfast_seal": {"static": {}}}
    new, there = Servers(raft_preflight=JUDGED), Servers(raft_preflight={**JUDGED, "automatic": True})
    assert build.build(plan(**wish), new, {})["seal_key_due"], "also where the servers had shares until now"
    with pytest.raises(RaftError, match=r"seal\.key is not on this controller, .* Copy it from the controller that built the cluster"):
        build.build(plan(**wish), there, {})
    assert build.build(plan(**wish), Servers(raft_preflight={**JUDGED, "automatic": True, "seal_type": "transit"}), {})["seal_key_due"]
    (tmp_path / "seal.key").write_text("00")
    assert not build.build(plan(**wish), new, {})["seal_key_due"]
    assert not build.build(plan(**wish), there, {})["seal_key_due"]
    for other in ({}, {"static": {"current_key": "k"}}, {"awskms": {}}):
        assert plan(holdfast_seal=other).seal_key == ""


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
    wish = plan(**{"holdfast_audit": [{"type": "file"}], "hosts": seen, **given})
    assert build.build(wish, Servers(raft_preflight={**JUDGED, "initialized": initialized}), {})["audited"] is audited


@pytest.mark.parametrize(
    ("result", "resumed", "name"),
    [
        ({"backup_file": "/s/before-restore-1.snap"}, False, r"before-restore-1\.snap"),
        ({"backup_file": "/s/before-restore-1.snap"}, True, r"before-restore-\d{8}T\d{6}Z"),
        ({"backup_file": None}, False, r"before-restore-\d{8}T\d{6}Z"),
    ],
)
def test_replaced_keys_are_named_after_the_backup_that_they_open(result: dict[str, t.Any], resumed: bool, name: str) -> None:
    found = restore.outcome(plan("restore", result=result), Servers(), {"resumed": resumed})
    assert re.fullmatch(rf".*/old-keys/{name}\.keys\.json", found["old_keys_file"])


def test_check_mode_saves_no_backup_in_a_directory_that_it_did_not_create(tmp_path: pathlib.Path) -> None:
    directory = tmp_path / "snapshots"

    def planned(check_mode: bool) -> tuple[list[str], bool]:
        run = plan("restore", holdfast_snapshot_dir=str(directory), check_mode=check_mode)
        found = restore.restore(run, Servers(raft_info=members("n1")), {})
        return found["directories"], found["backup"]

    assert planned(check_mode=False) == ([str(directory)], True)
    assert planned(check_mode=True) == ([str(directory)], False)
    directory.mkdir()
    assert planned(check_mode=True) == ([str(directory)], True)


@pytest.mark.parametrize(("value", "disabled"), [(True, True), ("True", True), (1, True), ("t", True), (False, False), (None, False)])
def test_the_plan_reads_a_disabled_seal_as_the_servers_do(value: t.Any, disabled: bool) -> None:
    assert plan(holdfast_seal={"transit": {"disabled": value}}).described()["leaves_a_seal"] is disabled


@pytest.mark.parametrize(
    ("result", "said"),
    [({"index": 7, "size": 90}, "/s/a: index 7, 90 bytes of state"), ({"entries": 4}, "/s/a: 4 entries"), ({"changed": True}, "")],
    ids=["snapshot", "dump", "check mode"],
)
def test_a_saved_file_is_described(result: dict[str, t.Any], said: str) -> None:
    earlier = {"snapshot_file": "/s/a", "older": {"stem": "/s/prod", "ending": "snap", "keep": 0}}
    assert snapshot.outcome(plan("snapshot", result=result), Servers(), earlier) == {"said": said, "surplus": []}


@pytest.mark.parametrize(
    ("files", "advice"), [(["/a", "/b"], "their encrypted share: /a, /b."), ([], "one of the unseal keys in /home/ada/prod/secrets/")]
)
def test_key_holders_are_told_where_their_keys_are(files: list[str], advice: str) -> None:
    earlier = {"first": URLS[0], "new_cluster": {"secret_threshold": 3}}
    said = build.key_holder_steps(plan(result={"share_files": files}), Servers(), earlier)["said"]
    assert f"{URLS[0]} is sealed: 0 of 3 shares. Give each key holder {advice}" in said


def test_a_rekey_says_where_the_keys_are_even_if_it_cannot_prove_them() -> None:
    def unreachable(*_module: str, **_options: t.Any) -> ModuleResult:
        raise RaftError("no CA")

    found = rekey.outcome(plan("rekey", result={"former_shares_file": "/old.json"}), unreachable, {"rotating": []})
    assert "The old ones are in /old.json" in found["said"][0]
    assert found["key_fault"] == "no CA"


@pytest.mark.parametrize(
    ("given", "description", "timeout"),
    [({"awx_job_id": 7}, "job 7 of AWX", 120), ({"_hf_user": "ada", "holdfast_wait_timeout": 5}, "a playbook of ada on ", 40)],
)
def test_the_restart_lock_names_the_run_and_outlasts_another_run(given: dict[str, t.Any], description: str, timeout: int) -> None:
    turn = build.build(plan(**given), Servers(raft_preflight=JUDGED), {})["turn"]
    assert turn["description"].startswith(description)
    assert turn["timeout"] == timeout


@pytest.mark.parametrize(("given", "shares_file"), [({}, "/home/ada/prod/secrets/init.json"), ({"holdfast_leave_sealed": True}, "")])
def test_joining_servers_get_no_keys_if_the_key_holders_unseal(given: dict[str, t.Any], shares_file: str) -> None:
    assert build.build(plan(**given), Servers(raft_preflight=JUDGED), {})["join_keys"]["shares_file"] == shares_file


@pytest.mark.parametrize(
    ("content", "given", "tried"),
    [
        ("{}", {}, True),
        ("{}", {"holdfast_token": "s.x"}, True),
        ("{}", {"holdfast_shares_command": "pass"}, False),
        ("-----BEGIN PGP MESSAGE-----\n", {}, False),
    ],
)
def test_status_tries_only_keys_that_need_no_prompt(tmp_path: pathlib.Path, content: str, given: dict[str, str], tried: bool) -> None:
    path = tmp_path / "init.json"
    path.write_text(content)
    assert show._keys_without_prompt(plan("status", holdfast_shares_file=str(path), **given)).shares == (str(path) if tried else "")
