# SPDX-License-Identifier: GPL-3.0-or-later
"""A real holdfast server for each test module.

It is for code that a fake could not test without inventing the server's behaviour.
"""

from __future__ import annotations

import os
import pathlib

import pytest
from framework import ROOT
from framework.processes import ServerProcess
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import make_tls
from node.tests.integration.forked import ForkedProcess


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with SingleServer(
        HOLDFAST, tmp_path_factory.mktemp("server"), settings={"unsafe_allow_api_audit_creation": True}
    ) as found:
        yield found


@pytest.fixture(scope="module", autouse=True)
def one_system_ca(tmp_path_factory):
    """Replace the system's CAs, because loading them for each module call would take most of the tests' time."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SSL_CERT_FILE", str(make_tls(tmp_path_factory.mktemp("system")) / "ca.pem"))
        yield


@pytest.fixture(scope="module", autouse=True)
def forked_servers(request):
    """Fork holdfast from one interpreter that has imported it. A run with slow tests starts it as a user would."""
    real_launch = ServerProcess.launch

    def launch(server, command, environment):
        if server.program != HOLDFAST:
            return real_launch(server, command, environment)
        log = server.home / "log"
        log.touch()
        return ForkedProcess(
            command[1:], {**environment, "PYTHONPATH": str(ROOT)}, [pathlib.Path(os.devnull), log, log]
        )

    markers = {marker.name for item in request.session.items for marker in item.iter_markers()}
    with pytest.MonkeyPatch.context() as patch:
        if not markers & {"slow", "root", "live", "gate"}:
            patch.setattr(ServerProcess, "launch", launch)
        yield
