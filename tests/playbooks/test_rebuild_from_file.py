# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbook rebuild with a snapshot on the controller.

The host scenario `backups` rebuilds from a target.
"""

from __future__ import annotations

import json
import pathlib
import re
import shutil

import pytest
from framework.interruptions import killed_at
from framework.manual import blocks, production, run_commands, set_variables
from framework.products import PRODUCTS
from framework.single_server import Api

pytestmark = pytest.mark.gate
CONFIRMED = ("-e", "holdfast_confirm=production", "-e", "holdfast_take_over=true")


@pytest.mark.parametrize("program", PRODUCTS)
def test_the_documented_commands_bring_back_the_data_and_the_keys(
    program: str, archive: str, tmp_path: pathlib.Path
) -> None:
    command, _rehearsal = blocks("rebuild", "console")
    home, backup = tmp_path / ".holdfast" / "production", tmp_path / "backup"
    with production(program, archive, tmp_path) as cluster:
        set_variables(cluster, f"holdfast_home: {home}")
        cluster.play("build", "-e", "holdfast_secret_shares=2 holdfast_secret_threshold=2")
        keys = (home / "secrets" / "init.json").read_text()
        for directory in ("secrets", "pki"):
            shutil.copytree(home / directory, backup / directory)
        client = Api(cluster.url("n1"), json.loads(keys)["root_token"], backup / "pki" / "ca.pem")
        client.request("POST", "sys/mounts/kv", {"type": "kv"}).raise_for_status()
        client.request("POST", "kv/a", {"v": "kept"}).raise_for_status()
        cluster_id = client.request("GET", "sys/health?standbyok=true").json()["cluster_id"]
        (tmp_path / "token").write_text(client.token)
        set_variables(cluster, f"holdfast_token_file: {tmp_path / 'token'}")
        assert "still answers" in cluster.play("rebuild", *CONFIRMED, fails=True).output
        cluster.play("decommission", *CONFIRMED)

        shutil.copytree(backup, home, dirs_exist_ok=True)
        assert "the saved keys fit" in cluster.play("rebuild", "--check", *CONFIRMED).output
        set_variables(cluster, "holdfast_config: [{path: sys/mounts/later, data: {type: kv}}]")
        # Even a key file from the command line must not be overwritten.
        arguments = (*CONFIRMED, "-e", f"holdfast_shares_file={home}/secrets/init.json")
        for task in ("Let every server join", "Check that the cluster is the empty one", "Read the outcome"):
            assert killed_at(cluster, task, "rebuild", *arguments)
        client.request("POST", "kv/b", {"v": "written after the restore"}).raise_for_status()
        assert "keys: proven" in run_commands(cluster, f"{command.strip()} -e holdfast_take_over=true")
        assert client.request("GET", "kv/b").ok
        assert "later/" in client.request("GET", "sys/mounts").json()["data"]
        assert "nothing changed" in cluster.play("build").output
        client.request("DELETE", "sys/mounts/later").raise_for_status()
        assert "nothing changed" not in cluster.play("build").output
        assert not (home / "unfinished-rebuild").exists()

        assert client.request("GET", "kv/a").json()["data"] == {"v": "kept"}
        assert client.request("GET", "sys/health?standbyok=true").json()["cluster_id"] == cluster_id
        assert (home / "secrets" / "init.json").read_text() == keys


@pytest.mark.parametrize("program", PRODUCTS)
def test_a_snapshot_without_the_hash_of_a_password_is_rebuilt(
    program: str, archive: str, tmp_path: pathlib.Path
) -> None:
    home, backup = tmp_path / ".holdfast" / "production", tmp_path / "backup"
    with production(program, archive, tmp_path) as cluster:
        set_variables(cluster, f"holdfast_home: {home}")
        cluster.play("build")
        for directory in ("secrets", "pki"):
            shutil.copytree(home / directory, backup / directory)
        token = json.loads((home / "secrets" / "init.json").read_text())["root_token"]
        client = Api(cluster.url("n1"), token, backup / "pki" / "ca.pem")
        client.call("sys/auth/userpass", type="userpass")
        client.call("auth/userpass/users/ann", password="by-hand")
        cluster.play("decommission", *CONFIRMED)

        def logs_in(password: str) -> bool:
            return client.request("POST", "auth/userpass/login/ann", {"password": password}).ok

        shutil.copytree(backup, home, dirs_exist_ok=True)
        set_variables(cluster, "holdfast_config: [{path: auth/userpass/users/ann, write_only: {password: declared}}]")
        output = cluster.play("rebuild", *CONFIRMED).output
        assert "WARNING: holdfast_config is not applied yet" in output
        assert logs_in("by-hand")
        cluster.play("configure", fails=True)
        cluster.play("configure", "-e", re.findall(r"run configure with -e ([\w=/]+)", output)[-1])
        assert (logs_in("declared"), logs_in("by-hand")) == (True, False)
