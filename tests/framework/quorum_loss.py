# SPDX-License-Identifier: GPL-3.0-or-later
"""Scenarios of quorum loss on a local cluster, which the tests run for each product."""

from __future__ import annotations

import hashlib
import json
import pathlib
import shutil
import subprocess

import requests

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, kind_of
from framework.waiting import until
from tools.local_cluster import LocalCluster

CONFIRMED = ("-e", "holdfast_confirm=local")
# The tasks at which a run is killed, each with the output line to wait for.
RECOVERED = ("Make the survivor the only voter", "changed: [n")
STEPS = [
    ("Stop and disable the servers", "changed: [n"),
    ("Move the data of the other servers aside", ""),
    ("Move the data of the other servers aside", "changed: [n"),
    RECOVERED,
    ("Unseal the servers that have data", ""),
    ("Compare the membership with the plan", ""),
    ("Let every server join", "changed: [n"),
    ("Save the snapshot", ""),
    ("Read the state of the cluster", ""),
]


def data_of(cluster: LocalCluster, name: str) -> pathlib.Path:
    return cluster.state / "cluster" / "lib" / name


def copies(cluster: LocalCluster, name: str) -> list[pathlib.Path]:
    return sorted(data_of(cluster, name).glob("before-recovery-*"))


def checksums(directory: pathlib.Path) -> dict[pathlib.Path, str]:
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in directory.rglob("*") if path.is_file()}


def write(cluster: LocalCluster, name: str, path: str, body: dict[str, str]) -> None:
    """Send a write to a server, and repeat it until the cluster has a leader."""
    until(lambda: cluster.session().post(f"{cluster.url(name)}/v1/{path}", json=body, timeout=20).ok)


def destroy(cluster: LocalCluster, name: str) -> None:
    """Stop a server, and delete its data directory."""
    cluster.stop(name)
    shutil.rmtree(data_of(cluster, name))


def disconnect(cluster: LocalCluster, *names: str) -> None:
    """Make Ansible connect to these stopped servers' own ports with SSH, so that their hosts cannot be reached."""
    assert cluster.inventory is not None
    inventory = json.loads(cluster.inventory.read_text())
    for name in names:
        port = int(cluster.url(name).rpartition(":")[2])
        inventory["all"]["children"]["holdfast"]["hosts"][name].update(
            ansible_connection="ssh", ansible_host="127.0.0.1", ansible_port=port
        )
    cluster.inventory.write_text(json.dumps(inventory))


def wait_for_no_leader(cluster: LocalCluster, name: str) -> None:
    until(lambda: not cluster.get("sys/leader", name).get("is_self"))


def lose_two_of_four(cluster: LocalCluster) -> tuple[str, ...]:
    """Build four servers and lose n1 and n3.

    Of the survivors, only n4 has `kv/late`. Return the arguments for the recovery.
    """
    cluster.use_hosts("n1", "n2", "n3", "n4")
    cluster.play("build")
    write(cluster, "n1", "sys/mounts/kv", {"type": "kv"})
    cluster.stop("n2")
    write(cluster, "n1", "kv/late", {"v": "kept"})  # The quorum is three, so this is on n4 when it is acknowledged.
    for name in ("n3", "n1"):
        cluster.stop(name)
    disconnect(cluster, "n1", "n3")
    wait_for_no_leader(cluster, "n4")
    return (*CONFIRMED, "-e", "holdfast_remove=n1,n3")


def check_preview(cluster: LocalCluster) -> None:
    """Check the refusal and the table for the cluster of `lose_two_of_four`, and that neither run changes anything."""
    before, pid = checksums(data_of(cluster, "n2")), cluster.pid("n4")
    refused = cluster.play("recover_quorum", *CONFIRMED, fails=True)
    assert "n1, n3 cannot be reached" in " ".join(refused.output.split())
    shown = cluster.play("recover_quorum", "--check", "-e", "holdfast_remove=n1,n3").output
    rows = {
        line.split()[1]: line.split() for line in shown.splitlines() if line.split()[:2] in (["-", "n2"], ["-", "n4"])
    }
    assert " ".join(rows["n4"][5:]) == "becomes the only voter"
    assert int(rows["n4"][4]) > int(rows["n2"][4]) > 0
    assert (checksums(data_of(cluster, "n2")), cluster.pid("n4"), copies(cluster, "n4")) == (before, pid, [])


def check_recovered(cluster: LocalCluster, arguments: tuple[str, ...]) -> None:
    """Finish the recovery of the cluster of `lose_two_of_four`, and check its result."""
    said = " ".join(cluster.play("recover_quorum", *arguments).output.split())
    assert "Keep the servers on n1, n3 stopped" in said
    assert cluster.members("n4") == {"n2": True, "n4": True}
    assert cluster.get("kv/late", "n2")["data"] == {"v": "kept"}
    assert [len(copies(cluster, name)) for name in ("n2", "n4")] == [1, 1]
    assert list(cluster.state.glob("cluster-snapshots/*.snap"))
    assert cluster.play("recover_quorum", *arguments).changed == 0


def check_old_members_elect_no_leader(cluster: LocalCluster) -> None:
    """Recover n1 at a cluster port that n2 and n3 do not know, start those again, and unseal from any controller."""
    cluster.use_hosts("n1", "n2", "n3")
    cluster.play("build")
    assert cluster.inventory is not None
    inventory = json.loads(cluster.inventory.read_text())
    new_port = int(cluster.url("n4").rpartition(":")[2])
    inventory["all"]["children"]["holdfast"]["hosts"]["n1"]["holdfast_node_cluster_addr"] = (
        f"https://127.0.0.1:{new_port}"
    )
    boots = [supervisor_command(cluster, name) for name in ("n2", "n3")]
    for name in ("n2", "n3"):
        cluster.stop(name)
    cluster.inventory.write_text(json.dumps(inventory))
    disconnect(cluster, "n2", "n3")
    wait_for_no_leader(cluster, "n1")
    cluster.play("recover_quorum", *CONFIRMED, "-e", "holdfast_remove=n2,n3")
    cluster.inventory.write_text(json.dumps(inventory))
    supervisors = [subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for command in boots]

    def check_refusal(*arguments: str) -> None:
        output = cluster.play("unseal", "-eholdfast_wait_timeout=3", *arguments, fails=True).output
        assert "does not follow the leader" in " ".join(output.split())
        unsealed = [name for name in ("n2", "n3") if not cluster.get("sys/seal-status", name)["sealed"]]
        assert len(unsealed) <= most_unsealed
        assert cluster.get("sys/leader")["is_self"]

    until(lambda: all(responds(cluster, name) for name in ("n2", "n3")))
    is_holdfast = kind_of(cluster.get("sys/seal-status")) == HOLDFAST
    most_unsealed = 0 if is_holdfast else 1  # A sealed holdfast server votes.
    cluster.session().put(f"{cluster.url('n1')}/v1/sys/seal", timeout=20).raise_for_status()
    check_refusal()
    (cluster.state / "cluster" / "cluster.json").unlink()  # A key holder's controller does not have it.
    for limit in ("all", "n2", "n3"):
        if limit == "all" or cluster.get("sys/seal-status", limit)["sealed"]:
            check_refusal(f"--limit={limit}")

    cluster.play("recover_quorum", *CONFIRMED)
    for supervisor in supervisors:
        supervisor.wait()
    assert set(cluster.members()) == {"n1", "n2", "n3"}


def supervisor_command(cluster: LocalCluster, name: str) -> list[str]:
    """Return the command with which a server's host would start it after a reboot."""
    pid = json.loads((cluster.state / "cluster" / "run" / name / "state.json").read_text())["supervisor"]
    return pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]


def responds(cluster: LocalCluster, name: str) -> bool:
    try:
        return bool(cluster.get("sys/seal-status", name))
    except requests.ConnectionError:
        return False
