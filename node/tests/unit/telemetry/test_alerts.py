# SPDX-License-Identifier: Apache-2.0
"""Tests of the files in monitoring/ with promtool: each alert fires when it should, and only then."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest

from tests.promtool import ALERTS, MONITORING, promtool, queries, rules, selectors

_DAY = 86_400
# Two hours of metrics from a healthy cluster, in one-minute steps, starting at time 0.
WELL = {
    "up{}": "1x120",
    'up{instance="b"}': "1x120",
    "vault_core_unsealed{}": "1x120",
    'vault_core_unsealed{instance="b"}': "1x120",
    "vault_seal_unreachable_time{}": "0x120",
    "vault_core_active{}": "1x120",
    'vault_core_active{instance="b"}': "0x120",
    "vault_autopilot_failure_tolerance{}": "1x120",
    "vault_raft_peers{}": "3x120",
    'vault_autopilot_node_healthy{node_id="b"}': "1x120",
    'vault_raft_storage_follower_applied_index_delta{peer_id="b"}': "3x120",
    "vault_core_leadership_lost_count{}": "7x120",
    'holdfast_responses_total{code="200"}': "0+1000x120",
    'holdfast_responses_total{code="403"}': "0+1000x120",
    'holdfast_responses_total{code="500"}': "0+10x120",
    'vault_core_handle_request{quantile="0.9"}': "4x120",
    "vault_audit_log_request_failure{}": "2x120",
    "vault_audit_log_response_failure{}": "0x120",
    "holdfast_snapshot_saved_timestamp_seconds{}": f"{-22 * 3600}x120",
    "holdfast_listener_certificate_expiry_timestamp_seconds{}": f"{15 * _DAY}x120",
    "holdfast_cluster_ca_expiry_timestamp_seconds{}": f"{91 * _DAY}x120",
    "holdfast_storage_free_bytes{}": f"{2**30}x120",
    "holdfast_storage_size_bytes{}": "1000000x120",
}
# The series that differ from the healthy cluster, and the alerts that fire after 90 minutes.
CASES: dict[str, tuple[dict[str, str], set[str]]] = {
    "well": ({}, set()),
    "idle": (
        {name: "5x120" for name in WELL if "responses" in name}
        | {'vault_core_handle_request{quantile="0.9"}': "NaN " * 120},
        set(),
    ),
    "a short restart": (
        {'up{instance="b"}': "1x88 0 0 1x30", "vault_autopilot_failure_tolerance{}": "1x87 0 0 0 1x30"},
        set(),
    ),
    "a rolling restart": ({"vault_core_leadership_lost_count{}": "0x80 1 2 3 3x40"}, set()),
    "a server alone": ({"vault_raft_peers{}": "1x120", "vault_autopilot_failure_tolerance{}": "0x120"}, set()),
    "a standby is down": ({'up{instance="b"}': "1x80 0x40"}, {"ServerDown"}),
    "a standby is sealed": ({'vault_core_unsealed{instance="b"}': "1x80 0x40"}, {"Sealed"}),
    "the seal fails for a moment": ({"vault_seal_unreachable_time{}": "0x87 1 60000 120000 0x30"}, set()),
    "the seal is dead": ({"vault_seal_unreachable_time{}": "0x80 1+60000x40"}, {"SealFails"}),
    "nobody leads": ({"vault_core_active{}": "1x80 0x40"}, {"NoLeader"}),
    "all are down": (
        {name: "" for name in WELL} | {"up{}": "0x120", 'up{instance="b"}': "0x120"},
        {"ServerDown", "NoLeader"},
    ),
    "no tolerance": ({"vault_autopilot_failure_tolerance{}": "1x80 0x40"}, {"NoFailureTolerance"}),
    "unhealthy": ({'vault_autopilot_node_healthy{node_id="b"}': "1x80 0x40"}, {"MemberUnhealthy"}),
    "behind": ({'vault_raft_storage_follower_applied_index_delta{peer_id="b"}': "0+20x120"}, {"FollowerBehind"}),
    "elections": ({"vault_core_leadership_lost_count{}": "0+1x120"}, {"LeaderChanges"}),
    "leaders are killed": ({"vault_raft_state_leader{}": "0+1x120"}, {"LeaderChanges"}),
    "errors": ({'holdfast_responses_total{code="500"}': "0+200x120"}, {"Errors"}),
    "slow": ({'vault_core_handle_request{quantile="0.9"}': "600x120"}, {"Slow"}),
    "requests unaudited": ({"vault_audit_log_request_failure{}": "0x88 1x30"}, {"AuditFails"}),
    "answers unaudited": ({"vault_audit_log_response_failure{}": "0x88 1x30"}, {"AuditFails"}),
    "no snapshot": ({"holdfast_snapshot_saved_timestamp_seconds{}": f"{-2 * _DAY}x120"}, {"SnapshotOld"}),
    "certificate": (
        {"holdfast_listener_certificate_expiry_timestamp_seconds{}": f"{13 * _DAY}x120"},
        {"CertificateEnds"},
    ),
    "CA": ({"holdfast_cluster_ca_expiry_timestamp_seconds{}": f"{89 * _DAY}x120"}, {"ClusterCaEnds"}),
    "disk": ({"holdfast_storage_size_bytes{}": f"{2**29}x120"}, {"DiskFills"}),
}


def _case(name: str, changed: dict[str, str], firing: set[str]) -> dict[str, Any]:
    series = [
        {"series": key.replace("{", '{job="holdfast",' + ("" if "instance" in key else 'instance="a",')), "values": row}
        for key, row in (WELL | changed).items()
        if row
    ]
    expected = [{"labels": f'{{alertname="Holdfast{alert}"}}', "value": 1} for alert in firing]
    asked = {"expr": 'group by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "90m", "exp_samples": expected}
    return {"name": name, "interval": "1m", "input_series": series, "promql_expr_test": [asked]}


@pytest.mark.slow
def test_alerts_fire_and_stay_quiet(tmp_path: Path) -> None:
    assert {f"Holdfast{alert}" for _, firing in CASES.values() for alert in firing} == {r["alert"] for r in rules()}
    tests = [_case(name, *case) for name, case in CASES.items()]
    (tmp_path / "cases.json").write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": tests}))
    done = promtool("test", "rules", tmp_path / "cases.json")
    assert done.returncode == 0, done.stdout


@pytest.mark.slow
def test_rules_and_queries_are_valid(tmp_path: Path) -> None:
    recorded = [{"record": f"panel:{number}", "expr": query} for number, query in enumerate(queries())]
    (tmp_path / "panels.json").write_text(json.dumps({"groups": [{"name": "panels", "rules": recorded}]}))
    done = promtool("check", "rules", "--lint-fatal", ALERTS, tmp_path / "panels.json")
    assert done.returncode == 0, done.stdout


def test_every_series_is_named_with_its_job() -> None:
    """Otherwise a query would mix clusters, and the test with real servers would not see the series."""
    for query in (*queries(), *(rule["expr"] for rule in rules())):
        assert all("job=" in selector for selector in selectors(query))
        assert not re.search(r"(vault|holdfast|process)_|\bup\b", re.sub(r'\w*\{[^}]*\}|"[^"]*"', "", query)), query


def test_the_manual_has_every_alert() -> None:
    manual = (MONITORING.parent / "docs" / "monitoring.md").read_text()
    assert set(re.findall(r"`(Holdfast\w+)`", manual)) == {rule["alert"] for rule in rules()}
