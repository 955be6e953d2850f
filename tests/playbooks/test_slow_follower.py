# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of restoring another cluster's snapshot while a follower of OpenBao or Vault is too slow to receive it."""

from __future__ import annotations

import json
import os
import signal
import subprocess

import pytest
from framework.manual import production
from framework.products import LIVE
from framework.single_server import Api, SingleServer
from framework.waiting import until

pytestmark = [pytest.mark.live, pytest.mark.gate, pytest.mark.skipif(not LIVE, reason="BAO_BIN is not set")]


def test_a_follower_that_is_left_behind_is_repaired(tmp_path):
    with SingleServer(LIVE, tmp_path / "other") as other:
        other.request("POST", "sys/mounts/kv", {"type": "kv"}).raise_for_status()
        other.request("POST", "kv/a", {"v": "restored"}).raise_for_status()
        (tmp_path / "other.snap").write_bytes(other.request("GET", "sys/storage/raft/snapshot").content)
    with production(LIVE, "", tmp_path) as cluster:
        cluster.variables = {"holdfast_secret_shares": 3, "holdfast_secret_threshold": 2}
        cluster.play("build")
        leader = cluster.leader()
        slow = next(host for host in cluster.members() if host != leader)
        (log,) = (tmp_path / "cluster" / "log" / leader).glob("*.log")
        cluster.variables = {
            "holdfast_snapshot_file": str(tmp_path / "other.snap"),
            "holdfast_restore_shares_file": str(other.keys),
            "holdfast_take_over": True,
        }
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen(cluster.command("restore"), env=cluster.environment, text=True, **pipes) as process:
            until(lambda: "prior to restoring" in log.read_text())
            os.kill(cluster.pid(slow), signal.SIGSTOP)
            try:
                until(lambda: "marked as sealed" in log.read_text().rpartition("prior to restoring")[2])
            finally:
                os.kill(cluster.pid(slow), signal.SIGCONT)
            output = process.communicate()[0]
        assert process.returncode == 0, output
        assert "TASK [Start the server]" in output, output
        assert json.loads(cluster.shares_file.read_text())["root_token"] == other.token
        assert cluster.members() == {"vault1": True, "vault2": True, "vault3": True}
        repaired = Api(cluster.url(f"n{slow[-1]}"), other.token, cluster.ca_cert)
        until(lambda: repaired.request("GET", "kv/a").json().get("data") == {"v": "restored"})
