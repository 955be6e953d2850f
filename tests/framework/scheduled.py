# SPDX-License-Identifier: GPL-3.0-or-later
"""The scheduled snapshot job without its systemd timer, for tests with real servers and the real rclone."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup import record
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import job
from ansible_collections.holdfast.raft.plugins.modules import snapshot_token
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.host_programs import pack
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from framework import ROOT
from framework.single_server import SingleServer

needs_rclone = pytest.mark.skipif(not shutil.which("rclone"), reason="rclone is not installed")


class ScheduledJob:
    """The job of one server, installed in `home`. It runs with only the standard library, as on a host."""

    def __init__(
        self, server: SingleServer, home: pathlib.Path, schedule: dict[str, t.Any], cluster: str = "holdfast"
    ) -> None:
        self.server, self.home, self.schedule, self.cluster = server, home, schedule, cluster
        self.path, self.python = os.environ["PATH"], sys.executable
        (home / "state").mkdir(parents=True)
        (home / "job.pyz").write_bytes(pack("_features.snapshot.job"))
        policy = (ROOT / "playbooks" / "files" / "policies" / "snapshot.hcl").read_text()
        self.token = run_module(snapshot_token.main, server.options(host="n1", policy=policy))["client_token"]

    def command(self, snapshot: bool = False) -> list[str]:
        """Write the job's settings, and return its command. With `snapshot`, it stores one even if none is due."""
        ca = self.server.ca_cert.read_text() if self.server.ca_cert else ""
        settings = job.Settings(
            self.cluster, self.server.url, ca, "", str(self.home / "state"), Schedule.parse(self.schedule)
        )
        (self.home / job.SETTINGS).write_text(settings.text())
        (self.home / job.TOKEN).write_text(self.token)
        (self.home / job.REQUEST).unlink(missing_ok=True)
        time.sleep(1.01 - time.time() % 1)  # Names have a resolution of one second.
        if snapshot:
            (self.home / job.REQUEST).write_text(json.dumps({"made": int(time.time()), "snapshot": True}))
        return [self.python, "-I", "-S", str(self.home / "job.pyz"), str(self.home)]

    def run(self, snapshot: bool = False, fails: bool = False) -> str:
        """Run the job once, and return its output."""
        done = subprocess.run(
            self.command(snapshot), env={"PATH": self.path}, capture_output=True, text=True, check=False
        )
        assert done.returncode == int(fails), done.stdout + done.stderr
        assert "Traceback" not in done.stderr
        return done.stdout + done.stderr

    @property
    def record(self) -> record.Record:
        return record.Record.parse(self.server.request("GET", record.PATH).json()["data"])
