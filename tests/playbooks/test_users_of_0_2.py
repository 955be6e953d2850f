# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of this collection on clusters that the release 0.2.0 has built or still runs."""

from __future__ import annotations

import subprocess

import pytest
from framework.archives import release_0_2_archive, unpack_release_0_2
from framework.products import LIVE

from tools.live_server import release
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


def test_no_routine_run_counts_as_a_saved_snapshot(tmp_path):
    (tmp_path / "release").mkdir()
    cluster = LocalCluster(tmp_path, release_0_2_archive(tmp_path / "release"))
    cluster.use_hosts("n1")

    def saved():
        return [
            gauge["Value"]
            for gauge in cluster.get("sys/metrics")["Gauges"]
            if gauge["Name"].endswith("saved_timestamp_seconds")
        ]

    try:
        assert "unseal keys: proven" in cluster.play("build").output
        assert "that needs holdfast 0.3 or later" in cluster.play("status").output
        assert saved() == [0]
        cluster.play("snapshot")
        assert saved() != [0]
    finally:
        cluster.clean()


@pytest.mark.live
@pytest.mark.skipif(not LIVE, reason="BAO_BIN is not set")
def test_a_new_default_restarts_no_server_that_the_run_cannot_unseal(tmp_path):
    tree = tmp_path / "old" / "ansible_collections" / "holdfast" / "raft"
    tree.mkdir(parents=True)
    unpack_release_0_2(tree)
    cluster = LocalCluster(tmp_path, str(release(LIVE, tmp_path)))
    cluster.inventory = tree / "inventories" / "local.yml"
    environment = {**cluster.environment, "ANSIBLE_COLLECTIONS_PATH": str(tmp_path / "old")}
    try:
        old_build = [cluster.programs / "ansible-playbook", "-i", cluster.inventory, "holdfast.raft.build"]
        done = subprocess.run(
            old_build, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout
        pids = [cluster.pid(host) for host in cluster.members()]
        assert (
            "to be restarted, with the playbook rolling_restart"
            in cluster.play("build", "-e", "holdfast_leave_sealed=true").output
        )
        assert [cluster.pid(host) for host in cluster.members()] == pids
        assert "TASK [Move leadership to another server]" in cluster.play("build").output
        assert set(pids).isdisjoint(cluster.pid(host) for host in cluster.members())
    finally:
        cluster.archive = ""
        cluster.clean()


def test_an_upgrade_stays_unfinished_until_a_widened_policy_is_accepted(tmp_path):
    (tmp_path / "release").mkdir()
    cluster = LocalCluster(tmp_path, release_0_2_archive(tmp_path / "release"))
    cluster.use_hosts("n1")
    finish = ("-e", "holdfast_finish_upgrade=true")
    try:
        cluster.play("build")
        for name, path in (("ci", "auth/token/*"), ("maker", "auth/token/create*")):
            policy = {"policy": f'path "{path}" {{ capabilities = ["create", "update"] }}'}
            cluster.session().put(f"{cluster.url('n1')}/v1/sys/policies/acl/{name}", json=policy).raise_for_status()
        cluster.archive = ""
        for options in ((), finish):
            output = cluster.play("upgrade", *options).output
            assert "the rule for auth/token/* allows update on auth/token/roles/:role_name" in output
            assert "gives the policy maker new rights:" in output
            assert "holdfast_accept_policies=ci" in output
            assert "the cluster writes data format" not in output
            assert cluster.get("sys/storage/raft/upgrade")["data"]["format"] == 3
        assert (
            "the cluster writes data format"
            in cluster.play("upgrade", *finish, "-e", "holdfast_accept_policies=ci").output
        )
        assert cluster.get("sys/storage/raft/upgrade")["data"]["format"] > 3
    finally:
        cluster.clean()
