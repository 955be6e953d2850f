# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of restarts while another controller's run or the operator's own tasks stop servers."""

from __future__ import annotations

import json
import pathlib
import shutil
import subprocess
import sys
import threading
import time

import pytest
import requests
from framework import ROOT

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

NAMES = ("n1", "n2", "n3")


@pytest.fixture(scope="module", autouse=True)
def built(cluster: LocalCluster) -> None:
    cluster.play("build")


class Watch:
    """A poller that records which servers respond."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.silent: list[set[str]] = []
        self._urls = {name: f"{cluster.url(name)}/v1/sys/seal-status" for name in NAMES}
        self._ca = str(cluster.ca_cert)
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._look)

    def __enter__(self) -> Watch:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self._thread.join()

    def _look(self) -> None:
        while not self._ended.wait(0.05):
            began = time.monotonic()
            silent = {name for name, url in self._urls.items() if not self._answers(url)}
            if time.monotonic() - began < 0.5:  # A slower round is not a consistent view of all servers.
                self.silent.append(silent)

    def _answers(self, url: str) -> bool:
        try:
            return not requests.get(url, verify=self._ca, timeout=5).json()["sealed"]
        except requests.RequestException:
            return False


def test_two_controllers_never_restart_two_servers_at_once(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """AWX runs jobs of different templates concurrently in separate containers.

    They cannot see each other's local locks.
    """
    before = {name: cluster.pid(name) for name in NAMES}
    other = tmp_path / "home"
    for name in ("secrets", "pki"):
        shutil.copytree(cluster.state / "cluster" / name, other / name)
    commands = [cluster.command("rolling_restart", *home) for home in ((), ("-e", f"holdfast_home={other}"))]
    with Watch(cluster) as watch:
        plays = [
            subprocess.Popen(
                command, env=cluster.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
            )
            for command in commands
        ]
        texts = [play.communicate()[0] for play in plays]
    assert [play.returncode for play in plays] == [0, 0], "\n".join(texts)
    assert all(cluster.pid(name) != before[name] for name in NAMES)
    assert {len(silent) for silent in watch.silent} == {0, 1}


def test_the_restart_lock_of_another_run_blocks_restarts(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """The lock applies even though all servers respond, because the other run is about to stop one."""
    before, leader = {name: cluster.pid(name) for name in NAMES}, cluster.leader()
    turn = [
        "sh",
        str(ROOT / "playbooks" / "tasks" / "files" / "turn.sh"),
        str(cluster.state / "cluster" / "etc" / leader / "turn"),
    ]
    ended = threading.Event()

    def go_on() -> None:
        while not ended.wait(1):
            subprocess.run([*turn, "another", "job 7 of AWX restarts n1, since 07:00:00 UTC", "20", "60"], check=True)

    subprocess.run([*turn, "another", "job 7 of AWX restarts n1, since 07:00:00 UTC", "20", "60"], check=True)
    other = threading.Thread(target=go_on)
    other.start()
    try:
        output = cluster.play("rolling_restart", "-e", "holdfast_wait_timeout=10", fails=True).output
    finally:
        ended.set()
        other.join()
    text = " ".join(output.split())
    assert "job 7 of AWX restarts n1, since 07:00:00 UTC" in text
    assert "Run this again when the other one has ended" in text
    assert {name: cluster.pid(name) for name in NAMES} == before


def test_restarts_proceed_when_the_leaders_host_is_unreachable(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """The restart lock is unavailable then. The play must not report success without restarting."""
    leader = cluster.leader()
    name = next(name for name in NAMES if name != leader)
    before = cluster.pid(name)
    host = {leader: {"ansible_connection": "ssh", "ansible_host": "127.0.0.1", "ansible_port": 1}}
    (tmp_path / "more.json").write_text(json.dumps({"all": {"hosts": host}}))
    output = cluster.play("rolling_restart", "-i", str(tmp_path / "more.json"), "--limit", name).output
    assert cluster.pid(name) != before
    assert f"the restart lock on the host of the leader {leader} is unavailable" in " ".join(output.split())


def test_a_restart_lock_that_cannot_be_written_causes_a_warning(cluster: LocalCluster) -> None:
    leader = cluster.leader()
    follower = next(name for name in NAMES if name != leader)
    lock = cluster.state / "cluster" / "etc" / leader / "turn"
    lock.unlink(missing_ok=True)
    lock.mkdir()
    try:
        output = cluster.play("rolling_restart", "--limit", follower).output
    finally:
        lock.rmdir()
    assert f"{lock}: Is a directory). Do not restart servers from another controller" in " ".join(output.split())


def test_a_server_lost_during_the_operators_tasks_blocks_the_restart(
    cluster: LocalCluster, tmp_path: pathlib.Path
) -> None:
    """These tasks can take minutes, so the quorum must be checked again after them."""
    before, leader = {name: cluster.pid(name) for name in NAMES}, cluster.leader()
    first, lost = (name for name in NAMES if name != leader)
    stop = [sys.executable, "-m", "tools.local_cluster", str(cluster.state / "cluster"), lost]
    task = {"name": "Lose another one", "ansible.builtin.command": {"argv": stop, "chdir": str(ROOT)}}
    (tmp_path / "before.yml").write_text(json.dumps([task]))
    given = ("-e", f"holdfast_before_host={tmp_path}/before.yml", "-e", "holdfast_wait_timeout=5")
    text = " ".join(cluster.play("rolling_restart", *given, fails=True).output.split())
    assert f"{first} is not restarted" in text
    assert f"{lost} does not respond" in text
    assert cluster.pid(first) == before[first]
    cluster.play("build")
