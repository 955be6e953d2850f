# SPDX-License-Identifier: GPL-3.0-or-later
"""End-to-end tests of one cluster, from the first build to removal. The tests depend on each other and run in order."""

from __future__ import annotations

import json
import os
import pathlib
import signal
import stat
import subprocess
import typing as t

import pytest

from tools.local_cluster import LocalCluster

pytestmark = [pytest.mark.usefixtures("cluster")]


def tree(directory: pathlib.Path) -> set[str]:
    return {str(path.relative_to(directory)) for path in directory.rglob("*")} if directory.exists() else set()


def store(cluster: LocalCluster, name: str, value: str, server: str = "n1") -> None:
    answer = cluster.session().post(
        f"{cluster.url(server)}/v1/secret/data/{name}", json={"data": {"v": value}}, timeout=20
    )
    answer.raise_for_status()


def fetch(cluster: LocalCluster, name: str, server: str = "n1") -> str | None:
    answer = cluster.session().get(f"{cluster.url(server)}/v1/secret/data/{name}", timeout=20)
    return str(answer.json()["data"]["data"]["v"]) if answer.status_code == 200 else None


def secrets_of(cluster: LocalCluster) -> list[str]:
    text = cluster.shares_file.read_text()
    values = [word for word in text.replace('"', " ").replace(",", " ").split() if len(word) > 20]
    assert len(values) >= 11, "five shares twice and the root token"
    return values


def assert_no_secret(cluster: LocalCluster, output: str) -> None:
    for secret in secrets_of(cluster):
        assert secret not in output


def test_check_mode_before_the_first_build_creates_nothing(cluster: LocalCluster) -> None:
    recap = cluster.play("build", "--check", "--diff")
    assert recap.changed > 0
    assert tree(cluster.state / "cluster") == set()
    assert "not built yet" in cluster.play("status").output


@pytest.mark.gate
def test_check_mode_works_with_an_automatically_built_archive(cluster: LocalCluster) -> None:
    """This is the default. Other tests name an archive, so that editing the sources does not cause an upgrade."""
    assert cluster.play("build", "--check", "-e", "holdfast_node_archive=auto").changed > 0
    assert tree(cluster.state / "cluster") == set()


def test_a_host_with_an_old_python_is_refused_before_any_change(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    old = tmp_path / "python"
    old.write_text('#!/bin/sh\necho \'{"version": [3, 9, 2], "soabi": "x", "target": "y"}\'\n')
    old.chmod(0o755)
    recap = cluster.play("build", "-e", f"holdfast_node_python={old}", "-e", "holdfast_pki=false", fails=True)
    assert "has Python 3.9.2" in recap.output
    assert recap.changed == 0
    assert tree(cluster.state / "cluster") == set()


def test_build_creates_three_voters(cluster: LocalCluster) -> None:
    recap = cluster.play("build", "--diff", "-vv")
    assert recap.changed > 0
    assert cluster.members() == {"n1": True, "n2": True, "n3": True}
    assert stat.S_IMODE(cluster.shares_file.stat().st_mode) == 0o600
    assert str(cluster.shares_file) in recap.output
    for name in ("n1", "n2", "n3"):
        assert cluster.url(name) in recap.output
    assert_no_secret(cluster, recap.output)
    assert_the_next_steps_work(recap.output)
    shown = cluster.play("status").output
    assert_no_secret(cluster, shown)
    assert "&& holdfast status" not in shown, "a healthy cluster's status asks for nothing"


def assert_the_next_steps_work(shown: str) -> None:
    """Run the printed commands verbatim."""
    lines = [line.strip() for line in shown.splitlines()]
    command = next(line for line in lines if line.startswith(". ") and line.endswith(" && holdfast status"))
    listed = subprocess.run(
        ["sh", "-ec", f"{command}; holdfast operator raft list-peers"], capture_output=True, text=True, check=False
    )
    assert listed.returncode == 0, listed.stderr
    assert all(name in listed.stdout for name in ("n1", "n2", "n3"))


def test_nothing_private_is_readable_by_others(cluster: LocalCluster) -> None:
    base = cluster.state / "cluster"
    for path in [
        *(base / "etc").rglob("*"),
        *(base / "lib").rglob("*"),
        *(base / "secrets").rglob("*"),
        *base.glob("pki/*.key"),
    ]:
        if "/opt/" not in str(path):
            assert stat.S_IMODE(path.stat().st_mode) & 0o077 == 0, path


def test_second_build_changes_nothing(cluster: LocalCluster) -> None:
    assert cluster.play("build", "--check", "--diff").changed == 0
    assert cluster.play("build", "--diff").changed == 0
    assert cluster.play("build", "--limit", "n2").changed == 0
    for recap in (cluster.play("status"), cluster.play("status", "--check", "--limit", "n3")):
        assert recap.changed == 0
        assert "follower" in recap.output


def test_snapshot_saves_a_private_file(cluster: LocalCluster) -> None:
    mount = {"type": "kv", "options": {"version": "2"}}
    cluster.session().post(f"{cluster.url('n1')}/v1/sys/mounts/secret", json=mount, timeout=20).raise_for_status()
    store(cluster, "a", "before")
    path = cluster.state / "saved" / "a.snap"
    option = ("-e", f"holdfast_snapshot_file={path}")
    assert cluster.play("snapshot", "--check", *option).changed > 0
    assert not path.parent.exists()
    assert cluster.play("snapshot", *option).changed > 0
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert cluster.play("snapshot", *option).changed == 0
    assert cluster.play("snapshot").changed > 0
    (first,) = (kept := cluster.state / "cluster-snapshots").glob("local-*.snap")
    others = {kept / name for name in ("local-monday.snap", "locals-20260101T000000Z.snap")}
    for other in others:
        other.touch()
    cluster.play("snapshot", "-e", "holdfast_snapshot_keep=1")
    assert len(left := set(kept.iterdir()) - others) == 1
    assert left != {first}


def test_restore_brings_back_the_saved_state(cluster: LocalCluster) -> None:
    store(cluster, "a", "after")
    store(cluster, "b", "after")
    option = ("-e", f"holdfast_snapshot_file={cluster.state / 'saved' / 'a.snap'}")
    assert cluster.play("restore", "--check", *option).changed > 0
    assert fetch(cluster, "a") == "after"
    recap = cluster.play("restore", *option)
    assert recap.changed == 1
    for server in ("n1", "n2", "n3"):
        assert (fetch(cluster, "a", server), fetch(cluster, "b", server)) == ("before", None)
    assert_no_secret(cluster, recap.output)


def test_restore_refuses_an_invalid_file(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    rubbish = tmp_path / "cut.snap"
    rubbish.write_bytes((cluster.state / "saved" / "a.snap").read_bytes()[:-1])
    output = cluster.play("restore", "-e", f"holdfast_snapshot_file={rubbish}", fails=True).output
    assert "not a complete snapshot" in " ".join(output.split())  # Ansible wraps the line after the file's path.
    assert "Name the file" in cluster.play("restore", fails=True).output
    assert fetch(cluster, "a") == "before"


@pytest.mark.parametrize(
    ("playbook", "arguments", "text"),
    [
        ("shrink", ("-e", "holdfast_remove=n1,n2,n3"), "leave at least one"),
        ("shrink", ("-e", "holdfast_remove=n9"), "must name hosts of the inventory"),
        ("shrink", ("-e", "holdfast_remove=n2,n3"), "to confirm, set holdfast_confirm=local"),
        ("clean", ("-e", "holdfast_clean=other"), "would be lost"),
        ("clean", ("--limit", "n2"), "the play leaves out n1, n3; nothing was removed"),
    ],
)
def test_invalid_runs_are_refused(cluster: LocalCluster, playbook: str, arguments: tuple[str, ...], text: str) -> None:
    assert text in " ".join(cluster.play(playbook, *arguments, fails=True).output.split())
    assert len(cluster.members()) == 3


def test_a_killed_server_comes_back_and_is_unsealed(cluster: LocalCluster) -> None:
    leader = cluster.leader()
    os.kill(cluster.pid(leader), signal.SIGKILL)
    assert cluster.play("build").changed > 0
    assert cluster.members() == {"n1": True, "n2": True, "n3": True}
    assert [cluster.get("sys/seal-status", name)["sealed"] for name in ("n1", "n2", "n3")] == [False] * 3
    assert fetch(cluster, "a") == "before"
    assert cluster.play("build").changed == 0


@pytest.mark.gate
def test_a_new_configuration_is_rolled_out_one_by_one(cluster: LocalCluster) -> None:
    before = {name: cluster.pid(name) for name in ("n1", "n2", "n3")}
    option = ("-e", "holdfast_node_log_format=standard")
    assert cluster.play("build", "--check", *option).changed > 0
    assert {name: cluster.pid(name) for name in before} == before
    recap = cluster.play("build", *option)
    assert recap.changed > 0
    assert all(cluster.pid(name) != pid for name, pid in before.items())
    assert [cluster.get("sys/seal-status", name)["sealed"] for name in before] == [False] * 3
    assert cluster.play("build", *option).changed == 0


@pytest.mark.gate
def test_only_an_empty_list_removes_the_audit_device(cluster: LocalCluster) -> None:
    names = ("n1", "n2", "n3")

    def devices() -> list[list[str]]:
        return [list(cluster.get("sys/audit", name)["data"]) for name in names]

    device = {"type": "file", "options": {"file_path": "stdout"}}
    cluster.play("build", "-e", json.dumps({"holdfast_audit": [device]}))
    pids = [cluster.pid(name) for name in names]
    for playbook in ("build", "upgrade", "rolling_restart"):
        assert "holdfast_audit" in cluster.play(playbook, fails=True).output
    assert devices() == [["file/"]] * 3
    assert [cluster.pid(name) for name in names] == pids
    cluster.play("build", "-e", json.dumps({"holdfast_audit": []}))
    assert devices() == [[]] * 3
    assert cluster.play("build").changed == 0


def test_clean_leaves_nothing(cluster: LocalCluster) -> None:
    pids = [cluster.pid(name) for name in ("n1", "n2", "n3")]
    keys = cluster.shares_file.read_text()
    cluster.clean()
    (saved,) = (cluster.state / "cluster-old-keys").iterdir()
    assert (saved.read_text(), stat.S_IMODE(saved.stat().st_mode)) == (keys, 0o600), "the snapshots that stay need them"
    assert not (cluster.state / "cluster").exists()
    assert not any(os.path.exists(f"/proc/{pid}") for pid in pids)
    assert processes_below(str(cluster.state)) == []


def processes_below(directory: str) -> list[t.Any]:
    """Return the command lines of all other processes that mention `directory`."""
    found = []
    for entry in pathlib.Path("/proc").iterdir():
        if entry.name.isdigit() and int(entry.name) != os.getpid():
            try:
                line = (entry / "cmdline").read_bytes().replace(b"\0", b" ").decode("utf-8", "replace")
            except OSError:
                continue
            if directory in line and "pytest" not in line.split(directory)[0]:
                found.append(line)
    return found
