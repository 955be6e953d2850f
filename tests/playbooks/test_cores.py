# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a cluster's lifecycle with the oldest and newest supported ansible-core.

The gate `core` covers the versions in between.
"""

from __future__ import annotations

import pathlib
import sys

import pytest

from tools.local_cluster import LocalCluster
from tools.release import checks

pytestmark = pytest.mark.gate

NEEDS = ("requests", "cryptography")


@pytest.mark.parametrize("version", [min(checks.CORES, key=checks.number), max(checks.CORES, key=checks.number)])
def test_the_cluster_lifecycle_works(version: str, tmp_path: pathlib.Path, archive: str) -> None:
    python = checks.python_for(version)
    if not python:
        pytest.skip(f"ansible-core {version} needs Python {checks.CORES[version][0]}, which is not on this machine")
    cluster = LocalCluster(tmp_path, archive)
    hosts = ("-e", f"holdfast_node_python='{sys.executable}'")  # The archive was built for this interpreter.
    cluster.programs = checks.venv(f"play-{version}", f"ansible-core=={version}.*", *NEEDS, python=python)
    snapshots = tmp_path / "cluster-snapshots"
    try:
        assert cluster.play("build", *hosts).changed > 0
        assert cluster.members() == {"n1": True, "n2": True, "n3": True}
        assert cluster.play("upgrade", *hosts).changed == 2  # a snapshot, and its directory
        cluster.play("snapshot", *hosts, "-e", "holdfast_snapshot_keep=1")
        assert len(list(snapshots.iterdir())) == 1
        old_pid = cluster.pid("n1")
        assert "restart lock on the host" not in cluster.play("rolling_restart", *hosts).output
        assert cluster.pid("n1") != old_pid
        assert list(tmp_path.glob("cluster/etc/*/turn"))
        cluster.play("status", *hosts)
        cluster.play("decommission", *hosts, "-e", "holdfast_confirm=local")
        assert len(list(snapshots.glob("*.snap"))) == 2
    finally:
        if (tmp_path / "cluster").exists():
            cluster.play("clean", *hosts)


def test_an_unsupported_ansible_core_is_refused(tmp_path: pathlib.Path) -> None:
    """Debian 12's version is rejected before any task runs, with instructions for installing a newer one."""
    cluster = LocalCluster(tmp_path)
    cluster.programs = checks.venv("play-2.14", "ansible-core==2.14.*", *NEEDS)
    for playbook in ("build", "snapshot"):
        said = cluster.play(playbook, fails=True).output
        assert "ERROR! this is ansible-core 2.14." in said
        assert "python3 -m venv" in said
        assert "TASK" not in said
