# SPDX-License-Identifier: GPL-3.0-or-later
"""A cluster that unseals itself from its first day to its last."""

from __future__ import annotations

import stat

import pytest
from local_cluster import LocalCluster

pytestmark = pytest.mark.slow


def test_the_key_is_kept_before_there_is_a_cluster_and_stays_with_its_last_snapshot(cluster: LocalCluster) -> None:
    cluster.variables = {"holdfast_seal": {"static": {}}}
    assert cluster.play("build", "--check").changed > 0
    recap = cluster.play("build", "-vvv", "--diff")
    key = cluster.shares_file.with_name("seal.key")
    text = key.read_text()
    assert (len(text), stat.S_IMODE(key.stat().st_mode)) == (64, 0o600)
    assert text not in recap.output
    assert cluster.play("build").changed == 0
    away = key.rename(cluster.state / "away")
    assert "is not on this controller, and the servers unseal themselves" in " ".join(cluster.play("build", fails=True).output.split())
    away.rename(key)
    snapshots = ("-e", f"holdfast_snapshot_dir={cluster.state}/snapshots")
    said = " ".join(cluster.play("decommission", "-e", "holdfast_confirm=local", *snapshots).output.split())
    (kept,) = (cluster.state / "snapshots").glob("*.seal.key")
    assert kept.read_text() == text
    assert f"with the key in {kept} (mode 0600): copy it to secrets/seal.key before you build" in said
    assert not key.exists()
