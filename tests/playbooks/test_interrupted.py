# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that kill a playbook at various points.

The next run must finish the work, and the run after that must change nothing.

test_size.py interrupts the first build.
"""

from __future__ import annotations

import json
import pathlib
import re
import ssl
import subprocess
import sys
import typing as t

import pytest
from framework.interruptions import killed_at
from framework.waiting import until

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


def serial_served(cluster: LocalCluster, name: str) -> str:
    """Return the certificate that a server's listener presents, as PEM."""
    host, port = cluster.url(name).removeprefix("https://").split(":")
    return ssl.get_server_certificate((host, int(port)), timeout=20)


def test_a_run_killed_before_loading_a_new_certificate_is_resumed(cluster: LocalCluster) -> None:
    cluster.play("build")
    issued = cluster.ca_cert.parent / "n1.pem"
    before = serial_served(cluster, "n1")
    issued.unlink()
    assert killed_at(cluster, "Install, configure and start the server", "build")
    written = ssl.PEM_cert_to_DER_cert(issued.read_text())
    # Simulate a module that was killed after copying the file.
    (cluster.state / "cluster" / "etc" / "n1" / "tls.pem").write_bytes(issued.read_bytes())
    assert serial_served(cluster, "n1") == before
    assert cluster.play("build", "--check").changed == 1
    assert cluster.play("build").changed == 1
    until(lambda: ssl.PEM_cert_to_DER_cert(serial_served(cluster, "n1")) == written)
    assert cluster.play("build").changed == 0


def test_grow_killed_while_servers_join(cluster: LocalCluster) -> None:
    killed_at(cluster, "Let every server join", "grow", nodes=5, after="changed: [n4")
    killed_at(cluster, "Wait until all of them vote", "grow", nodes=5)
    cluster.play("grow", nodes=5)
    assert cluster.members() == {f"n{number}": True for number in range(1, 6)}
    assert cluster.play("grow", nodes=5).changed == 0


def test_shrink_killed_before_and_after_the_removal(cluster: LocalCluster) -> None:
    leader = cluster.leader()
    leaving = [leader, "n5" if leader != "n5" else "n4"]
    option = ("-e", f"holdfast_remove={','.join(leaving)}")
    killed_at(cluster, "Remove, one safe step at a time", "shrink", *option, nodes=5)
    killed_at(cluster, "Stop the process", "shrink", *option, nodes=5)
    cluster.play("shrink", *option, nodes=5)
    stayed = [name for name in (f"n{number}" for number in range(1, 6)) if name not in leaving]
    assert cluster.members(stayed[0]) == dict.fromkeys(stayed, True)
    for name in leaving:
        assert not (cluster.state / "cluster" / "lib" / name).exists()
    assert cluster.play("shrink", *option, nodes=5).changed == 0


def restored(cluster: LocalCluster, server: str) -> t.Any:
    return (
        cluster.session().get(f"{cluster.url(server)}/v1/secret/data/a", timeout=20).json().get("data", {}).get("data")
    )


def test_a_restore_into_another_cluster_killed_in_the_middle(
    cluster: LocalCluster, tmp_path_factory: t.Any, archive: str
) -> None:
    members = cluster.play("status", "-e", "holdfast_status_fail=false", nodes=5).output
    assert "leader" in members
    stayed = re.findall(r"(?m)^[\s-]+(n\d)  ", members)[0]
    session, base = cluster.session(), cluster.url(stayed)
    session.post(
        f"{base}/v1/sys/mounts/secret", json={"type": "kv", "options": {"version": "2"}}, timeout=20
    ).raise_for_status()
    session.post(f"{base}/v1/secret/data/a", json={"data": {"v": "kept"}}, timeout=20).raise_for_status()
    path = cluster.state / "a.snap"
    cluster.play("snapshot", "-e", f"holdfast_snapshot_file={path}", nodes=5)
    other = LocalCluster(tmp_path_factory.mktemp("other"), archive)
    try:
        other.play("build")
        option = ("-e", f"holdfast_snapshot_file={path}", "-e", f"holdfast_restore_shares_file={cluster.shares_file}")
        killed_at(other, "Restore", "restore", *option)
        killed_at(other, "Keep the keys that are valid", "restore", *option)
        other.play("restore", *option)
        assert other.shares_file.read_bytes() == cluster.shares_file.read_bytes()
        assert [restored(other, name) for name in ("n1", "n2", "n3")] == [{"v": "kept"}] * 3
        assert other.play("build").changed == 0
        text = foreigner(cluster, other, stayed)
        assert "is a server of another cluster" in text
        assert "move its data directory away" in text
        assert set(cluster.members(stayed)) == set(other_members(cluster, stayed))
    finally:
        other.clean()


def other_members(cluster: LocalCluster, server: str) -> list[str]:
    """Return the members that autopilot lists."""
    return list(cluster.get("sys/storage/raft/autopilot/state", server)["data"]["servers"])


def foreigner(cluster: LocalCluster, other: LocalCluster, leader: str) -> str:
    """Tell a server of `other` to join `cluster`, and return the resulting message."""
    both = other.state / "both.pem"
    both.write_bytes(cluster.ca_cert.read_bytes() + other.ca_cert.read_bytes())
    options = {
        "url": other.url("n1"),
        "node_id": "foreigner",
        "leader_api_addr": cluster.url(leader),
        "leader_ca_cert_file": str(cluster.ca_cert),
        "ca_cert": str(both),
        "token_file": str(cluster.shares_file),
        "wait_timeout": 20,
    }
    program = str(pathlib.Path(sys.executable).parent / "ansible")
    command = [
        program,
        "localhost",
        "-i",
        "localhost,",
        "-c",
        "local",
        "-e",
        f"ansible_python_interpreter='{sys.executable}'",
    ]
    command += ["-m", "holdfast.raft.raft_join", "-a", json.dumps(options)]
    done = subprocess.run(
        command, env=cluster.environment, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False
    )
    assert done.returncode != 0
    return " ".join((done.stdout + done.stderr).split())
