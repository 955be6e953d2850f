# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of an upgrade between Vault releases, including the point after which rollback is unsafe."""

from __future__ import annotations

import pathlib
import shutil

import pytest

from tools.live_server import OLDER, VERSION, installed, release
from tools.local_cluster import LocalCluster

# Invalid settings that keep n1, the original leader, from starting.
BROKEN = "{{ {'default_lease_ttl': '24h', 'max_lease_ttl': '1h'} if inventory_hostname == 'n1' else {} }}"


@pytest.mark.gate
@pytest.mark.skipif(
    not shutil.which("micromamba") and not shutil.which("conda"),
    reason="there is no micromamba or conda to install Vault with",
)
def test_the_last_leader_fails_and_stays_down_until_it_is_corrected(tmp_path: pathlib.Path) -> None:
    cluster = LocalCluster(tmp_path)
    before, after = (str(release(installed(version), tmp_path)) for version in (OLDER, VERSION))
    cluster.variables = {"holdfast_release": before}
    try:
        cluster.play("build")
        assert cluster.leader() == "n1"
        cluster.variables = {"holdfast_release": after, "holdfast_node_settings": BROKEN, "holdfast_wait_timeout": 30}
        said = " ".join(cluster.play("upgrade", fails=True).output.split())
        assert "and stays down. It was not rolled back, because the old version cannot follow" in said
        assert "cannot have DefaultLeaseTTL larger than MaxLeaseTTL" in said
        session = cluster.session()
        versions = [
            session.get(f"{cluster.url(name)}/v1/sys/seal-status", timeout=20).json()["version"]
            for name in ("n2", "n3")
        ]
        assert versions == [VERSION, VERSION]
        cluster.variables = {"holdfast_release": before}
        assert f"is Vault {OLDER}, but the leader runs {VERSION}" in " ".join(
            cluster.play("build", fails=True).output.split()
        )
        cluster.variables = {"holdfast_release": after}
        cluster.play("build")
        # n1 does not learn the leader immediately.
        assert cluster.members("n2") == {"n1": True, "n2": True, "n3": True}
    finally:
        cluster.variables = {}
        cluster.clean()
        for path in tmp_path.glob("*.zip"):
            path.unlink()
