# SPDX-License-Identifier: GPL-3.0-or-later
"""Fixtures for running whole playbooks against real local servers. Each cluster has its own directory and ports."""

from __future__ import annotations

import shutil
import typing as t

import pytest
from framework import ROOT
from framework.prepared import PreparedCluster

from tools.local_cluster import LocalCluster, build_archive


@pytest.fixture(scope="session")
def archive() -> str:
    """Build the server archive once, so that editing the sources during the run does not look like an upgrade."""
    return build_archive(ROOT / ".state" / "cache")


@pytest.fixture(scope="session")
def prepared(tmp_path_factory: pytest.TempPathFactory, archive: str) -> PreparedCluster:
    return PreparedCluster(tmp_path_factory.mktemp("prepared"), archive)


@pytest.fixture(scope="module")
def cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, archive: str
) -> t.Iterator[LocalCluster]:
    """Provide a cluster that is not built yet, or the prepared one if the file has the marker `prepared`."""
    if request.node.get_closest_marker("prepared"):
        with request.getfixturevalue("prepared").running() as running:
            yield running
        return
    unbuilt = LocalCluster(tmp_path_factory.mktemp("cluster"), archive)
    yield unbuilt
    unbuilt.stop_all()
    if not request.session.testsfailed:
        shutil.rmtree(unbuilt.state, ignore_errors=True)  # Each cluster takes 200 MB.


@pytest.fixture
def built_cluster(prepared: PreparedCluster) -> t.Iterator[LocalCluster]:
    """Provide the prepared cluster to a single test."""
    with prepared.running() as running:
        yield running
