# SPDX-License-Identifier: GPL-3.0-or-later
"""The snapshot job and the drill on a host with Python 3.9.

Only the server's account may run its program.
"""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sysconfig

import pytest
from framework import ROOT
from framework.drills import SECRETS, Drill, fill, needs_bwrap
from framework.products import LIVE
from framework.scheduled import ScheduledJob, needs_rclone
from framework.single_server import SingleServer

from tools import live_server
from tools.checkout import collections_path

pytestmark = pytest.mark.gate

NOBODY = 65534


@pytest.fixture
def python() -> str:
    return live_server.oldest_python() or pytest.skip("there is no micromamba or conda to install Python 3.9")


def test_every_module_for_hosts_loads_on_the_oldest_python(python: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "ansible").symlink_to(pathlib.Path(sysconfig.get_path("purelib"), "ansible"))
    # It runs on the controller.
    names = {path.stem for path in (ROOT / "plugins" / "modules").glob("*.py")} - {"config_export"}
    code = f"from ansible_collections.holdfast.raft.plugins.modules import {', '.join(sorted(names))}"
    environment = {"PYTHONPATH": f"{tmp_path}:{collections_path()}"}
    done = subprocess.run([python, "-B", "-c", code], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@needs_bwrap
@needs_rclone
@pytest.mark.live
@pytest.mark.root(reason="only root can give a program to another account")
@pytest.mark.skipif(not LIVE, reason="no BAO_BIN names the program of an OpenBao or a Vault")
def test_a_scheduled_snapshot_with_an_audit_device_passes_the_drill(python: str, tmp_path: pathlib.Path) -> None:
    """The sandbox has no capability, so it must create the audit log's directories."""
    (tmp_path / "private").mkdir()
    program = shutil.copy(LIVE, tmp_path / "private")
    for path in (program, tmp_path / "private"):
        os.chown(path, NOBODY, NOBODY)
        os.chmod(path, 0o700)
    schedule, audit = (
        {"to": str(tmp_path / "store")},
        {"type": "file", "options": {"file_path": f"{tmp_path}/audit logs/requests.log"}},
    )
    with SingleServer(program, tmp_path / "server", settings={"unsafe_allow_api_audit_creation": True}) as server:
        fill(server)
        server.request("PUT", "sys/audit/main", audit).raise_for_status()
        job = ScheduledJob(server, tmp_path / "job", schedule)
        job.python = python
        job.run(snapshot=True)
        report = Drill(
            server, tmp_path, holdfast_snapshot_schedule=schedule, ansible_python_interpreter=python
        ).report()
    assert report["counts"]["secrets"] == SECRETS
