# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the commands in docs/first-cluster.md, from the build to a program that reads a secret."""

from __future__ import annotations

import pathlib
import re
import shlex
import shutil
import subprocess
import sys

import pytest
from local_cluster import ROOT, LocalCluster

PAGE = (ROOT / "docs" / "first-cluster.md").read_text()


def blocks(language: str) -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", PAGE)


@pytest.fixture(scope="module")
def place(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Provide the working directory for the commands."""
    return tmp_path_factory.mktemp("reader")


def typed(cluster: LocalCluster, place: pathlib.Path, command: str) -> str:
    """Run a command in a shell that has sourced the cluster's environment file, and return its output."""
    source = f". {shlex.quote(str(cluster.state / 'cluster' / 'env'))}"
    done = subprocess.run(["sh", "-ec", f"{source}\n{command}"], cwd=place, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


def test_the_tutorial_builds_a_cluster_and_reads_a_secret(cluster: LocalCluster, place: pathlib.Path) -> None:
    cluster.play("build")
    lines = [line for block in blocks("console") for line in block.splitlines()]
    assert lines[0].startswith("ansible-playbook ")
    for line in lines[1:]:
        if not line.startswith("curl "):
            typed(cluster, place, line)
    (program,) = blocks("python")
    (place / "app.py").write_text(program)
    assert typed(cluster, place, f"{shlex.quote(sys.executable)} app.py") == "one\n"
    typed(cluster, place, 'holdfast token revoke "$BAO_TOKEN"')
    assert typed(cluster, place, f"{shlex.quote(sys.executable)} app.py") == "one\n", "it outlives the root token"


@pytest.mark.skipif(shutil.which("curl") is None, reason="curl is not installed")
def test_curl_then_reads_the_secret(cluster: LocalCluster, place: pathlib.Path) -> None:
    (command,) = [line for block in blocks("console") for line in block.splitlines() if line.startswith("curl ")]
    assert '"password":"one"' in typed(cluster, place, command).replace(" ", "")
