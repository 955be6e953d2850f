# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the inventory and the snapshot that the local cluster's make targets choose, and of their refusals."""

from __future__ import annotations

import pathlib
import shlex
import subprocess
import time

import pytest
import yaml

from plugins.module_utils._cluster.backup.names import SnapshotName
from plugins.plugin_utils._plan import members
from tools import local_cluster, local_make
from tools.local_make import FIVE_SERVERS, RETIRED_SERVERS, THREE_SERVERS, Refused, playbook_command

THREE = "etc/n1 etc/n2 etc/n3"
FIVE = f"{THREE} etc/n4 etc/n5"
SHRINKING = f"{THREE_SERVERS} -i {RETIRED_SERVERS} playbooks/shrink.yml"
CLUSTER_ID = "1a2b3c4d-0000"
HISTORY = "h000000010000"


@pytest.fixture(autouse=True)
def empty_checkout(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("HOLDFAST_STATE_DIR", "HOLDFAST_BASE_PORT", "FILE", "MAKEFLAGS", "MAKELEVEL"):
        monkeypatch.delenv(name, raising=False)


def install(directories: str) -> None:
    for directory in directories.split():
        (local_make.state_directory() / directory).mkdir(parents=True)


def save(cluster_id: str, age: int, occasion: str = "", history: str = "") -> pathlib.Path:
    name = SnapshotName(int(time.time()) - age, "local", cluster_id[:8], history, occasion=occasion)
    path = local_make.snapshot_directory() / name.file
    path.parent.mkdir(exist_ok=True)
    path.touch()
    return path


def restored_file() -> str:
    option = playbook_command("restore", [])[-1]
    return str(yaml.load(option, yaml.BaseLoader)["holdfast_snapshot_file"])


@pytest.mark.parametrize(
    ("installed", "target", "inventory", "expected"),
    [
        ("", "cluster", "", f"{THREE_SERVERS} playbooks/build.yml"),
        ("", "status", "", f"{THREE_SERVERS} playbooks/status.yml"),
        (FIVE, "cluster", "", f"{FIVE_SERVERS} playbooks/build.yml"),
        (f"{THREE} lib/n5", "snapshot", "", f"{FIVE_SERVERS} playbooks/snapshot.yml"),
        (THREE, "status", FIVE_SERVERS, f"{FIVE_SERVERS} playbooks/status.yml"),
        (FIVE, "status", THREE_SERVERS, f"{THREE_SERVERS} playbooks/status.yml"),
        ("", "snapshot", "mine.yml -v", "mine.yml -v playbooks/snapshot.yml"),
        (THREE, "grow", "mine.yml", f"{FIVE_SERVERS} playbooks/grow.yml"),
        (FIVE, "grow", "", f"{FIVE_SERVERS} playbooks/grow.yml"),
        (FIVE, "shrink", FIVE_SERVERS, SHRINKING),
        (f"{THREE} etc/n4", "shrink", "", SHRINKING),
        (FIVE, "shrink", "mine.yml", "mine.yml playbooks/shrink.yml"),
    ],
)
def test_a_target_follows_the_installed_servers(installed: str, target: str, inventory: str, expected: str) -> None:
    install(installed)
    assert shlex.join(playbook_command(target, inventory.split())) == f"ansible-playbook -i {expected}"


@pytest.mark.parametrize(
    ("installed", "target", "inventory", "error"),
    [
        *(("", target, "", "There is no local cluster") for target in ("grow", "shrink", "snapshot", "restore")),
        (THREE, "shrink", "", "has three servers"),
        (THREE, "restore", "", "has saved nothing in snapshots"),
        (THREE, "restore", "mine.yml", "name the snapshot with FILE="),
    ],
)
def test_a_target_says_why_it_does_nothing(installed: str, target: str, inventory: str, error: str) -> None:
    install(installed)
    with pytest.raises(Refused, match=error):
        playbook_command(target, inventory.split())


def test_status_names_an_unfinished_shrink(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    install(FIVE)
    playbook_command("status", [])
    assert capsys.readouterr().out == ""
    monkeypatch.setattr(local_make, "seal_status", lambda name: {"removed_from_cluster": name == "n5"})
    playbook_command("status", [])
    assert capsys.readouterr().out == "n5: removed from the cluster, but still running. To finish, run: make shrink\n"


def test_snapshot_warns_that_it_ignores_a_file(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    install(THREE)
    usual_command = playbook_command("snapshot", [])
    assert capsys.readouterr().out == ""
    monkeypatch.setenv("FILE", "mine.snap")
    assert playbook_command("snapshot", []) == usual_command
    assert "make snapshot ignores FILE" in capsys.readouterr().out


def test_a_shrink_that_has_only_wiped_the_servers_is_repeated() -> None:
    install(THREE)
    path = ".state/local/cluster.json"
    members.write(path, members.Members("local", CLUSTER_ID, list("abcde")))
    assert shlex.join(playbook_command("shrink", [])).endswith(SHRINKING)
    members.write(path, members.Members("local", CLUSTER_ID, list("abc")))
    with pytest.raises(Refused, match="has three servers"):
        playbook_command("shrink", [])


@pytest.mark.parametrize("state", ["", "my state/"])
def test_restore_takes_the_newest_snapshot_of_this_cluster(monkeypatch: pytest.MonkeyPatch, state: str) -> None:
    monkeypatch.setenv("HOLDFAST_STATE_DIR", state)
    install(THREE)
    save("ffffffff", age=1)
    with pytest.raises(Refused, match="No unsealed server"):  # There is no CA, so nothing is sent.
        restored_file()
    monkeypatch.setattr(local_make, "running_cluster_id", lambda: CLUSTER_ID)
    with pytest.raises(Refused, match="of an earlier cluster"):
        restored_file()
    save(CLUSTER_ID, age=30)
    newest = save(CLUSTER_ID, age=20)
    save(CLUSTER_ID, age=10, occasion="upgrade")
    save(CLUSTER_ID, age=-9000)
    newest.with_name("before-restore-20990101T000000Z.snap").touch()
    assert restored_file() == str(newest.absolute())


@pytest.mark.parametrize(("own", "other"), [("", HISTORY), (HISTORY, "")])
def test_restore_stays_in_the_clusters_history(monkeypatch: pytest.MonkeyPatch, own: str, other: str) -> None:
    install(THREE)
    monkeypatch.setattr(local_make, "running_cluster_id", lambda: CLUSTER_ID)
    own_file = save(CLUSTER_ID, age=20, history=own)
    save(CLUSTER_ID, age=10, history=other)
    own_file.with_name(f"local-{CLUSTER_ID[:8]}-{HISTORY}.from-original").touch()
    members.write(".state/local/cluster.json", members.Members("local", CLUSTER_ID, [], tuple(own.split())))
    assert restored_file() == str(own_file.absolute())


def test_restore_takes_the_named_file(monkeypatch: pytest.MonkeyPatch) -> None:
    install(THREE)
    path = pathlib.Path('a "b" é.snap')
    monkeypatch.setenv("FILE", str(path))
    with pytest.raises(Refused, match=r"There is no file .*Correct FILE"):
        restored_file()
    path.touch()
    assert restored_file() == str(path.absolute())


def dry_run(arguments: str) -> subprocess.CompletedProcess[str]:
    command = ["make", "--dry-run", "--no-print-directory", *shlex.split(arguments)]
    return subprocess.run(command, cwd=local_cluster.ROOT, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    "arguments",
    [
        "older.snap",
        "README.md",
        "FILE=my older.snap",
        "file=older",
        "FIEL=",
        "name=older.snap",
        '"file=it\'s; exit"',
        "BACKUP=README.md",
        "HOLDFAST_SNAPSHOT_FILE=older.snap",
        "FILE=",
        "'FILE= '",
    ],
)
def test_restore_refuses_an_unclear_file_before_anything_runs(arguments: str) -> None:
    result = dry_run(f"snapshot restore {arguments}")
    assert (result.returncode, result.stdout) == (2, "")
    assert "Nothing was restored. Give FILE=path" in result.stderr


@pytest.mark.parametrize(
    "arguments",
    ["", "status venv", "'FILE=a $(b), c.snap'", "VERBOSE= V=1", f"INVENTORY={FIVE_SERVERS} HOLDFAST_STATE_DIR=."],
)
def test_restore_accepts_other_targets_and_settings(arguments: str) -> None:
    assert "tools.local_make restore" in dry_run(f"restore {arguments}").stdout


def test_the_undo_command_keeps_the_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    assert local_make.restore_command([]) == "make restore"
    monkeypatch.setenv("HOLDFAST_STATE_DIR", "a b")
    assert local_make.restore_command(["mine.yml"]) == "make restore 'HOLDFAST_STATE_DIR=a b' INVENTORY=mine.yml"


def test_stop_reports_a_killed_supervisor(tmp_path: pathlib.Path) -> None:
    (tmp_path / "run" / "n2").mkdir(parents=True)
    (tmp_path / "run" / "n2" / "state.json").write_text('{"supervisor": 2147483647}')
    with pytest.raises(local_cluster.PlayFailed, match=r"No node 'n2' runs .*make status"):
        local_cluster.stop(tmp_path, "n2")


def test_restore_accepts_the_variables_of_a_calling_make(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MAKELEVEL", "1")
    monkeypatch.setenv("MAKEFLAGS", "-- NOTES=Makefile")
    assert "tools.local_make restore" in dry_run("restore").stdout
