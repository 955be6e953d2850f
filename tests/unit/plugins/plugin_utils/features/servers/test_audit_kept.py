# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a run removes a server's audit devices only if the inventory says so."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import NothingChanged
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import JUDGED, Servers, run_inputs, step


def plan(playbook, configured, **variables):
    seen = {"has_data": True, "audit_blocks": {"configured": configured, "added": []}}
    inputs = run_inputs(playbook, hosts={"n3": {"_holdfast_node_seen": seen, **variables}})
    return step(playbook, "plan")(inputs, Servers(preflight=JUDGED), {})


@pytest.mark.parametrize("playbook", ["build", "grow", "upgrade", "rolling_restart"])
def test_a_missing_variable_removes_no_device(playbook):
    for variables in ({}, {"holdfast_audit": None}, {"holdfast_audit": ""}):
        with pytest.raises(NothingChanged, match="file/"):
            plan(playbook, ["file/"], **variables)
    assert "restarting" in plan(playbook, ["file/"], holdfast_audit=[])
    assert "restarting" in plan(playbook, [])
