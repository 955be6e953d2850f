# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of runs whose tasks all succeed, while servers die."""

from __future__ import annotations

import json
import sys

from framework import ROOT


def test_a_run_fails_for_the_dead_server_that_it_changed_and_for_no_other(built_cluster, tmp_path):
    cluster = built_cluster
    follower = "n3" if cluster.leader() != "n3" else "n2"
    code = "import pathlib, sys; from tools.local_cluster import stop; stop(pathlib.Path(sys.argv[1]), sys.argv[2])"
    stop = {"argv": [sys.executable, "-c", code, f"{cluster.state}/cluster", follower], "chdir": str(ROOT)}
    hook = tmp_path / "stop.yml"
    hook.write_text(json.dumps([{"command": stop}, {"set_fact": {"holdfast_wait_timeout": 1}}]))

    run = cluster.play("rolling_restart", "--limit", follower, "-e", f"holdfast_after_host={hook}", fails=True)
    error = " ".join(run.output.rpartition("TASK [Report the failure]")[2].split())
    assert f"{follower} does not respond" in error
    assert f"This run restarted {follower}." in error

    assert "TASK [Wait until the leader and the changed servers" in cluster.play("policies").output
