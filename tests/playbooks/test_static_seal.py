# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a cluster that uses a static seal for its whole lifecycle."""

from __future__ import annotations

import pathlib
import shutil
import stat

import pytest

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate  # CI has a static seal in test_rekey_playbook.py and test_seal_key_rotation.py.


def test_the_seal_key_is_stored_before_init_and_archived_with_the_last_snapshot(cluster: LocalCluster) -> None:
    cluster.variables = {"holdfast_seal": {"static": {}}}
    assert cluster.play("build", "--check").changed > 0
    recap = cluster.play("build", "-vvv", "--diff")
    key = cluster.shares_file.with_name("seal.key")
    text = key.read_text()
    assert (len(text), stat.S_IMODE(key.stat().st_mode)) == (64, 0o600)
    assert text not in recap.output
    summary = " ".join(recap.output.split())
    for line in (
        "recovery keys: proven",
        "seal key: proven",
        f"back up {key}: seal key",
        f"back up {cluster.shares_file}: recovery keys",
    ):
        assert line in summary
    assert cluster.play("build").changed == 0
    away = key.rename(cluster.state / "away")
    assert "is not on this controller, and the servers unseal themselves" in " ".join(
        cluster.play("build", fails=True).output.split()
    )
    away.rename(key)
    snapshots = ("-e", f"holdfast_snapshot_dir={cluster.state}/snapshots")
    said = " ".join(cluster.play("decommission", "-e", "holdfast_confirm=local", *snapshots).output.split())
    (kept,) = (cluster.state / "cluster-old-keys").glob("*.seal.key")
    assert kept.read_text() == text
    assert f"with the key in {kept} (mode 0600): copy it to secrets/seal.key before you build" in said
    assert not key.exists()
    assert [path.suffix for path in (cluster.state / "snapshots").iterdir()] == [".snap"]


def test_the_last_snapshot_is_restored_with_the_saved_keys(cluster: LocalCluster) -> None:
    (snapshot,) = (cluster.state / "snapshots").iterdir()
    saved = cluster.state / "cluster-old-keys" / snapshot.name
    cluster.shares_file.parent.mkdir(parents=True)
    shutil.copy(f"{saved}.seal.key", cluster.shares_file.with_name("seal.key"))
    cluster.play("build")
    restored = cluster.play(
        "restore", "-e", f"holdfast_snapshot_file={snapshot}", "-e", f"holdfast_restore_shares_file={saved}.keys.json"
    )
    assert "recovery keys: proven" in restored.output
    assert cluster.shares_file.read_text() == pathlib.Path(f"{saved}.keys.json").read_text()
