# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of "Rebuild a lost cluster" in docs/backup-and-restore.md, from a file.

test_stored_snapshots.py rebuilds from a target.
"""

from __future__ import annotations

import json
import pathlib
import shutil

import pytest
from framework.manual import blocks, production, run_commands, set_variables
from framework.products import PRODUCTS
from framework.single_server import Api

pytestmark = pytest.mark.gate


@pytest.mark.parametrize("program", PRODUCTS)
def test_the_documented_commands_bring_back_the_data_and_the_keys(
    program: str, archive: str, tmp_path: pathlib.Path
) -> None:
    build, from_file, from_target, finish = blocks("backup-and-restore", "console", "Rebuild a lost cluster")
    assert from_target == from_file.replace("holdfast_snapshot_file=last.snap", "holdfast_restore_from=latest")
    home, backup = tmp_path / ".holdfast" / "production", tmp_path / "backup"
    with production(program, archive, tmp_path) as cluster:
        set_variables(cluster, f"holdfast_home: {home}")
        cluster.play("build")
        keys = (home / "secrets" / "init.json").read_text()
        for directory in ("secrets", "pki"):
            shutil.copytree(home / directory, backup / directory)
        client = Api(cluster.url("n1"), json.loads(keys)["root_token"], backup / "pki" / "ca.pem")
        client.request("POST", "sys/mounts/kv", {"type": "kv"}).raise_for_status()
        client.request("POST", "kv/a", {"v": "kept"}).raise_for_status()
        cluster_id = client.request("GET", "sys/health?standbyok=true").json()["cluster_id"]
        (tmp_path / "token").write_text(client.token)
        set_variables(cluster, f"holdfast_token_file: {tmp_path / 'token'}")
        cluster.play(
            "decommission",
            "-e",
            "holdfast_confirm=production",
            "-e",
            f"holdfast_snapshot_file={tmp_path / 'last.snap'}",
        )

        shutil.copytree(backup, home, dirs_exist_ok=True)
        run_commands(cluster, build)
        assert client.request("GET", "kv/a").status_code == 403
        run_commands(cluster, from_file)
        assert "keys: proven" in run_commands(cluster, finish)

        assert client.request("GET", "kv/a").json()["data"] == {"v": "kept"}
        assert client.request("GET", "sys/health?standbyok=true").json()["cluster_id"] == cluster_id
        assert (home / "secrets" / "init.json").read_text() == keys
