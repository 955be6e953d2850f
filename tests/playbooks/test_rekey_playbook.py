# SPDX-License-Identifier: GPL-3.0-or-later
"""A keeper leaves, and later the cluster is to unseal itself. The tests build on one another, in this order."""

from __future__ import annotations

import json
import os
import pathlib
import signal
import time

import pytest
from local_cluster import LocalCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("filled")]
NAMES = ("n1", "n2", "n3")


def kept(cluster: LocalCluster) -> str:
    """What the cluster has stored, asked at each server."""
    (found,) = {json.dumps(cluster.get("kv/a", name)["data"]) for name in NAMES}
    return found


def seals(cluster: LocalCluster) -> set[tuple[str, bool, bool]]:
    """Kind of the seal, whether it is sealed, and whether it is to get another one, of all servers."""
    told = [cluster.session().get(f"{cluster.url(name)}/v1/sys/seal-status", timeout=20).json() for name in NAMES]
    return {(one["type"], one["sealed"], one["migration"]) for one in told}


def test_a_keeper_leaves(cluster: LocalCluster) -> None:
    old = json.loads(cluster.shares_file.read_text())
    before = {"-e": f"holdfast_snapshot_file={cluster.state}/before.snap"}
    cluster.play("snapshot", *next(iter(before.items())))
    assert cluster.play("rekey", "--check").changed > 0
    assert json.loads(cluster.shares_file.read_text()) == old
    pids = [cluster.pid(name) for name in NAMES]
    recap = cluster.play("rekey", "-vvv", "--diff", "-e", "holdfast_secret_shares=3", "-e", "holdfast_secret_threshold=2")
    new = json.loads(cluster.shares_file.read_text())
    assert (len(new["keys_base64"]), new["root_token"]) == (3, old["root_token"])
    assert not [share for share in [*old["keys_base64"], *new["keys_base64"], *old["keys"], *new["keys"]] if share in recap.output]
    assert pids == [cluster.pid(name) for name in NAMES]
    assert cluster.get("sys/key-status")["data"]["term"] > 1
    assert cluster.play("rolling_restart").changed > 0, "with the new shares"
    assert kept(cluster) == '{"v": "kept"}'


@pytest.mark.gate
def test_a_snapshot_from_before_opens_with_the_shares_from_before(cluster: LocalCluster) -> None:
    (former,) = pathlib.Path(cluster.state).glob("**/before-rekey-*.keys.json")
    wish = ("-e", f"holdfast_snapshot_file={cluster.state}/before.snap")
    said = " ".join(cluster.play("restore", *wish, fails=True).output.split())
    assert "holdfast_restore_shares_file" in said, said
    cluster.play("restore", *wish, "-e", f"holdfast_restore_shares_file={former}")
    assert kept(cluster) == '{"v": "kept"}'
    cluster.play("rolling_restart")


def test_the_servers_unseal_themselves_from_now_on(cluster: LocalCluster) -> None:
    cluster.variables = {"holdfast_seal": {"static": {}}}
    cluster.play("build")
    assert seals(cluster) == {("static", False, False)}
    assert cluster.play("build").changed == 0
    for name in NAMES:  # as when the power fails; their supervisors start them again
        os.kill(cluster.pid(name), signal.SIGKILL)
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        try:
            if kept(cluster) == '{"v": "kept"}':
                break
        except OSError:
            time.sleep(0.2)
    assert seals(cluster) == {("static", False, False)}


@pytest.mark.gate
def test_they_have_unseal_shares_again(cluster: LocalCluster) -> None:
    cluster.variables = {"holdfast_seal": {"static": {"disabled": True}}}
    cluster.play("build")
    assert seals(cluster) == {("shamir", False, False)}
    cluster.variables = {}
    cluster.play("build")
    assert seals(cluster) == {("shamir", False, False)}
    assert kept(cluster) == '{"v": "kept"}'
