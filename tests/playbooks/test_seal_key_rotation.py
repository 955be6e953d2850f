# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of mistakes with the static seal key and of interrupted rotations.

test_sequences.py covers complete rotations.
"""

from __future__ import annotations

import json
import os
import pathlib

import pytest

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

ROTATE = ("-e", "holdfast_rotate_seal_key=true")


@pytest.fixture(scope="module")
def key(cluster: LocalCluster) -> pathlib.Path:
    cluster.use_hosts("n1")
    cluster.variables = {"holdfast_seal": {"static": {}}}
    cluster.play("build")
    return cluster.shares_file.with_name("seal.key")


def refusal(cluster: LocalCluster, playbook: str, *arguments: str) -> str:
    before = cluster.pid("n1")
    recap = cluster.play(playbook, *arguments, fails=True)
    assert (recap.changed, cluster.pid("n1")) == (0, before)
    return " ".join(recap.output.split())


def test_mistakes_are_refused_before_any_restart(cluster: LocalCluster, key: pathlib.Path) -> None:
    right = key.read_text()
    assert "holdfast_seal no longer has it" in refusal(cluster, "build", "--check", "-e", '{"holdfast_seal": {}}')
    key.write_text(right.upper())  # The ID is derived from the text.
    assert "the seal key is the right one, but the cluster knows it by the ID" in refusal(cluster, "rolling_restart")
    key.write_text(os.urandom(32).hex())
    assert "which is not among the keys of this run" in refusal(cluster, "build", "-e", "holdfast_force=true")
    key.write_text(right)


def test_a_stopped_server_keeps_the_only_copy_of_its_key(cluster: LocalCluster, key: pathlib.Path) -> None:
    right = key.read_text()
    cluster.stop("n1")
    key.write_text(os.urandom(32).hex())
    assert "which is not among the keys of this run" in " ".join(cluster.play("build", fails=True).output.split())
    assert right in (cluster.state / "cluster" / "etc" / "n1" / "holdfast.hcl").read_text()
    key.write_text(right)
    cluster.play("build")


def test_check_mode_changes_no_key(cluster: LocalCluster, key: pathlib.Path) -> None:
    before = {path: path.read_bytes() for path in key.parent.iterdir()}
    assert cluster.play("rekey", "--check", *ROTATE).changed > 0
    assert {path: path.read_bytes() for path in key.parent.iterdir()} == before


def test_an_interrupted_rotation_resumes_with_the_same_key(cluster: LocalCluster, key: pathlib.Path) -> None:
    old, new, real = key.read_text(), os.urandom(32).hex(), cluster.state / "safe.key"
    key.rename(key.with_name("previous.seal.key"))
    real.write_text(new)
    key.symlink_to(real)
    assert "seal key: proven" in cluster.play("rekey", *ROTATE).output
    assert (key.read_text(), key.with_name("previous.seal.key").exists()) == (new, False)
    output = cluster.play("rekey", "-vvv", "--diff", *ROTATE).output
    assert (key.is_symlink(), real.read_text() in (old, new)) == (True, False)
    assert not [secret for secret in (new, real.read_text()) if secret in output]
    assert {path.read_text() for path in cluster.state.glob("cluster-old-keys/*.seal.key")} == {old, new}
    assert cluster.play("build").changed == 0


def test_a_rollback_during_a_rotation_leaves_the_server_unsealed(cluster: LocalCluster, key: pathlib.Path) -> None:
    """The server starts and adopts the new key, but the controller cannot connect to it."""
    mutual = {"tls_require_and_verify_client_cert": True, "tls_client_ca_file": str(cluster.ca_cert)}
    cluster.play(
        "rekey",
        *ROTATE,
        "-e",
        json.dumps({"holdfast_node_listener_settings": mutual, "holdfast_wait_timeout": 20}),
        fails=True,
    )
    assert not cluster.get("sys/seal-status")["sealed"]
    assert "seal key: proven" in cluster.play("build").output


def test_build_unseals_a_server_that_lacks_its_key(cluster: LocalCluster, key: pathlib.Path) -> None:
    """The server has only the previous key, as after a rollback by version 0.2.0."""
    away = key.rename(cluster.state / "away.key")
    key.with_name("previous.seal.key").rename(key)
    cluster.stop("n1")
    assert "which this server has neither as current_key" in " ".join(
        cluster.play("build", "-e", "holdfast_wait_timeout=10 holdfast_force=true", fails=True).output.split()
    )
    key.rename(key.with_name("previous.seal.key"))
    away.rename(key)
    assert "seal key: proven" in cluster.play("build").output
