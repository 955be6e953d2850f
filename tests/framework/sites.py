# SPDX-License-Identifier: GPL-3.0-or-later
"""Scenarios of a standby site on a local cluster, in which n1 is one site, and n2 and n3 are the other."""

from __future__ import annotations

import json

from framework.quorum_loss import CONFIRMED, copies, disconnect, wait_for_no_leader, write
from framework.waiting import until
from tools.local_cluster import LocalCluster

EAST_VOTES = {"n1": True, "n2": False, "n3": False}
WEST_VOTES = {"n1": False, "n2": True, "n3": True}


def play(cluster: LocalCluster, *arguments: str, fails: bool = False) -> str:
    return " ".join(cluster.play(*arguments, fails=fails).output.split())


def use_zones(cluster: LocalCluster, active: str, moved: bool = False) -> None:
    """Write the inventory. With `moved`, the western servers have another cluster port."""
    cluster.use_hosts("n1", "n2", "n3")
    inventory = json.loads(cluster.inventory.read_text())
    inventory["all"]["vars"]["holdfast_active_zone"] = active
    for name, values in inventory["all"]["children"]["holdfast"]["hosts"].items():
        values["holdfast_zone"] = "east" if name == "n1" else "west"
        if moved and name != "n1":
            values["holdfast_node_cluster_addr"] = cluster.url(f"n{int(name[1]) + 2}")
    cluster.inventory.write_text(json.dumps(inventory))


def use_one_site(cluster: LocalCluster, *hosts: str) -> None:
    """Write the inventory of a controller that knows only these hosts, and no zones."""
    cluster.use_hosts(*hosts)
    inventory = json.loads(cluster.inventory.read_text())
    inventory["all"]["vars"].update(holdfast_zone="", holdfast_active_zone="")
    cluster.inventory.write_text(json.dumps(inventory))


def switch_over(cluster: LocalCluster) -> None:
    """Build the cluster in the west, save a snapshot, and move the votes to the east."""
    use_zones(cluster, "west")
    assert "active zone: west; standby lag in log entries: n1" in play(cluster, "build")
    assert cluster.members() == WEST_VOTES
    write(cluster, "n2", "sys/mounts/kv", {"type": "kv"})
    cluster.play("snapshot", "-e", f"holdfast_snapshot_file={cluster.state}/west.snap")

    use_zones(cluster, "east")
    assert "holdfast_confirm=local" in play(cluster, "build", fails=True)
    assert cluster.members() == WEST_VOTES
    cluster.play("build", *CONFIRMED)
    assert cluster.members() == EAST_VOTES


def fail_over_and_return(cluster: LocalCluster) -> None:
    """Lose the east, and take it back while it leads its own copy."""
    write(cluster, "n1", "kv/before", {"v": "1"})
    index = cluster.get("sys/leader")["raft_applied_index"]
    until(lambda: cluster.get("sys/leader", "n3")["raft_applied_index"] >= index)
    cluster.stop("n1")
    use_zones(cluster, "west", moved=True)
    disconnect(cluster, "n1")
    wait_for_no_leader(cluster, "n2")
    cluster.play("recover_quorum", *CONFIRMED, "-e", "holdfast_remove=n1")
    assert cluster.members("n2") == {"n2": True, "n3": True}
    write(cluster, "n2", "kv/after", {"v": "2"})

    use_zones(cluster, "west", moved=True)
    assert "n1: no longer in the cluster" in play(cluster, "build", fails=True)
    use_one_site(cluster, "n1")  # A controller in the east knows nothing of the failover.
    cluster.play("build")
    use_zones(cluster, "west", moved=True)
    assert "leads the recovered side, and n1 leads the old one" in play(cluster, "status", fails=True)
    assert "The cluster has two leaders" in play(cluster, "build", "--check", fails=True)

    pids = [cluster.pid("n2"), cluster.pid("n3")]
    cluster.play("recover_quorum", *CONFIRMED)
    assert cluster.members() == WEST_VOTES
    assert [cluster.get(path)["data"]["v"] for path in ("kv/before", "kv/after")] == ["1", "2"]
    assert len(copies(cluster, "n1")) == 1
    assert [cluster.pid("n2"), cluster.pid("n3")] == pids
