# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a bad configuration or version interrupts at most one server, briefly."""

from __future__ import annotations

import json
import os
import pathlib
import signal

import pytest
from framework.archives import faulty_archive
from framework.waiting import until

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.prepared

NAMES = ("n1", "n2", "n3")


def processes(cluster: LocalCluster) -> dict[str, int]:
    """Return each server's process ID."""
    run = cluster.state / "cluster" / "run"
    return {name: json.loads((run / name / "state.json").read_text())["pid"] for name in NAMES}


def commands(cluster: LocalCluster) -> list[str]:
    """Return each server's command line, which names the directory of its version."""
    return [pathlib.Path(f"/proc/{pid}/cmdline").read_text() for pid in processes(cluster).values()]


def configurations(cluster: LocalCluster) -> list[str]:
    return [(cluster.state / "cluster" / "etc" / name / "holdfast.hcl").read_text() for name in NAMES]


def settings(**values: str) -> tuple[str, str]:
    return "-e", json.dumps({"holdfast_node_settings": values})


@pytest.mark.gate
def test_an_invalid_configuration_restarts_nothing(cluster: LocalCluster) -> None:
    before, running = configurations(cluster), processes(cluster)
    text = " ".join(cluster.play("build", *settings(default_lease_ttl="soon"), fails=True).output.split())
    assert "could not be switched to its new configuration or version, and runs with the old ones" in text
    assert "default_lease_ttl" in text
    assert (configurations(cluster), processes(cluster)) == (before, running)


@pytest.mark.gate
def test_a_configuration_that_fails_to_start_is_rolled_back(cluster: LocalCluster) -> None:
    before, running = configurations(cluster), processes(cluster)
    text = " ".join(cluster.play("build", *settings(pid_file="/proc/nowhere/pid"), fails=True).output.split())
    assert "could not be switched" in text
    assert "/proc/nowhere/pid" in text
    assert configurations(cluster) == before
    restarted = [name for name, pid in processes(cluster).items() if pid != running[name]]
    assert len(restarted) == 1
    for name in NAMES:
        assert cluster.get("kv/a", name)["data"] == {"v": "kept"}, "none is sealed"


@pytest.mark.gate
def test_a_failed_change_of_address_is_undone_whole(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """First all servers would lose a name. Then one starts, but does not listen at its new address."""
    cluster.play("build", "-e", "holdfast_pki_subject_alt_names=DNS:old.example.com")
    files = [*cluster.state.glob("cluster/etc/*/*.pem"), *cluster.state.rglob("pki/n?.pem")]
    before = [path.read_text() for path in files]
    without_name = ("-e", json.dumps({"holdfast_pki_subject_alt_names": []}))
    run = cluster.play("build", *settings(pid_file="/proc/nowhere/pid"), *without_name, fails=True)
    assert "/proc/nowhere/pid" in run.output
    assert [path.read_text() for path in files] == before

    host = next(name for name in NAMES if name != cluster.leader())
    kept = {"holdfast_pki_subject_alt_names": ["DNS:old.example.com"]}
    moved = {
        "holdfast_pki_subject_alt_names": [],
        "holdfast_node_api_addr": cluster.url(host).replace("127.0.0.1", "127.0.0.2"),
        "holdfast_node_listen_address": cluster.url(host).removeprefix("https://"),
    }
    inventory = tmp_path / "moved.yml"
    inventory.write_text(json.dumps({"all": {"vars": kept, "hosts": {host: moved}}}))
    run = cluster.play("build", "-i", str(inventory), "-e", "holdfast_wait_timeout=15", fails=True)
    assert "Roll back to the previous configuration" in run.output, run.output
    assert len(files) == 9
    assert [path.read_text() for path in files] == before
    for name in NAMES:
        assert cluster.get("kv/a", name)["data"] == {"v": "kept"}, "none is sealed"
    cluster.play("status")


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        pytest.param(
            '"core/keyring',
            '"core/other',
            "sys/unseal",
            id="unseal",
            marks=pytest.mark.promise("a failed upgrade rolls back"),
        ),
        pytest.param(
            "    os.umask(0o077)", "    raise SystemExit('no start')", "no start", id="start", marks=pytest.mark.gate
        ),
    ],
)
def test_a_version_that_fails_is_rolled_back(
    cluster: LocalCluster, tmp_path: pathlib.Path, old: str, new: str, reason: str
) -> None:
    """The new version accepts the configuration. It then fails to start, or to read the stored keys."""
    before, running, leader = commands(cluster), processes(cluster), cluster.leader()
    faulty = ("-e", f"holdfast_node_archive={faulty_archive(tmp_path, old, new)}")
    text = " ".join(
        cluster.play(
            "upgrade", *faulty, "-e", f"holdfast_snapshot_file={tmp_path}/before.snap", fails=True
        ).output.split()
    )
    assert reason in text.rpartition("fatal:")[2]
    assert (tmp_path / "before.snap").stat().st_size
    (restarted,) = (name for name, pid in processes(cluster).items() if pid != running[name])
    assert restarted != leader
    assert commands(cluster) == before
    assert [cluster.get("kv/a", name)["data"] for name in NAMES] == [{"v": "kept"}] * len(NAMES)
    running = processes(cluster)
    cluster.play("build")
    assert processes(cluster) == running


@pytest.mark.gate
def test_a_server_that_dies_during_the_run_keeps_its_old_files(cluster: LocalCluster) -> None:
    running = processes(cluster)
    os.kill(running["n3"], signal.SIGKILL)
    until(lambda: processes(cluster)["n3"] != running["n3"])
    until(lambda: json.loads((cluster.state / "cluster" / "run" / "n3" / "state.json").read_text())["ready"])
    cluster.play("unseal")
    assert cluster.get("kv/a", "n3")["data"] == {"v": "kept"}


@pytest.mark.gate
def test_a_refused_restart_does_not_undo_an_earlier_change(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    change = settings(pid_file=str(cluster.state / "earlier.pid"))
    cluster.play("build", *change)
    before, running = configurations(cluster), processes(cluster)
    hook = tmp_path / "hook.yml"
    hook.write_text(json.dumps([{"set_fact": {"holdfast_node_hcl": "{"}}]))
    run = cluster.play("rolling_restart", *change, "-e", f"holdfast_before_host={hook}", fails=True)
    assert "Roll back to the previous configuration" in run.output, run.output
    assert (configurations(cluster), processes(cluster)) == (before, running)
