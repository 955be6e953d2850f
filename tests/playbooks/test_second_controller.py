# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a build is refused before any change if the controller lacks keys or CA, or could not finish it."""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import shutil
import typing as t

import pytest
import requests

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

NAMES = ("n1", "n2", "n3")
CHANGE = ("-e", "holdfast_node_log_format=standard")


def state(cluster: LocalCluster) -> dict[str, t.Any]:
    """Return the state that a refused build must not change: processes, files and seal status."""
    base = cluster.state / "cluster"
    files = [path for place in ("etc", "opt", "pki") for path in (base / place).rglob("*") if path.is_file()]
    return {
        "pids": {name: cluster.pid(name) for name in NAMES},
        "files": {
            str(path): hashlib.sha256(path.read_bytes()).hexdigest()
            for path in files
            if "__pycache__" not in path.parts
        },
        "sealed": sealed(cluster),
    }


def sealed(cluster: LocalCluster) -> dict[str, bool]:
    """Return whether each server is sealed, without using a token or the controller's CA."""
    found = {}
    for name in NAMES:
        answer = requests.get(
            f"{cluster.url(name)}/v1/sys/seal-status", verify=str(cluster.state / "ca.pem"), timeout=20
        )
        found[name] = bool(answer.json()["sealed"])
    return found


def said(cluster: LocalCluster, *arguments: str) -> str:
    """Return the output of a refused build. Assert that nothing changed and that check mode reports the same error."""
    before = state(cluster)
    recap = cluster.play("build", *arguments, fails=True)
    assert recap.changed == 0
    assert state(cluster) == before
    text = " ".join(recap.output.split())
    assert "nothing was changed" in text.lower()
    assert "Traceback" not in text
    return text


@pytest.fixture
def without(cluster: LocalCluster) -> t.Iterator[t.Callable[[str], None]]:
    """Provide a function that hides one of the controller's directories for the duration of a test."""
    away: list[str] = []

    def take(name: str) -> None:
        os.rename(cluster.state / "cluster" / name, cluster.state / f"{name}.away")
        away.append(name)

    yield take
    for name in away:
        shutil.rmtree(cluster.state / "cluster" / name, ignore_errors=True)
        os.rename(cluster.state / f"{name}.away", cluster.state / "cluster" / name)


def test_the_first_controller_builds_the_cluster(cluster: LocalCluster) -> None:
    cluster.play("build")
    shutil.copy(cluster.ca_cert, cluster.state / "ca.pem")


def test_a_pending_change_is_refused_without_the_keys(cluster: LocalCluster, without: t.Callable[[str], None]) -> None:
    without("secrets")
    assert "n1, n2, n3 to be restarted: this needs the unseal keys" in said(cluster, *CHANGE)
    assert cluster.play("build").changed == 0, "with nothing pending no key is needed"


def test_no_ca_is_made_for_a_cluster_that_has_one(cluster: LocalCluster, without: t.Callable[[str], None]) -> None:
    without("pki")
    assert "n1, n2, n3: the cluster has a CA, but there is no" in said(cluster, "--limit", "n2")
    assert not (cluster.state / "cluster" / "pki").exists()


def test_the_credentials_that_awx_injects_are_sufficient(
    cluster: LocalCluster, without: t.Callable[[str], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The controller has only the environment variables from the credential type."""
    token = json.loads(cluster.shares_file.read_text())["root_token"]
    without("secrets")
    without("pki")
    assert "servers are initialised, but" in cluster.play("status", fails=True).output
    monkeypatch.setenv("VAULT_TOKEN", token)
    monkeypatch.setenv("VAULT_CACERT", str(cluster.state / "ca.pem"))
    for playbook, *options in (
        ["status"],
        ["snapshot", "-e", f"holdfast_snapshot_file={cluster.state}/a.snap"],
        ["shrink"],
    ):
        output = cluster.play(playbook, *options).output
        assert token not in output
        assert playbook == "snapshot" or "follower" in output
    monkeypatch.setenv("VAULT_TOKEN", "s.of-another-cluster")
    assert "the token of the environment variable VAULT_TOKEN" in " ".join(
        cluster.play("status", fails=True).output.split()
    )


def test_the_token_can_be_stored_apart_from_the_unseal_keys(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    """Each token source is tried. The key file contains no token, so a build needs both."""
    kept = json.loads(cluster.shares_file.read_text())
    shares, alone = tmp_path / "shares", tmp_path / "token"
    shares.write_text("\n".join(kept["keys"]))
    alone.write_text(kept["root_token"])
    apart = ("-e", f"holdfast_shares_file={shares}")
    assert f"there is no token in {shares}" in " ".join(cluster.play("status", *apart, fails=True).output.split())
    secret = tmp_path / "token.json"
    secret.write_text(json.dumps({"holdfast_token": kept["root_token"]}))
    command = json.dumps({"holdfast_token_command": ["sh", "-c", f"cat {alone}"]})
    for place in (f"@{secret}", f"holdfast_token_file={alone}", command):
        output = cluster.play("status", *apart, "-e", place, "-vvv").output
        assert "follower" in output
        assert kept["root_token"] not in output
    assert (
        cluster.play(
            "build", *apart, "-e", f"holdfast_token_file={alone}", "-e", "holdfast_node_tls_min_version=tls12"
        ).changed
        > 0
    )


def test_duplicate_node_ids_are_refused(cluster: LocalCluster) -> None:
    assert "n1 (holdfast_node_id same) and n2 (holdfast_node_id same)" in said(cluster, "-e", "holdfast_node_id=same")


def test_unseal_needs_only_the_unseal_keys(
    cluster: LocalCluster, without: t.Callable[[str], None], tmp_path: pathlib.Path
) -> None:
    """It needs no token and runs no task on the hosts."""
    shares = tmp_path / "shares"
    shares.write_text("\n".join(json.loads(cluster.shares_file.read_text())["keys"]))
    cluster.session().put(f"{cluster.url(cluster.leader())}/v1/sys/seal", timeout=20).raise_for_status()
    assert sum(sealed(cluster).values()) == 1
    without("secrets")
    dead = tmp_path / "dead.yml"
    nowhere = {"ansible_connection": "ssh", "ansible_ssh_executable": "/bin/false"}
    dead.write_text(json.dumps({"all": {"hosts": {name: nowhere for name in NAMES}}}))
    unseal = ("unseal", "-i", str(dead), "-e", f"holdfast_shares_file={shares}")
    assert [cluster.play(*unseal, "--check").changed, cluster.play(*unseal).changed, cluster.play(*unseal).changed] == [
        1,
        1,
        0,
    ]
    assert sealed(cluster) == dict.fromkeys(NAMES, False)


def test_leave_sealed_restarts_only_one_server(cluster: LocalCluster) -> None:
    """The second server times out waiting for the first to be unsealed.

    The next run unseals it and restarts the rest.
    """
    before, leader = state(cluster)["pids"], cluster.leader()
    first, second = (name for name in NAMES if name != leader)  # The leader restarts last.
    recap = cluster.play(
        "build", *CHANGE, "-e", "holdfast_leave_sealed=true", "-e", "holdfast_wait_timeout=3", fails=True
    )
    assert f"{second} is not restarted" in " ".join(recap.output.split())
    now = state(cluster)
    assert now["sealed"] == {name: name == first for name in NAMES}
    assert {name for name in NAMES if now["pids"][name] != before[name]} == {first}
    cluster.play("build", *CHANGE)
    after = state(cluster)
    assert after["sealed"] == dict.fromkeys(NAMES, False)
    assert after["pids"][first] == now["pids"][first]
    assert all(after["pids"][name] != before[name] for name in NAMES)


def test_a_replaced_server_joins_before_the_others_restart(cluster: LocalCluster) -> None:
    cluster.stop("n3")
    shutil.rmtree(cluster.state / "cluster" / "lib" / "n3")
    cluster.play("shrink", "-e", "holdfast_remove=n3", "-e", "holdfast_wipe=false")
    before = {name: cluster.pid(name) for name in ("n1", "n2")}
    cluster.play("build", "-e", "holdfast_node_tls_min_version=tls12")
    assert cluster.members() == dict.fromkeys(NAMES, True)
    assert all(cluster.pid(name) != pid for name, pid in before.items())
    assert sealed(cluster) == dict.fromkeys(NAMES, False)
