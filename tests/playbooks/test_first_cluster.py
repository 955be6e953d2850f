# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the commands in docs/start/first-cluster.md, from the build to a program that reads a secret."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

import pytest
import yaml
from framework import ROOT

from tools.local_cluster import LocalCluster
from tools.release import checks

pytestmark = pytest.mark.gate

PAGE = (ROOT / "docs/start/first-cluster.md").read_text()


def blocks(language: str) -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", PAGE)


def typed(cluster: LocalCluster, home: pathlib.Path, command: str) -> str:
    """Run a command in a shell that has sourced the cluster's environment file, and return its output."""
    source = f". {shlex.quote(str(cluster.state / 'cluster' / 'env'))}"
    environment = {**os.environ, "HOME": str(home)}
    done = subprocess.run(
        ["sh", "-ec", f"{source}\n{command}"], cwd=home, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


def test_one_build_lets_the_application_read_its_secret(
    cluster: LocalCluster, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The page's configuration is applied to local servers, with loopback as the application's network."""
    collections = shlex.quote(checks.collections())
    monkeypatch.setenv("HOME", str(tmp_path))
    page = yaml.safe_load(blocks("yaml")[0])["holdfast"]["vars"]
    config = page["holdfast_config"]
    cluster.variables = {"holdfast_config": json.loads(json.dumps(config).replace("192.0.2.0/24", "127.0.0.0/8"))}
    cluster.variables["holdfast_home"] = str(cluster.state / "cluster")
    home = pathlib.Path(page["holdfast_home"]).expanduser()
    home.parent.mkdir()
    home.symlink_to(cluster.variables["holdfast_home"])
    build, create_secret_id, change = (line for block in blocks("console") for line in block.splitlines())
    assert build.endswith(" holdfast.raft.build")
    output = cluster.play("build", "--diff").output
    assert "configuration: 5 objects, 5 written" in output
    role_id = (tmp_path / ".holdfast" / "production" / "app.role-id").read_text().strip()
    assert role_id not in output
    assert "change-me" not in output

    alone = f"! holdfast write auth/approle/login role_id={role_id} 2>&1"
    assert "secret" in typed(cluster, tmp_path, alone), "the role ID is no credential"
    typed(cluster, tmp_path, create_secret_id.replace("python", shlex.quote(sys.executable)))
    assert (tmp_path / "app.secret-id").stat().st_mode & 0o077 == 0

    (program,) = blocks("python")
    (tmp_path / "app.py").write_text(program)
    application = f"{shlex.quote(sys.executable)} app.py"
    assert typed(cluster, tmp_path, application) == "change-me\n"
    typed(cluster, tmp_path, change)
    assert cluster.play("build").changed == 0
    typed(cluster, tmp_path, 'holdfast token revoke "$BAO_TOKEN"')
    assert typed(cluster, tmp_path, application) == "two\n", "it needs no root token"

    (tmp_path / "app.yml").write_text(blocks("yaml")[1])
    playbook = f"{shlex.quote(sys.executable)} -m ansible playbook app.yml </dev/null"
    typed(cluster, tmp_path, f"ANSIBLE_COLLECTIONS_PATH={collections} {playbook}")
    assert (tmp_path / "app.password").read_text() == "two"
