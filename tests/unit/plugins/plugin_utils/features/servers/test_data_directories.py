# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the plan for servers whose new data directory is empty."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import JUDGED, Servers, run_inputs, step

KEPT = {"_holdfast_node_seen": {"running": True, "has_data": True}}
RUNNING = {"_holdfast_node_seen": {"running": True, "has_data": False, "data_dir_error": "no data"}}
STOPPED = {"_holdfast_node_seen": {"running": False, "has_data": False, "data_dir_error": "no data"}}
RETRIES = {"_holdfast_node_seen": {**RUNNING["_holdfast_node_seen"], "joins_by_itself": True}}
KEYS = {"holdfast_shares_command": "keys"}
NO_RESTART = {"holdfast_restart": False}


@pytest.mark.parametrize(
    ("playbook", "hosts", "variables", "error"),
    [
        ("build", [KEPT, RUNNING, KEPT], {}, "^n2: no data. Nothing was changed$"),
        ("upgrade", [RUNNING] * 3, {}, "^n1: no data. The same applies to n2, n3. Nothing"),
        ("rolling_restart", [KEPT, RUNNING, KEPT], NO_RESTART, "^n2: no data"),
        ("build", [RUNNING] * 3, NO_RESTART, ""),
        ("build", [RETRIES] * 3, {}, ""),
        ("build", [RETRIES], {}, "^n1: no data"),
        ("build", [KEPT, RETRIES], {}, "^n2: no data"),
        ("build", [KEPT, STOPPED, KEPT], KEYS, ""),
        ("build", [KEPT, STOPPED, STOPPED], KEYS, "^n2: no data. The same applies to n3"),
        ("build", [KEPT, STOPPED], KEYS, "^n2: no data"),
        ("build", [KEPT, KEPT, STOPPED, STOPPED], KEYS, "^n3: no data. The same applies to n4"),
        ("build", [KEPT, KEPT, KEPT, STOPPED], KEYS, ""),
        ("build", [STOPPED], KEYS, "^n1: no data"),
        pytest.param("build", [STOPPED] * 3, {}, "", id="a new cluster"),
    ],
)
def test_a_server_starts_empty_only_if_it_can_join_again(playbook, hosts, variables, error):
    run = run_inputs(playbook, hosts=dict(zip(["n1", "n2", "n3", "n4"], hosts)), **variables)
    servers = Servers(preflight=JUDGED)
    if error:
        with pytest.raises(RaftError, match=error):
            step(playbook, "plan")(run, servers, {})
    else:
        assert "installing" in step(playbook, "plan")(run, servers, {})
