# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a build that is limited to some servers of a cluster without a leader."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    JUDGED,
    URLS,
    Servers,
    run_inputs,
    step,
)


@pytest.mark.parametrize(
    ("limit", "preflight", "may_lack_quorum"),
    [
        (["n1"], {"has_leader": False}, True),
        (["n1"], {}, False),
        (["n1", "n2"], {"has_leader": False}, False),
        (["n1"], {"has_leader": False, "initialized": False}, False),
    ],
)
def test_only_a_minority_does_not_count_on_a_leader(limit, preflight, may_lack_quorum):
    planned = step("build", "plan")(run_inputs(limit=limit), Servers(preflight={**JUDGED, **preflight}), {})
    assert (planned["may_lack_quorum"], planned["activates_first"]) == (may_lack_quorum, not may_lack_quorum)


@pytest.mark.usefixtures("clock")
@pytest.mark.parametrize(("unsealed_count", "leads", "skips"), [(1, False, True), (1, True, False), (2, False, False)])
def test_work_is_left_out_only_if_no_leader_can_come(unsealed_count, leads, skips):
    nodes = [Node(url, sealed=False, is_leader=leads).as_dict() for url in URLS[:unsealed_count]]
    result = step("build", "check_election")(run_inputs(limit=["n1"]), Servers(statuses={"nodes": nodes}), {})
    assert (bool(result["entries"]), "warnings" in result) == (skips, skips)
