# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a cluster's lifecycle with the oldest and newest supported ansible-core.

The gate `core` covers the versions in between.
"""

from __future__ import annotations

import pathlib
import re
import sys
import typing as t

import pytest

from tools.local_cluster import LocalCluster, Recap
from tools.release import checks

pytestmark = pytest.mark.gate

NEEDS = ("requests", "cryptography")
SECRET = "planted-access-key"
MASK = re.compile(r"\$REDACTED\$|\*{8}")
HEADING = re.compile(r"(PLAY|TASK|RUNNING HANDLER) .* \*+")


class CheckedCluster(LocalCluster):
    def play(self, playbook: str, *arguments: str, **options: t.Any) -> Recap:
        """Run a playbook, and check that its output has no secret and no masked word."""
        python = f"holdfast_node_python='{sys.executable}'"  # The archive was built for this interpreter.
        recap = super().play(playbook, "-e", python, "--diff", *arguments, **options)
        assert SECRET not in recap.output
        lines = [line.rstrip("*") if HEADING.fullmatch(line) else line for line in recap.output.splitlines()]
        assert [line for line in lines if MASK.search(line)] == []
        return recap


@pytest.mark.parametrize("version", [min(checks.CORES, key=checks.number), max(checks.CORES, key=checks.number)])
def test_the_cluster_lifecycle_works(version: str, tmp_path: pathlib.Path, archive: str) -> None:
    python = checks.python_for(version)
    if not python:
        pytest.skip(f"ansible-core {version} needs Python {checks.CORES[version][0]}, which is not on this machine")
    cluster = CheckedCluster(tmp_path, archive)
    cluster.variables = {
        "holdfast_seal": {"static": {"current_key_id": "local"}},  # That is also the cluster's name.
        "holdfast_audit": [
            {"type": "file", "options": {"file_path": f"{tmp_path}/audit/{{{{ inventory_hostname }}}}.log"}}
        ],
        "holdfast_environment": {"GOMAXPROCS": 2, "AWS_SECRET_ACCESS_KEY": SECRET},
    }
    cluster.programs = checks.venv(f"play-{version}", f"ansible-core=={version}.*", *NEEDS, python=python)
    snapshots = tmp_path / "cluster-snapshots"
    try:
        assert cluster.play("build").changed > 0
        assert cluster.members() == {"n1": True, "n2": True, "n3": True}
        assert cluster.play("upgrade").changed == 2  # a snapshot, and its directory
        cluster.play("snapshot", "-e", "holdfast_snapshot_keep=1")
        (snapshot,) = snapshots.iterdir()
        old_pid = cluster.pid("n1")
        assert "restart lock on the host" not in cluster.play("rolling_restart").output
        assert cluster.pid("n1") != old_pid
        assert list(tmp_path.glob("cluster/etc/*/turn"))
        cluster.play("status")
        cluster.play("restore", "-e", f"holdfast_snapshot_file={snapshot}", "-e", "holdfast_confirm=local")
        cluster.play("decommission", "-e", "holdfast_confirm=local")
        assert len(list(snapshots.glob("*.snap"))) == 3
    finally:
        if (tmp_path / "cluster").exists():
            cluster.play("clean")


def test_an_unsupported_ansible_core_is_refused(tmp_path: pathlib.Path) -> None:
    """Debian 12's version is rejected before any task runs, with instructions for installing a newer one."""
    cluster = LocalCluster(tmp_path)
    cluster.programs = checks.venv("play-2.14", "ansible-core==2.14.*", *NEEDS)
    for playbook in ("build", "snapshot"):
        said = cluster.play(playbook, fails=True).output
        assert "ERROR! this is ansible-core 2.14." in said
        assert "python3 -m venv" in said
        assert "TASK" not in said
