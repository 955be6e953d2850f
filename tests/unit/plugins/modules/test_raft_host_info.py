# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import json
import os
import pathlib
import socket
import subprocess
import sys
from unittest import mock

import pytest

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


def test_open_files_are_counted_without_permission_to_list_them() -> None:
    """holdfast makes its process non-dumpable, so its own account may not list them either."""
    info: dict[str, int] = {}
    with mock.patch("os.listdir", side_effect=PermissionError), mock.patch("os.stat") as stat:
        stat.return_value.st_size = 12
        raft_host_info.inspect_open_files(os.getpid(), info)
        assert info["open_files"] == 12
        stat.return_value.st_size = 0  # Linux before 6.2
        with pytest.raises(PermissionError):
            raft_host_info.inspect_open_files(os.getpid(), info)


def test_connections_are_tried(tmp_path: pathlib.Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        urls = [f"https://127.0.0.1:{end.getsockname()[1]}" for end in (listening, closed)]
        result = run_module(raft_host_info.main, {**location(tmp_path), "connect_to": urls})
    assert result["connections"] == {urls[0]: "", urls[1]: "connection refused"}


@pytest.mark.parametrize(
    ("error", "field", "reason"),
    [
        (PermissionError(13, "Permission denied"), "not_checked", "Permission denied"),
        (OSError(5, "Input/output error"), "failed_probes", "Input/output error"),
        (ValueError("a secret"), "failed_probes", "unexpected ValueError"),
    ],
)
def test_only_a_missing_permission_excuses_a_probe(
    tmp_path: pathlib.Path, error: Exception, field: str, reason: str
) -> None:
    with mock.patch("os.statvfs", side_effect=error):
        result = run_module(raft_host_info.main, location(tmp_path))
    assert f"the data directory: {reason}" in result[field]
