# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a second site of OpenBao or Vault, with unseal keys."""

from __future__ import annotations

import os
import re
import subprocess

import pytest
from framework import quorum_loss, sites
from framework.processes import FAST
from framework.products import IS_VAULT, STANDBY_READS
from framework.waiting import until

from tools.live_server import release
from tools.local_cluster import LocalCluster

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: no cluster of it is built", allow_module_level=True
    )

pytestmark = pytest.mark.gate


@pytest.fixture
def cluster(tmp_path):
    local = LocalCluster(tmp_path, str(release(os.environ["BAO_BIN"], tmp_path)))
    local.variables = {"holdfast_node_storage_settings": FAST}
    yield local
    local.stop_all()


def test_a_standby_site_takes_over_or_is_refused(cluster):
    if subprocess.check_output([os.environ["BAO_BIN"], "version"]).startswith(b"Vault"):
        sites.use_zones(cluster, "west")
        assert "non-voters only in its Enterprise edition" in sites.play(cluster, "build", fails=True)
        return
    cluster.variables["holdfast_node_settings"] = STANDBY_READS  # The restore then reloads the non-voters.
    sites.switch_over(cluster)
    metrics = cluster.session().get(f"{cluster.url('n2')}/v1/sys/metrics?format=prometheus", timeout=20).text
    indexes = [line for line in metrics.splitlines() if line.startswith("vault_raft_storage_stats_applied_index")]
    assert 'peer_id="n2"' in indexes[0], "the alert HoldfastNoStandby needs this series"

    # OpenBao keeps its list of non-voters in the data, so this snapshot has the roles from before the switchover.
    cluster.play("restore", "-e", f"holdfast_snapshot_file={cluster.state}/west.snap")
    states = cluster.get("sys/storage/raft/autopilot/state")["data"]["servers"]
    assert {name: state["node_type"] == "voter" for name, state in states.items()} == sites.EAST_VOTES
    sites.fail_over_and_return(cluster)


@pytest.mark.skipif(IS_VAULT, reason="Vault has no non-voters without a licence")
def test_a_restore_that_removes_its_token_keeps_the_roles(cluster):
    sites.switch_over(cluster)
    response = cluster.session().post(f"{cluster.url('n1')}/v1/auth/token/create", json={}, timeout=20)
    cluster.variables["holdfast_token"] = response.json()["auth"]["client_token"]
    sites.use_zones(cluster, "east")
    snapshot = f"holdfast_snapshot_file={cluster.state}/west.snap"
    output = sites.play(cluster, "restore", "-e", snapshot, "-e", "holdfast_override=newer_token")
    assert "other non-voters" not in output
    assert cluster.members() == sites.EAST_VOTES


def test_a_minority_of_the_voters_takes_over(cluster):
    sites.use_zones(cluster, "")
    assert "the loss of the zone west would end the quorum" in sites.play(cluster, "build")
    quorum_loss.write(cluster, "n1", "sys/step-down", {})  # The site that will be lost leads.
    until(lambda: any(cluster.get("sys/leader", name).get("is_self") for name in ("n2", "n3")))
    quorum_loss.write(cluster, "n1", "sys/mounts/before", {"type": "kv"})
    for name in ("n2", "n3"):
        cluster.stop(name)
    quorum_loss.disconnect(cluster, "n2", "n3")
    quorum_loss.wait_for_no_leader(cluster, "n1")
    refusal = cluster.play("recover_quorum", *quorum_loss.CONFIRMED, "-e", "holdfast_remove=n2,n3", fails=True).output
    advice = re.search(r"as (\S+) for n1 in the inventory\. Run: (.*)", refusal)
    assert advice, refusal
    address, command = advice.groups()
    subprocess.run(command, shell=True, env=cluster.environment, stdin=subprocess.DEVNULL, check=True)
    quorum_loss.write(cluster, "n1", "sys/mounts/after", {"type": "kv"})
    sites.use_zones(cluster, "")
    assert "the lost servers may take it back" in sites.play(cluster, "build", "--limit", "n1", fails=True)
    cluster.variables["holdfast_node_cluster_addr"] = f"{{{{ '' if node_number else '{address}' }}}}"
    assert "n2, n3: no longer in the cluster" in sites.play(cluster, "build", "--limit", "n2,n3", fails=True)

    sites.use_one_site(cluster, "n2", "n3")  # The old site starts again, and knows nothing of the recovery.
    cluster.play("build")
    sites.use_zones(cluster, "")
    assert "n1 leads the recovered side" in sites.play(cluster, "status", "-e", "holdfast_remove=n2,n3", fails=True)
    cluster.play("recover_quorum", *quorum_loss.CONFIRMED)
    assert cluster.members() == {"n1": True, "n2": True, "n3": True}
    assert "after/" in cluster.get("sys/mounts", "n3")["data"]
