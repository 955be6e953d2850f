# SPDX-License-Identifier: GPL-3.0-or-later
"""Fixtures for testing third-party clients against real servers.

`make gates GATE=clients` installs the clients and passes their paths.
"""

from __future__ import annotations

import os
import pathlib
import sys
import typing as t

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "node"))

from tests.client.ways import WAYS, Cluster, Way, filled, fresh


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Cluster]:
    """Provide a cluster that all tests in a file share, without resetting it between them."""
    settings = {
        "unsafe_allow_api_audit_creation": True,
        "telemetry": {"prometheus_retention_time": "1h", "disable_hostname": True},
    }
    with filled(tmp_path_factory.mktemp("cluster"), **settings) as found:
        yield found


@pytest.fixture(params=WAYS)
def way(three: Cluster, request: pytest.FixtureRequest) -> Way:
    """Run the test once for each way of reaching the cluster."""
    return Way.to(three, request.param)


@pytest.fixture
def environment(tmp_path: pathlib.Path) -> dict[str, str]:
    """Return a client's whole environment, with its own home directory and no inherited token, address or proxy."""
    (tmp_path / "home").mkdir()
    return {"PATH": os.environ["PATH"], "HOME": str(tmp_path / "home"), "LC_ALL": "C.UTF-8"}


@pytest.fixture
def pki(three: Cluster) -> str:
    """Return the path of a new PKI mount with a root CA and the role `web`."""
    three.mend()
    path, root = fresh(), three.root()
    root.sys.enable_secrets_engine("pki", path)
    root.write_data(f"{path}/root/generate/internal", data={"common_name": "Root", "key_type": "ec"})
    root.write_data(
        f"{path}/roles/web", data={"allowed_domains": "example.com", "allow_subdomains": True, "key_type": "ec"}
    )
    return path
