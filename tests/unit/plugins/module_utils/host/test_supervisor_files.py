# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the collection reads state.json and last.json as the real supervisor writes them."""

from __future__ import annotations

import json
import os
import subprocess
import sys

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.managers import Process
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.product import product_of_service

PYTHON = (sys.executable, "-I", "-S")
SERVER = """
import os, signal, socket
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", "\\0" + os.environ["NOTIFY_SOCKET"][1:])
signal.pause()
"""


def supervise(verb, paths, *arguments):
    command = [*PYTHON, ROOT / "roles/holdfast_node/files/supervise.py", verb, "--run", paths.run, *arguments]
    return json.loads(subprocess.check_output(command, timeout=120))


@pytest.mark.parametrize("folder", ["config", "München"])
def test_a_server_is_recognised_without_its_configuration(tmp_path, monkeypatch, folder):
    monkeypatch.setattr(config, "SYSTEMD", str(tmp_path))
    directories = {f"{name}_dir": str(tmp_path / folder) for name in ("config", "data", "run", "log")}
    options = {**config.NAMED, **directories, "instance": "default", "cluster_name": "production"}
    paths = config.InstancePaths.of(options, OPENBAO)
    os.makedirs(paths.run)
    process = Process(None, paths, str(tmp_path))
    other_process = Process(None, config.InstancePaths.of(options, HOLDFAST), str(tmp_path))
    assert product_of_service(options) == HOLDFAST

    server = [*PYTHON, "-c", SERVER, f"-config={paths.configuration}"]
    try:
        started = supervise("start", paths, "--log", paths.log_file, "--hash", "abc", "--", *server)
        assert (process.pid, process.running(), other_process.pid) == (started["pid"], "abc", 0)
    finally:
        supervise("stop", paths)
    assert (process.pid, process.running()) == (0, None)
    assert product_of_service(options) == OPENBAO
