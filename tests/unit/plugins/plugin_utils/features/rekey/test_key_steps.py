# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the steps that decide which keys are saved, replaced, proven and deleted.

They belong to clean, decommission, rekey and restore.
"""

from __future__ import annotations

import os
import pathlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import show
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES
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

STATIC = {"holdfast_seal": {"static": {}}}
KEYS = ("secrets/init.json", "secrets/seal.key", "secrets/previous.seal.key")
PROVEN, WRONG, UNPROVEN = ({"status": status, "reason": ""} for status in ("proven", "wrong", "unproven"))
PROOFS = {"seal_type": "static", "seal_key": PROVEN, "shares": PROVEN, "previous_seal_key_needed": False}


class Home:
    """A cluster's directory on the controller."""

    def __init__(self, path):
        self.path = path

    def add(self, *names, text=None):
        for name in names:
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_text(name if text is None else text)
        return str(self.path / names[0]) if names else ""

    def relative(self, paths):
        return [os.path.relpath(path, self.path) for path in paths]

    def saved(self, result):
        assert all(os.path.dirname(copy["dest"]) == f"{self.path}/old-keys" for copy in result["saved"])
        assert len({copy["dest"] for copy in result["saved"]}) == len(result["saved"])
        return self.relative(copy["src"] for copy in result["saved"])

    def plan(self, playbook, **variables):
        return run_inputs(
            playbook, holdfast_home=str(self.path), holdfast_old_keys_dir=f"{self.path}/old-keys", **variables
        )

    def run(self, playbook, name, servers=None, earlier=None, **variables):
        return step(playbook, name)(self.plan(playbook, **variables), servers or Servers(), earlier or {})

    def clean(self, **variables):
        return self.run(
            "clean",
            "list_controller_files",
            Servers(raft_info={"nodes": []}),
            {"key_user_urls": URLS, "keeps_keys": False},
            **variables,
        )


@pytest.fixture
def home(tmp_path):
    return Home(tmp_path)


def test_clean_removes_the_retired_hosts_of_its_own_cluster(home):
    hosts = {**HOSTS, "r1": {}, "r2": {"holdfast_cluster_name": "other"}, "x1": {}}
    found = home.run(
        "clean", "read", hosts=hosts, groups={"holdfast_retired": ["r1", "r2"], "web": ["x1"]}, holdfast_remove="x1"
    )
    assert found["all_hosts"] == ["n1", "n2", "n3", "r1"]


@pytest.mark.parametrize(
    ("owners", "needing"), [(f"{URLS[0]} https://n4:8200", [*URLS, "https://n4:8200"]), ("https://m1:8200", URLS)]
)
def test_clean_asks_every_server_that_the_keys_were_made_for(home, owners, needing):
    keys = home.add("secrets/init.json")
    home.add("secrets/init.json.lock", text=owners)
    found = home.run("clean", "plan", earlier={"all_hosts": []})  # Without the CA, no server gets the token.
    assert (found["key_user_urls"], found["keeps_keys"], found["shares_file"]) == (needing, needing == URLS, keys)
    servers = Servers(raft_info={"nodes": []})
    home.run("clean", "list_controller_files", servers, found)
    assert [(options["url"], options["token"], options["token_file"]) for _module, options in servers.asked] == [
        (needing, "", "")
    ]


def test_clean_without_a_key_file_has_nothing_to_keep(home):
    home.add("pki/ca.pem")
    found = home.run("clean", "plan", earlier={"all_hosts": []})
    assert (found["keeps_keys"], found["shares_file"]) == (False, "")


@pytest.mark.parametrize(("storage_path", "deleted"), [("", ["theirs.json"]), ("/opt/vault/data", [])])
def test_clean_keeps_the_key_file_from_before_an_adoption(home, storage_path, deleted):
    hosts = {"n1": {"holdfast_node_storage_path": storage_path}}
    assert home.relative(home.clean(hosts=hosts, holdfast_shares_file=home.add("theirs.json"))["files"]) == deleted


def test_clean_deletes_only_the_clusters_own_files(home):
    own = [*KEYS, "secrets/init.json.pending", "secrets/init.json.lock", "env", "out-of-service"]
    home.add(*own, "shares/ada", "migration/record.json", "secrets/notes", "old-keys/a.keys.json", "snapshots/notes")
    home.add("release-cache/a.tar")
    assert sorted(home.relative(home.clean()["files"])) == sorted([*own, "shares", "migration", "release-cache"])
    assert home.run(
        "clean", "list_controller_files", earlier={"key_user_urls": URLS, "keeps_keys": False}, check_mode=True
    )["files"]


@pytest.mark.parametrize(
    ("left", "deleted"), [("log/n1/log", ["state"]), ("run/m1/state.json", []), ("lib/m1/raft", [])]
)
def test_clean_keeps_a_state_directory_that_other_servers_use(home, left, deleted):
    home.add(f"state/{left}")
    assert home.relative(home.clean(holdfast_state_dir=f"{home.path}/state")["files"]) == deleted


@pytest.mark.parametrize(
    ("files", "variables", "saves"),
    [
        ([], {}, False),
        (["snapshots/a.snap"], {}, True),
        (["snapshots/prod/eu/a.dump"], {}, True),
        ([], {"holdfast_snapshot_schedule": {"to": "/backups"}}, True),
        ([], {"holdfast_snapshot_schedule": False}, True),
        ([], {"hosts": {"n1": {}, "n2": {"_hf_unscheduled": {"changed": True}}}}, True),
    ],
)
def test_clean_saves_the_keys_of_a_test_cluster_if_snapshots_remain(home, files, variables, saves):
    home.add(*KEYS, *files)
    result = home.clean(holdfast_local_dir=str(home.path), **variables)
    assert home.saved(result) == (list(KEYS) if saves else [])


@pytest.mark.parametrize("local_dir", ["", "servers"])
@pytest.mark.parametrize("keys", [KEYS, ("secrets/init.json.pending",)])
def test_clean_saves_the_keys_of_snapshots_that_it_cannot_see(home, keys, local_dir):
    home.add(*keys)
    result = home.clean(holdfast_local_dir=local_dir and f"{home.path}/{local_dir}")
    assert home.saved(result) == list(keys)
    assert f"Keep all files in {home.path}/old-keys " in result["saved_note"]


def test_clean_names_an_earlier_copy_of_the_keys_that_the_snapshots_need(home):
    home.add("snapshots/a.snap")
    home.add("secrets/init.json", text="the keys")
    earlier_copy = home.add("old-keys/before-restore.snap.keys.json", text="the keys")
    result = home.clean()
    assert result["saved"] == []
    assert result["saved_note"].endswith(f"The newest keys are in {earlier_copy}")


@pytest.mark.parametrize("current_keys", [KEYS, ()])
def test_clean_names_the_keys_of_earlier_snapshots_too(home, current_keys):
    home.add("snapshots/a.snap", "snapshots/a.snap.keys.json", *current_keys)
    old_keys = pathlib.Path(home.add("old-keys/before-rekey.keys.json", text="old keys")).parent
    assert f"Keep all files in {old_keys} and {old_keys.parent}/snapshots/*.keys.json " in home.clean()["saved_note"]


def test_clean_deletes_the_certificates_of_removed_servers_only(home):
    hosts = {
        "n1": {"_holdfast_node_seen": {"kept": ""}},
        "n2": {"_holdfast_node_seen": {"kept": "of another cluster"}},
        "n3": {},
    }
    assert [server["host"] for server in home.clean(hosts=hosts)["certified"]] == ["n1"]
    assert home.clean(hosts=hosts, holdfast_pki=False)["certified"] == []


def test_decommission_saves_every_key_of_the_last_snapshot(home):
    def keys(**variables):
        return home.run(
            "decommission", "list_snapshot_keys", earlier={"snapshot_file": "/snapshots/last.snap"}, **variables
        )

    assert keys()["saved"] == []
    with pytest.raises(RaftError, match="last snapshot could not be restored"):
        keys(**STATIC)
    home.add(*KEYS)
    assert home.saved(keys()) == ["secrets/init.json"]
    assert [copy["dest"] in note for copy, note in zip(*keys(**STATIC).values())] == [True, True]
    assert home.saved(keys(**STATIC)) == ["secrets/seal.key", "secrets/init.json"]
    assert [os.path.basename(copy["dest"]) for copy in keys(**STATIC)["saved"]] == [
        "last.snap.seal.key",
        "last.snap.keys.json",
    ]


def rotation(home, proofs, there=("n1", "n2", "n3")):
    home.add(*KEYS)
    servers = Servers(preflight=JUDGED, raft_keys_info={**PROOFS, **proofs}, raft_info=members(*there))
    return home.run("rekey", "plan", servers, holdfast_rotate_seal_key=True, **STATIC, **OVERRIDES)


@pytest.mark.parametrize(("resumed", "saved"), [(False, [KEYS[2], KEYS[1]]), (True, [KEYS[2]])])
def test_a_rotation_saves_the_seal_keys_that_it_retires(home, resumed, saved):
    found = rotation(home, {"previous_seal_key_needed": resumed})
    assert (home.saved(found), found["resumed"], found["rotating"], found["restart_tasks"]) == (
        saved,
        resumed,
        list(HOSTS),
        "restart",
    )


@pytest.mark.parametrize(
    ("proofs", "there", "message"),
    [
        ({"seal_type": "shamir"}, HOSTS, "has no seal key to rotate"),
        ({"seal_key": WRONG}, HOSTS, "needs the seal key"),
        ({"seal_key": UNPROVEN}, HOSTS, "needs the seal key"),
        ({"shares": UNPROVEN}, HOSTS, "needs the recovery keys"),
        ({"shares": WRONG}, HOSTS, "needs the recovery keys"),
        ({}, [], "The members cannot be read"),
        ({}, [*HOSTS, "n4"], "The members n4 are not in the inventory"),
    ],
)
def test_a_rotation_that_could_lock_servers_out_is_refused(home, proofs, there, message):
    with pytest.raises(RaftError, match=message):
        rotation(home, proofs, there)


def test_a_plain_rekey_keeps_the_number_of_keys_and_connects_to_no_host(home):
    assert home.run("rekey", "read") == {"managed_hosts": [], "unmanaged_hosts": []}
    assert home.run("rekey", "read", holdfast_rotate_seal_key=True) == {}
    found = home.run("rekey", "plan", holdfast_secret_shares=7)
    assert (found["rotating"], found["new_cluster"]["secret_shares"], found["new_cluster"]["secret_threshold"]) == (
        [],
        7,
        0,
    )
    assert (
        os.path.dirname(home.run("rekey", "plan", holdfast_pgp_keys=["/ada.asc"])["new_cluster"]["share_dir"])
        == f"{home.path}/shares"
    )


def running(is_leader=True):
    return {
        "initialized": True,
        "nodes": [
            {"initialized": True, "seal_type": "shamir", "migrates": False, "is_leader": is_leader, "cluster_id": "a"}
        ],
    }


@pytest.mark.parametrize("playbook", ["build", "grow", "rekey", "restore", "migrate"])
def test_a_playbook_that_can_change_the_keys_proves_them(home, playbook):
    def report(shares, info, **variables):
        return show.report_keys(
            home.plan(playbook, **variables), Servers(raft_keys_info={**PROOFS, "shares": shares}), state_of(info)
        )

    home.add("secrets/init.json")
    assert "not proven" in report(WRONG, running())[0][0], "without the CA, no server gets the keys"
    home.add("pki/ca.pem")
    assert "so it could not be recovered" in report(WRONG, running())[1]
    assert report(PROVEN, running())[1] == report(WRONG, running(), check_mode=True)[1] == ""
    assert "not proven" in report(PROVEN, running(is_leader=False))[0][0]
    led_by_retired_host = {**running(is_leader=False), "observed": {"leader": "https://old:8200"}}
    assert report(PROVEN, led_by_retired_host) == report(PROVEN, running())


def test_a_rekey_fails_with_wrong_keys_and_names_everything_to_keep(home):
    home.add(*KEYS, "pki/ca.pem")
    servers = Servers(raft_info=running(), raft_keys_info={**PROOFS, "shares": WRONG})
    result = {"former_shares_file": "/old.json", "share_files": ["/ada"]}
    found = home.run("rekey", "prove_keys", servers, {"rotating": ["n1"]}, result=result, **STATIC)
    assert "does not accept" in found["key_fault"]
    assert ("back it up now" in found["summary"][1], "/ada" in found["summary"][2]) == (True, True)


SEALED = {**members(), "leader": "", "sealed": URLS}


@pytest.mark.parametrize(
    ("other", "variables", "info", "true"),
    [
        (None, {}, members("n1"), {"backup"}),
        (None, {"holdfast_force": True, "holdfast_backup": False}, members("n1"), {"allows_other_keys"}),
        (None, {}, SEALED, {"backup"}),
        ("other keys", {}, members("n1"), {"backup", "allows_other_keys", "replaces_keys"}),
        ("secrets/init.json", {}, members("n1"), {"backup", "allows_other_keys"}),
        ("other keys", {"holdfast_shares_command": "pass"}, members("n1"), {"backup", "allows_other_keys"}),
        (
            "other keys",
            {},
            {**members(), "sealed": URLS[1:]},
            {"backup", "allows_other_keys", "replaces_keys", "resumed"},
        ),
        ("other keys", {}, SEALED, {"backup", "allows_other_keys", "replaces_keys", "resumed", "unsealing"}),
    ],
)
def test_what_a_restore_forces_saves_and_resumes(home, other, variables, info, true):
    home.add("secrets/init.json")
    keys = home.add("given.json", text=other) if other else ""
    servers = Servers(raft_info=info, raft_keys_info=PROOFS)
    found = home.run("restore", "plan", servers, holdfast_restore_shares_file=keys, **variables)
    assert {
        name for name in ("backup", "allows_other_keys", "replaces_keys", "resumed", "unsealing") if found[name]
    } == true
    assert found["restore_token"]["token_file"] == (keys if "resumed" in true else found["api"]["token_file"])


@pytest.mark.parametrize(
    ("other", "variables", "forced", "allows_newer_token"),
    [
        (None, {"holdfast_override": "newer_token"}, False, True),
        (None, {"holdfast_override": "missing_keys"}, True, False),
        (None, {"holdfast_force": True}, True, True),
        ("other keys", {}, True, True),
    ],
)
def test_the_two_overrides_of_a_restore_are_separate(home, other, variables, forced, allows_newer_token):
    home.add("secrets/init.json")
    keys = home.add("given.json", text=other) if other else ""
    servers = Servers(raft_info=members("n1"), raft_keys_info=PROOFS)
    found = home.run("restore", "plan", servers, holdfast_restore_shares_file=keys, **variables)
    assert (found["allows_other_keys"], found["allows_newer_token"]) == (forced, allows_newer_token)
    assert found["dump_api"]["shares_file"] == (keys or found["api"]["shares_file"])
    assert (f"{home.path}/old-keys" in found["directories"]) == bool(other)


@pytest.mark.parametrize(
    ("proofs", "resumed"),
    [({"shares": WRONG}, True), ({"shares": PROVEN}, False), ({"shares": UNPROVEN}, False), ({"failed": True}, False)],
)
def test_an_interrupted_restore_is_noticed_although_the_token_still_works(home, proofs, resumed):
    stored_keys = home.add("secrets/init.json")
    servers = Servers(raft_info=members("n1"), raft_keys_info=proofs)
    planned = home.run("restore", "plan", servers, holdfast_restore_shares_file=home.add("before-rekey.json"))
    outcome = home.run("restore", "report_restore", earlier=planned, result={"backup_file": "/s/second.snap"})
    assert outcome["old_keys_file"].endswith("second.snap.keys.json") != resumed
    assert ("interrupted restore" in str(planned.get("warnings"))) == resumed
    assert dict(servers.asked)["raft_keys_info"]["shares_file"] == stored_keys


@pytest.mark.parametrize(
    ("answers", "lost", "replaced"),
    [
        ([members("n1")], False, False),
        ([SEALED], False, False),
        ([{**members(), "token_known": False}, members("n1")], False, True),
        ([{**members(), "token_known": False}, members()], True, False),
    ],
)
def test_a_restore_notices_that_the_token_is_gone(home, answers, lost, replaced):
    servers = Servers(raft_info=members("n1"), _can_be_replaced=False)
    before = home.run("restore", "plan", servers, holdfast_token="s.new")
    after = home.run(
        "restore", "plan", Servers(raft_info=answers, _can_be_replaced=False), before, holdfast_token="s.new"
    )
    assert (after["lost_token"], after["replaced_token"]) == (lost, replaced)


@pytest.mark.parametrize(
    ("wanted", "proofs", "rebuilt"),
    [
        ("latest", {"shares": WRONG}, True),
        ("latest", {"shares": PROVEN}, False),
        ("latest", {"shares": UNPROVEN}, False),
        ("latest", {"failed": True}, False),
        ("0123abcd", {"shares": WRONG}, False),
    ],
)
def test_a_cluster_counts_as_rebuilt_only_if_it_rejects_the_snapshots_keys(home, wanted, proofs, rebuilt):
    states = ((True, True, "running"), (False, False, ""), (True, False, "stale"))
    nodes = [
        dict(zip(("url", "reachable", "is_leader", "cluster_id"), (url, *state))) for url, state in zip(URLS, states)
    ]
    servers = Servers(raft_info={**members("n1"), "nodes": nodes}, raft_keys_info=proofs)
    given = {"holdfast_restore_from": wanted, "holdfast_restore_shares_file": "/old.json"}
    found = home.run("restore", "plan", servers, **given)
    assert found["source"] == {
        "snapshot": wanted,
        "hosts": ["n3", "n1", "n2"],
        "cluster_id": "running",
        "lineage": "",
        "rebuilt": rebuilt,
    }
    assert home.run("restore", "plan", Servers(raft_info=members("n1")), found, **given)["source"] == found["source"]


@pytest.mark.parametrize(
    ("result", "variables", "true"),
    [
        ({"unsealed": []}, {}, set()),
        ({"retired_keys": True}, {}, {"retired_keys"}),
        ({"unsealed": URLS}, {"holdfast_storage": "postgresql"}, set()),
        ({"unsealed": []}, {"holdfast_storage": "postgresql"}, {"unused_database"}),
        ({"unsealed": [], "retired_keys": True}, {"holdfast_storage": "postgresql", "check_mode": True}, set()),
    ],
)
def test_a_restore_says_what_is_left_to_do(home, result, variables, true):
    found = home.run("restore", "report_restore", earlier={"resumed": False}, result=result, **variables)
    assert {name for name in ("retired_keys", "unused_database") if found[name]} == true


@pytest.mark.parametrize("remedy", ["restart", "rejoin"])
@pytest.mark.parametrize("inspection", [{}, {"pid": 1}, {"has_data": True}])
def test_a_restore_repairs_no_follower_whose_server_was_not_found(remedy, inspection):
    result = {"msg": "n1 is behind", remedy: ["https://n1:8200"]}
    with pytest.raises(RaftError, match="if it can log in to those hosts"):
        step("restore", "plan_repair")(
            run_inputs("restore", hosts={"n1": {"_hf_host": inspection}}, result=result), Servers(), {}
        )
