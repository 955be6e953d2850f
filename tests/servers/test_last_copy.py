# SPDX-License-Identifier: GPL-3.0-or-later
"""The diagnosis and the restart check of a cluster's only server, whose files are damaged while it runs."""

from __future__ import annotations

import pathlib

import pytest
from framework import ROOT
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.modules import raft_gate, raft_info, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module


@pytest.fixture
def only(tmp_path):
    with SingleServer(HOLDFAST, tmp_path) as server:
        server.call("sys/mounts/kv", type="kv")
        server.call("kv/a", value="kept")
        server.tokens = {job: token_for(server, job) for job in ("status", "members")}
        yield server


def token_for(server: SingleServer, job: str) -> str:
    server.call(f"sys/policies/acl/{job}", policy=(ROOT / f"playbooks/files/policies/{job}.hcl").read_text())
    return server.call("auth/token/create", policies=[job])["auth"]["client_token"]


def findings(server: SingleServer) -> list[str]:
    result = run_module(raft_info.main, server.options(token=server.tokens["status"]))
    assert not result["not_checked"]
    return [finding["rule"] for finding in result["findings"]]


def check_restart(server: SingleServer) -> None:
    node_id = server.read("sys/storage/raft/configuration")["config"]["servers"][0]["node_id"]
    options = {"members": {node_id: server.url}, "node_id": node_id, "state": "dispensable"}
    run_module(raft_gate.main, server.options(token=server.tokens["members"], **options))


def first_segment(server: SingleServer) -> pathlib.Path:
    return min(server.home.rglob("wal-*.seg"))


def test_the_restart_check_repairs_the_log(only: SingleServer) -> None:
    assert findings(only) == []
    with open(first_segment(only), "r+b") as segment:
        segment.seek(600)
        segment.write(b"\xff" * 8)
    check_restart(only)
    assert only.read("sys/storage/raft/verify")["repairs"] == 1
    assert findings(only) == ["files_repaired"]
    only.stop()
    only.start()
    only.unseal(only.shares())
    assert only.read("kv/a") == {"value": "kept"}


def test_remaining_damage_stops_a_restart_and_allows_a_snapshot(only: SingleServer, tmp_path: pathlib.Path) -> None:
    directory = only.home / "data" / "identity"
    moved = directory.rename(tmp_path / "moved")
    assert findings(only) == ["damaged_files"]
    with pytest.raises(ModuleFailed, match="Save a snapshot now"):
        check_restart(only)
    assert run_module(raft_snapshot.main, only.options(path=tmp_path / "last.snap"))["changed"]
    moved.rename(directory)
    check_restart(only)
