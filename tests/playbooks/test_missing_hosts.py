# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of builds that lose a host, or that leave some out."""

from __future__ import annotations

import json

import pytest

pytestmark = pytest.mark.gate


@pytest.mark.parametrize(
    ("lost_if", "nodes", "settings"),
    [
        ("inventory_hostname == 'n4' and holdfast_plan.installing is defined", 4, {}),
        ("_hf_backup_id is defined", 3, {"holdfast_node_log_format": "standard"}),
    ],
)
def test_a_run_stops_at_a_lost_host(built_cluster, lost_if, nodes, settings):
    connection = {
        "ansible_connection": f"{{{{ 'ssh' if {lost_if} else 'local' }}}}",
        "ansible_ssh_common_args": "-o ProxyCommand=false",
    }
    output = built_cluster.play("grow", "-e", json.dumps({**connection, **settings}), nodes=nodes, fails=True).output
    ending = " ".join(output.partition("UNREACHABLE")[2].split())
    assert "repeat this run" in ending
    assert "TASK [" not in ending.replace("TASK [Stop if an earlier host was lost]", "")


def test_a_stopped_cluster_starts_one_server_at_a_time(built_cluster):
    built_cluster.stop_all()
    first = built_cluster.play("build", "--limit", "n1", "-e", "holdfast_wait_timeout=10").output
    assert "Too few servers are unsealed" in first
    assert "unsealed n1" in first
    assert "Too few servers" not in built_cluster.play("build", "--limit", "n2").output
    assert built_cluster.leader() in ("n1", "n2")
