# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import json
import pathlib
import subprocess
import sys

from ansible_collections.holdfast.raft.plugins.modules import raft_host_info
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module


def location(place: pathlib.Path) -> dict[str, object]:
    return {
        "location": {
            "service_manager": "process",
            **{f"{name}_dir": str(place / name) for name in ("config", "data", "run", "log")},
        }
    }


def test_a_host_without_a_server_has_no_data(tmp_path: pathlib.Path) -> None:
    result = run_module(raft_host_info.main, location(tmp_path))
    assert (result["pid"], result["has_data"], result["free_bytes"], result["log"]) == (0, False, None, [])


def test_a_running_server_is_described(tmp_path: pathlib.Path) -> None:
    for name in ("config", "data", "run", "log"):
        (tmp_path / name / "default").mkdir(parents=True)
    (tmp_path / "data/default/raft").mkdir()
    (tmp_path / "data/default/raft/1.wal").touch()
    configuration = tmp_path / "config/default/holdfast.hcl"
    configuration.write_text('storage "raft" {\n  node_id = "n7"\n}\n')
    (tmp_path / "log/default/holdfast.log").write_text("".join(f"line {number}\n" for number in range(20000)))
    command = [sys.executable, "-c", "print(flush=True); input()", f"-config={configuration}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as server:
        server.stdout.readline()
        (tmp_path / "run/default/state.json").write_text(json.dumps({"pid": server.pid}))
        result = run_module(raft_host_info.main, location(tmp_path))
    assert (result["pid"], result["node_id"], result["has_data"]) == (server.pid, "n7", True)
    assert 3 <= result["open_files"] < result["open_files_limit"]
    assert result["free_bytes"] > 0
    assert result["log"] == [f"line {number}" for number in range(19950, 20000)]
