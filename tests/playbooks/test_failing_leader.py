# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of a configuration that works on a standby, and fails on the leader: an audit device on a full disk."""

from __future__ import annotations

import json

import pytest
from framework.products import LIVE
from framework.waiting import until

from tools.live_server import release
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate


@pytest.mark.parametrize("playbook", ["build", "rolling_restart"])
@pytest.mark.parametrize("product", ["holdfast", pytest.param("live", marks=pytest.mark.live)])
def test_the_change_is_undone_on_every_server(tmp_path, archive, product, playbook):
    if product == "live" and not LIVE.endswith("bao"):
        pytest.skip("BAO_BIN names no bao")
    cluster = LocalCluster(tmp_path, str(release(LIVE, tmp_path)) if product == "live" else archive)
    cluster.variables = {"holdfast_node_storage_settings": {"performance_multiplier": 2}}
    try:
        cluster.play("build")
        leader = cluster.leader()
        pid, files = cluster.pid(leader), sorted((tmp_path / "cluster" / "etc").glob("*/*.hcl"))
        before = [file.read_text() for file in files]
        (log := tmp_path / "audit.log").symlink_to("/dev/full")
        change = {"holdfast_audit": [{"type": "file", "options": {"file_path": str(log), "mode": "0000"}}]}
        said = " ".join(
            cluster.play(playbook, "-e", json.dumps({**change, "holdfast_wait_timeout": 30}), fails=True).output.split()
        )
        final = said.rpartition("TASK [Report the failure]")[2]
        assert [
            words for words in ("rolled back on", "serves requests again", "The log of", "audit") if words not in final
        ] == [], said
        assert ([file.read_text() for file in files], cluster.pid(leader)) == (before, pid)
        until(
            lambda: (
                cluster.session().post(f"{cluster.url(leader)}/v1/sys/mounts/kv", json={"type": "kv"}, timeout=20).ok
            )
        )
        assert cluster.play("build").changed == 0
    finally:
        cluster.archive = ""
        cluster.clean()
