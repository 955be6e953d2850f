# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of an upgrade to an invented next data format."""

from __future__ import annotations

import pytest
from framework.archives import next_format_archive

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


def test_an_upgrade_stays_unfinished_until_a_widened_policy_is_accepted(tmp_path):
    (tmp_path / "release").mkdir()
    cluster = LocalCluster(tmp_path)
    cluster.use_hosts("n1")
    finish = ("-e", "holdfast_finish_upgrade=true")
    try:
        cluster.play("build")
        for name, path in (("ci", "auth/token/*"), ("maker", "auth/token/create*")):
            policy = {"policy": f'path "{path}" {{ capabilities = ["create", "update"] }}'}
            cluster.session().put(f"{cluster.url('n1')}/v1/sys/policies/acl/{name}", json=policy).raise_for_status()
        cluster.archive = next_format_archive(tmp_path / "release", "9.0.0")
        for options in ((), finish):
            output = cluster.play("upgrade", *options).output
            assert ("once you will not need a rollback" in output) == (not options)
            assert "the rule for auth/token/* allows update on auth/token/roles/:role_name" in output
            assert "gives the policy maker new rights:" in output
            assert "holdfast_accept_policies=ci" in output
            assert "the cluster writes data format" not in output
            assert cluster.get("sys/storage/raft/upgrade")["data"]["format"] == 7
        assert (
            "the cluster writes data format"
            in cluster.play("upgrade", *finish, "-e", "holdfast_accept_policies=ci").output
        )
        assert cluster.get("sys/storage/raft/upgrade")["data"]["format"] == 8
    finally:
        cluster.clean()
