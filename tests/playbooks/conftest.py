# SPDX-License-Identifier: GPL-3.0-or-later
"""Fixtures for running whole playbooks against real local servers. Each cluster has its own directory and ports."""

from __future__ import annotations

import typing as t

import pytest
from framework import ROOT

from tools.local_cluster import LocalCluster, build_archive


@pytest.fixture(scope="session")
def archive() -> str:
    """Build the server archive once, so that editing the sources during the run does not look like an upgrade."""
    return build_archive(ROOT / ".state" / "cache")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, archive: str) -> t.Iterator[LocalCluster]:
    """Provide a cluster that is not built yet. Stop and remove it after the tests."""
    found = LocalCluster(tmp_path_factory.mktemp("cluster"), archive)
    yield found
    if (found.state / "cluster").exists():
        found.clean()


@pytest.fixture(scope="module")
def filled(cluster: LocalCluster) -> None:
    """Build the cluster and store "kept" at `kv/a`."""
    cluster.play("build")
    session, base = cluster.session(), cluster.url("n1")
    session.post(f"{base}/v1/sys/mounts/kv", json={"type": "kv"}, timeout=20).raise_for_status()
    session.post(f"{base}/v1/kv/a", json={"v": "kept"}, timeout=20).raise_for_status()
