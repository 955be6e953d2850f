# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a rekey after a key holder leaves, and of migration to auto-unseal and back.

The tests depend on each other.
"""

from __future__ import annotations

import json
import os
import pathlib
import signal

import pytest
from framework.waiting import until

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.prepared
NAMES = ("n1", "n2", "n3")


def kept(cluster: LocalCluster) -> str:
    """Return the stored secret, as read from each server."""
    (found,) = {json.dumps(cluster.get("kv/a", name)["data"]) for name in NAMES}
    return found


def seals(cluster: LocalCluster) -> set[tuple[str, bool, bool]]:
    """Return the distinct combinations of seal type, sealed state and pending migration among the servers."""
    told = [cluster.session().get(f"{cluster.url(name)}/v1/sys/seal-status", timeout=20).json() for name in NAMES]
    return {(one["type"], one["sealed"], one["migration"]) for one in told}


def test_rekey_replaces_the_unseal_keys(cluster: LocalCluster) -> None:
    old = json.loads(cluster.shares_file.read_text())
    before = {"-e": f"holdfast_snapshot_file={cluster.state}/before.snap"}
    cluster.play("snapshot", *next(iter(before.items())))
    assert cluster.play("rekey", "--check").changed > 0
    assert json.loads(cluster.shares_file.read_text()) == old
    pids = [cluster.pid(name) for name in NAMES]
    recap = cluster.play(
        "rekey", "-vvv", "--diff", "-e", "holdfast_secret_shares=3", "-e", "holdfast_secret_threshold=2"
    )
    new = json.loads(cluster.shares_file.read_text())
    assert (len(new["keys_base64"]), new["root_token"]) == (3, old["root_token"])
    assert not [
        share
        for share in [*old["keys_base64"], *new["keys_base64"], *old["keys"], *new["keys"]]
        if share in recap.output
    ]
    assert pids == [cluster.pid(name) for name in NAMES]
    assert cluster.get("sys/key-status")["data"]["term"] > 1
    assert cluster.play("rolling_restart").changed > 0, "with the new shares"
    assert kept(cluster) == '{"v": "kept"}'


@pytest.mark.gate
def test_a_snapshot_from_before_the_rekey_opens_with_the_old_keys(cluster: LocalCluster) -> None:
    wish = ("-e", f"holdfast_snapshot_file={cluster.state}/before.snap")
    if not (cluster.state / "before.snap").exists():  # The release checks do not run the previous test.
        cluster.play("snapshot", *wish)
        cluster.play("rekey")
    (former,) = pathlib.Path(cluster.state).glob("**/before-rekey-*.keys.json")
    said = " ".join(cluster.play("restore", *wish, fails=True).output.split())
    assert "holdfast_restore_shares_file" in said, said
    cluster.play("restore", *wish, "-e", f"holdfast_restore_shares_file={former}")
    assert kept(cluster) == '{"v": "kept"}'
    cluster.play("rolling_restart")


@pytest.mark.gate
def test_migration_to_a_static_seal(cluster: LocalCluster) -> None:
    cluster.variables = {"holdfast_seal": {"static": {}}}
    cluster.play("build")
    assert seals(cluster) == {("static", False, False)}
    assert cluster.play("build").changed == 0
    for name in NAMES:  # Simulate a power failure. The supervisors restart the servers.
        os.kill(cluster.pid(name), signal.SIGKILL)
    until(lambda: kept(cluster) == '{"v": "kept"}')
    assert seals(cluster) == {("static", False, False)}


@pytest.mark.gate
def test_migration_back_to_a_shamir_seal(cluster: LocalCluster) -> None:
    cluster.variables = {"holdfast_seal": {"static": {"disabled": True}}}
    cluster.play("build")
    assert seals(cluster) == {("shamir", False, False)}
    cluster.variables = {}
    cluster.play("build")
    assert seals(cluster) == {("shamir", False, False)}
    assert kept(cluster) == '{"v": "kept"}'
