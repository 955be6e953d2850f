# SPDX-License-Identifier: GPL-3.0-or-later
"""Clients that others have written, against real servers: `make gates GATE=clients` installs them and says where they are."""

from __future__ import annotations

import os
import pathlib
import sys
import typing as t

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "node"))

from tests.client.ways import WAYS, Cluster, Way, filled


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Cluster]:
    """The cluster of the tests of one file, as the last of them has left it."""
    settings = {"unsafe_allow_api_audit_creation": True, "telemetry": {"prometheus_retention_time": "1h", "disable_hostname": True}}
    with filled(tmp_path_factory.mktemp("cluster"), **settings) as found:
        yield found


@pytest.fixture(params=WAYS)
def way(three: Cluster, request: pytest.FixtureRequest) -> Way:
    """The test runs once for each."""
    return Way.to(three, request.param)


@pytest.fixture
def environment(tmp_path: pathlib.Path) -> dict[str, str]:
    """All of it that a client gets: nobody's token, address or proxy, and a home of its own."""
    (tmp_path / "home").mkdir()
    return {"PATH": os.environ["PATH"], "HOME": str(tmp_path / "home"), "LC_ALL": "C.UTF-8"}
