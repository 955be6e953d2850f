# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that runs the README's play on two started servers, with only their addresses replaced."""

from __future__ import annotations

import json
import pathlib
import re
import tarfile

import pytest
from framework import ROOT
from framework.manual import run_commands
from framework.processes import ServerProcess
from framework.products import LIVE_GATE
from framework.single_server import HOLDFAST, Api

from tools.local_cluster import LocalCluster


@pytest.mark.fast
@pytest.mark.parametrize("program", [pytest.param(HOLDFAST, id="holdfast"), *LIVE_GATE])
def test_the_play_builds_a_cluster_and_saves_a_snapshot(
    program: str,
    tmp_path: pathlib.Path,
    request: pytest.FixtureRequest,
) -> None:
    (play,) = re.findall(r"(?ms)^```yaml\n(- hosts:.*?)^```", (ROOT / "README.md").read_text())
    servers = []
    for node_id in ("n1", "n2"):
        server = ServerProcess(program, tmp_path / node_id, node_id).start()
        request.addfinalizer(server.stop)
        servers.append(server)
        play, replacements = re.subn(rf"{node_id}: http://\S+", f"{node_id}: {server.url}", play)
        assert replacements == 1
    (tmp_path / "play.yml").write_text(play)
    controller = LocalCluster(tmp_path)

    output = run_commands(controller, "ansible-playbook play.yml play.yml")
    _warnings, first_run, second_run = output.split("PLAY [")
    assert "changed=3 " in first_run

    leader = Api(servers[0].url, json.loads((tmp_path / "init.json").read_text())["root_token"])
    members = leader.request("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
    assert {member["node_id"] for member in members if member["voter"]} == {"n1", "n2"}
    with tarfile.open(tmp_path / "vault.snap") as snapshot:
        assert "state.bin" in snapshot.getnames()

    # A server also writes by itself, so the second snapshot may differ.
    assert "changed:" not in second_run.partition("raft_snapshot]")[0]
