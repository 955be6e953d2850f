# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of operator mistakes.

Each must produce a short error and change nothing. The tests depend on each other and run in order.
"""

from __future__ import annotations

import datetime
import json
import os
import pathlib
import shutil
import signal
import socket
import time

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive as packed
from tools.local_cluster import LocalCluster

pytestmark = [pytest.mark.prepared, pytest.mark.gate]

OPENBAO = ROOT / "tests" / "unit" / "plugins" / "fixtures" / "openbao-2.6.2.snap"


def said(cluster: LocalCluster, playbook: str, *arguments: str) -> str:
    """Run a playbook that must fail, and return its output on one line."""
    return " ".join(cluster.play(playbook, *arguments, fails=True).output.split())


def store(cluster: LocalCluster, value: str) -> None:
    session, base = cluster.session(), cluster.url("n1")
    session.post(f"{base}/v1/kv/a", json={"v": value}, timeout=20).raise_for_status()


def stored(cluster: LocalCluster) -> str:
    return str(cluster.get("kv/a")["data"]["v"])


@pytest.mark.parametrize("check", [("--check",), ()], ids=["check", "run"])
def test_restore_with_shares_that_do_not_open_the_snapshot(
    cluster: LocalCluster, tmp_path: pathlib.Path, check: tuple[str, ...]
) -> None:
    """A likely mistake is to pass this cluster's key file with another cluster's snapshot."""
    snapshot = tmp_path / "other.snap"
    snapshot.write_bytes(packed(Seal.make(5, 3).state("holdfast"), "another"))
    option = ("-e", f"holdfast_snapshot_file={snapshot}", *check)
    text = said(cluster, "restore", *option, "-e", f"holdfast_restore_shares_file={cluster.shares_file}")
    assert "the unseal keys given do not open" in text
    assert "holdfast_restore_shares_file). Use the file that the build of that cluster wrote" in text
    if not check:
        assert "holdfast_restore_shares_file" in said(cluster, "restore", *option)
        assert "holdfast_leave_sealed" in said(cluster, "restore", *option, "-e", "holdfast_override=missing_keys")
    assert stored(cluster) == "kept"
    assert [cluster.get("sys/seal-status", name)["sealed"] for name in ("n1", "n2", "n3")] == [False] * 3


def test_restore_refuses_an_openbao_snapshot(cluster: LocalCluster) -> None:
    shares = OPENBAO.parent / f"{OPENBAO.name}.json"
    option = ("-e", f"holdfast_snapshot_file={OPENBAO}", "-e", f"holdfast_restore_shares_file={shares}")
    assert "is a snapshot of OpenBao or Vault" in said(cluster, "restore", *option)
    assert stored(cluster) == "kept"


def test_a_forced_restore_backs_up_the_current_state(cluster: LocalCluster) -> None:
    first = cluster.state / "first.snap"
    cluster.play("snapshot", "-e", f"holdfast_snapshot_file={first}")
    store(cluster, "newer")
    shutil.rmtree(cluster.state / "cluster-snapshots", ignore_errors=True)
    force = ("-e", "holdfast_force=true")
    assert cluster.play("restore", "--check", *force, "-e", f"holdfast_snapshot_file={first}").changed > 0
    output = cluster.play("restore", *force, "-e", f"holdfast_snapshot_file={first}").output
    assert stored(cluster) == "kept"
    (kept,) = (cluster.state / "cluster-snapshots").glob("before-restore-*.snap")
    assert str(kept) in "".join(output.split())
    cluster.play("restore", "-e", f"holdfast_snapshot_file={kept}")
    assert stored(cluster) == "newer"


def test_build_with_a_certificate_that_is_not_valid_yet(cluster: LocalCluster) -> None:
    """It must never overwrite a valid certificate, regardless of who issued it."""
    pki, there = cluster.ca_cert.parent, cluster.state / "cluster" / "etc" / "n2" / "tls.pem"
    good = (pki / "n2.pem").read_bytes()
    place = certificate.CertificatePaths(
        str(pki / "n2.pem"), str(pki / "n2.key"), str(cluster.ca_cert), str(pki / "ca.key")
    )
    ahead = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=2)
    certificate.issue(place, certificate.CertificateSpec("server", "n2", ("IP:127.0.0.1",), 365, 30), ahead)
    text = said(cluster, "build", "-e", "holdfast_pki=false")
    assert f"the certificate {pki}/n2.pem was not copied: the certificate is not valid before" in text
    assert there.read_bytes() == good
    (pki / "n2.pem").write_bytes(good)


def test_certificate_rotation_is_refused_without_the_ca(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    text = said(cluster, "rotate_certificates", "-e", f"holdfast_pki_dir={tmp_path}/none")
    assert (
        f"{tmp_path}/none/ca.pem is not on this controller, so there is nothing to rotate. Nothing was changed." in text
    )
    assert not (tmp_path / "none").exists()


def test_build_replaces_expired_certificates_without_a_restart(cluster: LocalCluster) -> None:
    """All certificates have expired, so the servers' API is unusable until they are replaced."""
    pki, etc, before = (
        cluster.ca_cert.parent,
        cluster.state / "cluster" / "etc",
        [cluster.pid(name) for name in ("n1", "n2", "n3")],
    )
    long_ago = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days=40)
    for name in ("n1", "n2", "n3"):
        place = certificate.CertificatePaths(
            str(pki / f"{name}.pem"), str(pki / f"{name}.key"), str(cluster.ca_cert), str(pki / "ca.key")
        )
        certificate.issue(
            place, certificate.CertificateSpec("server", name, ("IP:127.0.0.1", "DNS:localhost"), 30, 10), long_ago
        )
        (etc / name / "tls.pem").write_bytes((pki / f"{name}.pem").read_bytes())
        os.kill(cluster.pid(name), signal.SIGHUP)
    time.sleep(1)
    text = said(cluster, "status")
    print(text)
    assert "certificate has expired" in text
    cluster.play("build")
    cluster.play("status")
    assert [cluster.pid(name) for name in ("n1", "n2", "n3")] == before


def test_status_reports_an_unreadable_membership(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    cluster.play("status")
    refused = tmp_path / "init.json"
    refused.write_text(json.dumps({"root_token": "s.another"}))
    output = said(cluster, "status", "-e", f"holdfast_shares_file={refused}")
    assert "the membership cannot be read" in output
    assert "permission denied" in output
    assert "failure tolerance: unknown" in output
    absent = said(cluster, "status", "-e", f"holdfast_shares_file={tmp_path}/absent.json")
    assert f"servers are initialised, but {tmp_path}/absent.json is not there" in absent
    assert "not built yet" not in absent
    silent = ("-e", f"holdfast_home={tmp_path}", "-e", "holdfast_node_api_addr=https://127.0.0.1:1")
    assert "not built yet" in cluster.play("status", *silent).output
    (tmp_path / "pki").mkdir()
    shutil.copy(cluster.ca_cert, tmp_path / "pki")
    assert "n1 at https://127.0.0.1:1 is stopped" in said(cluster, "status", *silent)


def test_shrink_of_a_host_that_cannot_be_reached(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """The server is removed from the cluster, and its remaining files are reported.

    A failed wipe on a reachable host is an error.
    """
    if shutil.which("ssh") is None:
        cluster.play("shrink", "-e", "holdfast_remove=n3")  # The next tests expect two servers.
        pytest.skip("ssh is not installed")
    dead = tmp_path / "dead.yml"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        unreachable = {
            "ansible_connection": "ssh",
            "ansible_host": "127.0.0.1",
            "ansible_port": closed.getsockname()[1],
        }
    dead.write_text(json.dumps({"all": {"hosts": {"n3": unreachable}}}))
    option = ("-i", str(dead), "-e", "holdfast_remove=n3")
    told = " ".join(cluster.play("shrink", *option).output.split())
    assert cluster.members() == {"n1": True, "n2": True}
    assert "WARNING: n3 is no longer a member of the cluster local, but the login has failed" in told
    data = cluster.state / "cluster" / "lib" / "n3"
    assert str(data) in told.replace(" ", "")
    assert data.exists()
    broken = ("-e", "holdfast_remove=n3", "-e", json.dumps({"holdfast_node_service_manager": "systemd"}))
    assert "the node still runs" in said(cluster, "shrink", *broken)
    assert data.exists()
    cluster.play("shrink", "-e", "holdfast_remove=n3")
    assert not data.exists()


def test_status_without_a_leader(cluster: LocalCluster) -> None:
    """One of the two remaining servers stops."""
    cluster.stop("n2")
    for _attempt in range(30):  # The leader needs a moment to notice that it is alone.
        if "no leader until" in (output := said(cluster, "status")):
            break
    assert "The cluster has no leader until a quorum of voters is back" in output
    assert "failure tolerance: unknown" in output
    assert output.split("Fail when something is wrong")[1].count(f"n2 at {cluster.url('n2')} is stopped") == 1
    assert "problem: " in cluster.play("status", "-e", "holdfast_status_fail=false").output
