# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of a member that was stopped while a restore brought back an earlier key of the cluster port."""

from __future__ import annotations

import json

import pytest
from framework.broken_clusters import Victim
from framework.processes import FAST
from framework.products import IS_VAULT, LIVE
from framework.waiting import until

from tools.live_server import release
from tools.local_cluster import LocalCluster

if not LIVE:
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: none is restored", allow_module_level=True)

pytestmark = pytest.mark.gate
KEYRING = "sys/raw/core/raft/tls"
OPENBAO_SETTINGS = {"reading": {"disable_standby_reads": False}, "forwarding": {"disable_standby_reads": True}}
SETTINGS = {"forwarding": {}} if IS_VAULT else OPENBAO_SETTINGS


@pytest.fixture(params=SETTINGS)
def cluster(request, tmp_path):
    local = LocalCluster(tmp_path, str(release(LIVE, tmp_path)))
    local.variables = {
        "holdfast_node_storage_settings": FAST,
        "holdfast_node_settings": {"raw_storage_endpoint": True, **SETTINGS[request.param]},
    }
    yield local
    local.stop_all()


def read_keyring(victim: Victim) -> dict:
    return json.loads(victim.api("GET", KEYRING).json()["data"]["value"])


def rotate_cluster_key(victim: Victim) -> None:
    """Bring the daily rotation forward. A new leader replaces an old key within three minutes."""
    keyring = read_keyring(victim)
    keyring["keys"][0]["created_time"] = "2020-01-01T00:00:00Z"
    victim.api("PUT", KEYRING, {"value": json.dumps(keyring)})
    victim.api("PUT", "sys/step-down")
    until(lambda: read_keyring(victim)["active_key_id"] != keyring["active_key_id"], seconds=300)


def miss_a_restore(victim: Victim) -> str:
    """Restore a snapshot from before a rotation while a follower is stopped, and return that follower."""
    cluster = victim.cluster
    snapshot = f"holdfast_snapshot_file={cluster.state}/yesterday.snap"
    victim.api("POST", "sys/mounts/kv", {"type": "kv"})
    victim.api("POST", "kv/a", {"value": "restored"})
    cluster.play("snapshot", "-e", snapshot)
    rotate_cluster_key(victim)
    victim.api("POST", "kv/a", {"value": "undone"})
    host = victim.follower()
    index = victim.api("GET", "sys/leader").json()["raft_applied_index"]
    until(lambda: cluster.get("sys/leader", host)["raft_applied_index"] >= index)
    cluster.stop(host)
    cluster.play("restore", "-e", snapshot)
    return host


def test_build_and_status_name_the_lockout_and_its_remedy(cluster):
    cluster.play("build")
    victim = Victim(cluster)
    host = miss_a_restore(victim)
    cause = f"{host} at {cluster.url(host)} is locked out"

    output = " ".join(cluster.play("build", "-e", "holdfast_wait_timeout=20", fails=True).output.split())
    assert cause in output
    assert "Stop it now" in output
    assert "open that port" not in output

    victim.operator.repairs(cause)
    assert cluster.members() == {"n1": True, "n2": True, "n3": True}
    assert cluster.get("kv/a", host)["data"] == {"value": "restored"}
