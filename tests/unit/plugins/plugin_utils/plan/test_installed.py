# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the checks that keep keys and snapshots out of an installed collection."""

from __future__ import annotations

import json
import subprocess

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._base import installed as installed_paths
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_store import FileKeyStore
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import store
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import installed
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory import paths
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    JUDGED,
    Servers,
    run_inputs,
    run_step,
)

OWN = "ansible_collections/holdfast/raft"
REFUSAL = "inside (an|the) installed collection"
STATIC = {"holdfast_seal": {"static": {}}}


def write(path, text="content"):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


@pytest.fixture
def playbooks(tmp_path, monkeypatch):
    """Provide the directory of the playbooks, in an installed collection that the plugins take for their own."""
    directory = tmp_path / "it's here" / OWN / "playbooks"
    write(directory / "build.yml")
    write(directory.parent / "MANIFEST.json")
    write(directory.parent / "FILES.json", json.dumps({"files": [{"name": "playbooks/build.yml"}]}))
    monkeypatch.setattr(paths, "PLAYBOOKS", directory)
    for module in (paths, installed):
        monkeypatch.setattr(module, "PLAYBOOK_DIRS", (directory / "steps", directory))
    return directory


def plan_build(initialized, unseen_settings="", **variables):
    servers = Servers(
        raft_info={"nodes": [{"initialized": initialized}]}, preflight={**JUDGED, "initialized": initialized}
    )
    return run_step(
        run_inputs("build", **variables),
        "plan",
        {"playbook": "build"},
        servers,
        unseen_settings=lambda _inputs: unseen_settings,
    )


@pytest.mark.parametrize(
    ("directory", "files", "is_installed"),
    [
        (OWN, ["MANIFEST.json", "FILES.json"], True),
        (OWN, ["galaxy.yml"], True),
        (OWN, ["galaxy.yml", ".git"], False),
        (OWN, ["galaxy.yml", "tests"], False),
        ("clone", ["galaxy.yml"], False),
        ("ansible_collections/team/infra", ["galaxy.yml"], False),
        ("ansible_collections/team/infra", ["MANIFEST.json", "FILES.json", "tests"], True),
    ],
)
def test_an_installation_is_told_from_a_source_tree(tmp_path, directory, files, is_installed):
    for name in files:
        write(tmp_path / directory / name)
    (tmp_path / "link").symlink_to(directory)
    for start in (directory, "link"):
        assert bool(installed_paths.collection_of(f"{tmp_path}/{start}/.state/init.json")) is is_installed
    assert not installed_paths.collection_of(f"{tmp_path}/{directory}-keys/init.json")


@pytest.mark.parametrize("name", ["holdfast_home", "holdfast_secrets_dir", "holdfast_shares_file", "holdfast_pki_dir"])
def test_only_a_new_cluster_is_refused(playbooks, name):
    variables = {name: f"{playbooks}/steps/keys", "inventory_dir": "/repository"}
    with pytest.raises(RaftError, match=REFUSAL) as error:
        plan_build(False, **variables)
    assert f'{name}: "{{{{ inventory_dir }}}}/keys"' in str(error.value)
    assert plan_build(True, **variables)["initialized"]


def test_a_path_that_the_run_does_not_write_is_a_warning(playbooks):
    variables = {"holdfast_snapshot_dir": f"{playbooks}/snapshots"}
    assert not plan_build(False, **variables)["initialized"]
    assert "holdfast_snapshot_dir" in installed.warning(run_inputs("build", **variables))
    assert installed.warning(run_inputs("build")) == ""


def test_an_existing_cluster_gets_no_seal_key_there(playbooks):
    with pytest.raises(RaftError, match=f"seal.key {REFUSAL}"):
        plan_build(True, holdfast_secrets_dir=f"{playbooks}/secrets", **STATIC)


def test_unseen_settings_stop_only_a_new_cluster():
    with pytest.raises(RaftError, match="holdfast_audit is unseen"):
        plan_build(False, "holdfast_audit is unseen")
    assert plan_build(True, "holdfast_audit is unseen")["initialized"]
    stopped = {"n1": {"_holdfast_node_seen": {"has_data": True}}}
    assert plan_build(False, "holdfast_audit is unseen", hosts=stopped)["playbook"] == "build"


@pytest.mark.parametrize(
    ("playbook", "name", "variables", "is_refused"),
    [
        ("snapshot", "holdfast_snapshot_dir", {}, True),
        ("snapshot", "holdfast_snapshot_file", {}, True),
        ("snapshot", "holdfast_snapshot_dir", {"holdfast_snapshot_file": "/backup/one.snap"}, False),
        ("snapshot", "holdfast_shares_file", {}, False),
        ("upgrade", "holdfast_snapshot_dir", {}, True),
        ("recover_quorum", "holdfast_snapshot_dir", {}, True),
        ("rekey", "holdfast_shares_file", {}, True),
        ("rekey", "holdfast_old_keys_dir", {}, True),
        ("rekey", "holdfast_secrets_dir", {"holdfast_shares_file": "/keys", **STATIC}, False),
        (
            "rekey",
            "holdfast_secrets_dir",
            {"holdfast_shares_file": "/keys", "holdfast_rotate_seal_key": True, **STATIC},
            True,
        ),
        ("restore", "holdfast_snapshot_file", {}, False),
        ("restore", "holdfast_snapshot_dir", {}, True),
        ("restore", "holdfast_snapshot_dir", {"holdfast_backup": False}, False),
        ("restore", "holdfast_shares_file", {}, False),
        ("restore", "holdfast_shares_file", {"holdfast_restore_shares_file": "/keys"}, True),
        ("decommission", "holdfast_old_keys_dir", {}, True),
        ("clean", "holdfast_home", {}, False),
        ("clean", "holdfast_old_keys_dir", {"holdfast_snapshot_dir": "/"}, True),
        ("migrate", "holdfast_shares_file", {}, True),
        ("migrate", "holdfast_shares_file", {"holdfast_back": True}, False),
        ("unseal", "holdfast_home", {}, False),
    ],
)
def test_a_playbook_is_refused_for_what_it_writes(playbooks, playbook, name, variables, is_refused):
    run = run_inputs(playbook, **variables, **{name: f"{playbooks}/mine"})
    written = run.playbook.written_paths(run) if run.playbook.written_paths else []
    assert (name in installed.write_error(run, written)) is is_refused


def test_a_second_import_of_a_playbook_is_checked_too(playbooks):
    run = run_inputs("snapshot", holdfast_snapshot_file=f"{playbooks}/one.snap")
    with pytest.raises(RaftError, match=REFUSAL):
        run_step(run, "plan", {"playbook": "snapshot"}, Servers())


def test_the_modules_refuse_too(playbooks):
    key_store = FileKeyStore(f"{playbooks}/secrets/init.json", allow_ephemeral=True)
    key_store.lock()
    with pytest.raises(RaftError, match=REFUSAL):
        key_store.prepare()
    with pytest.raises(RaftError, match=REFUSAL):
        store.due({"path": f"{playbooks}/pki"})
    assert [path.name for path in playbooks.iterdir()] == ["build.yml"]


def test_a_throw_away_job_may_still_write_there(playbooks, monkeypatch):
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", str(playbooks.parents[3]))
    assert ephemeral.write_error(f"{playbooks}/init.json", allow_ephemeral=True) == ""
    assert installed.write_error(run_inputs(), [f"{playbooks}/init.json"]) == ""


@pytest.mark.parametrize(
    ("name", "value", "stored"),
    [
        ("holdfast_shares_file", "secrets/init.json", "steps/secrets/init.json"),
        ("holdfast_shares_file", "../secrets/init.json", "secrets/init.json"),
        ("holdfast_shares_file", "steps/secrets/init.json", "secrets/init.json"),
        ("holdfast_home", "home", "steps/home/secrets/init.json"),
        ("holdfast_home", ".", "steps/secrets/init.json"),
    ],
)
def test_every_play_finds_the_keys_that_another_has_stored(playbooks, name, value, stored):
    keys = write(playbooks / stored)
    assert run_inputs("unseal", **{name: f"{playbooks}/{value}"}).paths.keys.shares_file == str(keys)


def test_the_printed_command_moves_everything_and_overwrites_nothing(playbooks, tmp_path):
    repository = tmp_path / "my repository"
    write(repository / "secrets/init.json", "older keys")
    write(playbooks / "steps/secrets/init.json", "keys")
    write(playbooks / "passwords/admin.yml", "used")
    write(playbooks / "steps/passwords/admin.yml", "unused")
    write(playbooks.parent / "backups/one.snap", "snapshot")
    run = run_inputs("status", inventory_dir=str(repository), holdfast_snapshot_dir=f"{playbooks}/../backups")

    subprocess.run(["sh", "-c", installed.warning(run).splitlines()[1]], check=True, stdin=subprocess.DEVNULL)

    assert {
        str(path.relative_to(repository)): path.read_text() for path in repository.rglob("*") if path.is_file()
    } == {
        "secrets/init.json": "older keys",
        "secrets/init.json.from-collection": "keys",
        "passwords/admin.yml": "used",
        "passwords/admin.yml.from-collection": "unused",
        "backups/one.snap": "snapshot",
    }
    assert not (playbooks / "steps/secrets").exists()
    assert (repository / "backups").stat().st_mode & 0o777 == 0o700
    assert installed.warning(run_inputs("status")) == ""


def test_keys_are_not_sent_where_ansible_would_read_them_as_an_inventory(playbooks, tmp_path):
    run = run_inputs(
        holdfast_home=f"{playbooks}/home", inventory_dir=str(tmp_path), ansible_inventory_sources=[str(tmp_path)]
    )
    assert '"{{ inventory_dir }}/.holdfast/home"' in installed.warning(run)
