# SPDX-License-Identifier: Apache-2.0
"""Tests of the files in monitoring/ with promtool: each alert fires when it should, and only then."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest

from tests.promtool import ALERTS, MONITORING, SNAPSHOT_JOB, promtool, queries, rules, selectors

_DAY = 86_400
_CRL = 'holdfast_login_crl_next_update_timestamp_seconds{mount="auth/cert/",crl="ca"}'
# Two hours of metrics from a healthy holdfast cluster, in one-minute steps, starting at time 0.
WELL = {
    "up{}": "1x120",
    'up{instance="b"}': "1x120",
    "holdfast_build_info{}": "1x120",
    'holdfast_build_info{instance="b"}': "1x120",
    "vault_core_unsealed{}": "1x120",
    'vault_core_unsealed{instance="b"}': "1x120",
    "vault_seal_unreachable_time{}": "0x120",
    "vault_core_active{}": "1x120",
    'vault_core_active{instance="b"}': "0x120",
    "vault_autopilot_failure_tolerance{}": "1x120",
    "vault_autopilot_healthy{}": "1x120",
    "vault_raft_peers{}": "3x120",
    'vault_autopilot_node_healthy{node_id="b"}': "1x120",
    'vault_raft_storage_follower_applied_index_delta{peer_id="b"}': "3x120",
    'vault_raft_storage_follower_last_heartbeat_ms{peer_id="b"}': "20x120",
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
    "holdfast_storage_damaged_files{}": "0x120",
    "holdfast_storage_repairs_total{}": "1x120",
}


def _sites(leader: str, standby: str) -> dict[str, str]:
    """Return the applied indexes of the leader and of a standby in another zone."""
    return {
        "vault_core_active{}": "",
        'vault_core_active{holdfast_zone="east"}': "1x120",
        'vault_raft_storage_stats_applied_index{holdfast_zone="east",peer_id="a"}': leader,
        'vault_raft_storage_stats_applied_index{holdfast_zone="west",peer_id="w",instance="w"}': standby,
    }


_W_UNHEALTHY = {'vault_autopilot_node_healthy{node_id="w"}': "1x80 0x40", "vault_autopilot_healthy{}": "1x80 0x40"}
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
    "unhealthy": (
        {'vault_autopilot_node_healthy{node_id="b"}': "1x80 0x40", "vault_autopilot_healthy{}": "1x80 0x40"},
        {"MemberUnhealthy"},
    ),
    "the seal of a standby is dead": ({'vault_seal_unreachable_time{instance="b"}': "0x80 1+60000x40"}, {"SealFails"}),
    "behind": ({'vault_raft_storage_follower_applied_index_delta{peer_id="b"}': "0+20x120"}, {"FollowerBehind"}),
    "a standby site": (_sites("100+100x120", "90+100x120"), set()),
    "an idle standby site": (_sites("7x120", "7x120"), set()),
    "the standby site gets no log": (_sites("0+1x120", "0+1x70 70x50"), {"NoStandby"}),
    "the standby site is gone": (_sites("7x120", "7x70 stale"), {"NoStandby"}),
    "an idle site is cut off": (_sites("7x120", "7x120") | _W_UNHEALTHY, {"NoStandby", "MemberUnhealthy"}),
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
    "a CRL is out of date": ({_CRL: "3600x120"}, {"LoginCrlOutdated"}),
    "a CRL awaits its download": ({_CRL: "5100x120"}, set()),
    "a CRL has no known time": ({_CRL: "0x120"}, set()),
    "damage remains": ({"holdfast_storage_damaged_files{}": "0x88 2x30"}, {"FilesDamaged"}),
    "a repair": ({"holdfast_storage_repairs_total{}": "0x60 1x60"}, {"FilesRepaired"}),
    "disk": ({"holdfast_storage_size_bytes{}": f"{2**29}x120"}, {"DiskFills"}),
}

# The same from OpenBao, and from Vault without a token. Server a leads, b is a standby, and c was the leader before.
OTHERS = {name: row for name, row in WELL.items() if not name.startswith("holdfast_")} | {
    'vault_raft_storage_follower_last_heartbeat_ms{peer_id="b"}': "600+7x120",
    'up{instance="c"}': "1x120",
    'vault_core_unsealed{instance="c"}': "1x120",
    'vault_core_active{instance="c"}': "0x120",
    # A former leader keeps its last values.
    'vault_raft_peers{instance="c"}': "3x120",
    'vault_seal_unreachable_time{instance="c"}': "60000x120",
    'vault_autopilot_healthy{instance="c"}': "0x120",
    'vault_autopilot_failure_tolerance{instance="c"}': "0x120",
    'vault_autopilot_node_healthy{instance="c",node_id="b"}': "0x120",
    'vault_raft_storage_follower_applied_index_delta{instance="c",peer_id="b"}': "5000x120",
}
# Vault with a token: the scrapes of the standbys fail.
LEADER_ONLY = {name: row for name, row in OTHERS.items() if "instance" not in name} | {
    'up{instance="b"}': "0x120",
    'up{instance="c"}': "0x120",
}
_B_STOPS = {
    'up{instance="b"}': "1x80 0x40",
    "vault_autopilot_healthy{}": "1x80 0x40",
    "vault_autopilot_failure_tolerance{}": "1x80 0x40",
    'vault_autopilot_node_healthy{node_id="b"}': "1x80 0x40",
}
_NOT_SHARED = (
    "an idle site is cut off",
    "a standby is down",
    "a standby is sealed",
    "the seal of a standby is dead",
    "unhealthy",
    "all are down",
)
SHARED_CASES = {
    name: case
    for name, case in CASES.items()
    if name not in _NOT_SHARED and not any(series.startswith("holdfast_") for series in case[0])
} | {
    "a standby stops": (_B_STOPS, {"ServerDown", "MemberUnhealthy", "NoFailureTolerance"}),
    "a dead member was removed": (
        {
            'vault_autopilot_node_healthy{node_id="gone"}': "0x120",
            'vault_raft_storage_follower_applied_index_delta{peer_id="gone"}': "5000x120",
            'vault_raft_storage_follower_last_heartbeat_ms{peer_id="gone"}': "38052x120",
        },
        set(),
    ),
}
OTHERS_CASES = SHARED_CASES | {
    "a standby is down": CASES["a standby is down"],
    "a standby is sealed": CASES["a standby is sealed"],
    "unhealthy": CASES["unhealthy"],
    "an idle site is cut off": CASES["an idle site is cut off"],
    "sealed for longer than the retention time": ({'vault_core_unsealed{instance="b"}': "0x60 stale"}, {"Sealed"}),
    "an old value with another cluster label": ({'vault_core_unsealed{cluster="old"}': "0x120"}, set()),
}
LEADER_ONLY_CASES = SHARED_CASES | {
    "nobody leads": (
        {name: "" for name in LEADER_ONLY if not name.startswith("up")} | {"up{}": "0x120"},
        {"ServerDown", "NoLeader"},
    ),
}
SHAPES = {
    "holdfast": (WELL, CASES),
    "OpenBao, or Vault without a token": (OTHERS, OTHERS_CASES),
    "Vault with a token": (LEADER_ONLY, LEADER_ONLY_CASES),
}

# OpenBao with a token and disable_standby_reads. The leader's node ID is "first".
_INDEX = 'vault_raft_storage_stats_applied_index{peer_id="first"}'
_TERM = 'vault_raft_storage_stats_term{peer_id="first"}'
_B_LACKS = 'vault_raft_storage_follower_applied_index_delta{peer_id="b"}'
FORWARDED = OTHERS | {_INDEX: "0+60x120", _TERM: "3x120"}
_FAILOVER = {
    _INDEX: "0+60x86 stale",
    _TERM: "3x86 stale",
    _INDEX.replace("first", "second"): "_x87 5220+60x30",
    _TERM.replace("first", "second"): "_x87 4x30",
    "vault_core_leadership_lost_count{}": "0x86 9x30",
    "vault_raft_state_leader{}": "11x86 10x30",
    "vault_audit_log_request_failure{}": "2x86 7x30",
}
FORWARDED_CASES = {name: case for name, case in SHARED_CASES.items() if "site" not in name} | {
    "a standby is down": CASES["a standby is down"],
    "elections": ({_TERM: "0+1x120", "vault_core_leadership_lost_count{}": "0+1x120"}, {"LeaderChanges"}),
    "leaders are killed": ({_TERM: "0+1x120"}, {"LeaderChanges"}),
    "a new leader has other counters": (_FAILOVER, set()),
    "a new leader cannot audit": (_FAILOVER | CASES["answers unaudited"][0], {"AuditFails"}),
}
_C_STOPS = {name.replace('"b"', '"c"'): row for name, row in _B_STOPS.items()} | {
    'vault_raft_storage_follower_last_heartbeat_ms{peer_id="c"}': "0+60000x120"
}
_STOPPED_ALERTS = {"ServerDown", "MemberUnhealthy", "NoFailureTolerance"}
FORWARDED_SITE_CASES: dict[str, tuple[dict[str, str], set[str]]] = {
    "two sites": ({}, set()),
    "two idle sites": ({_INDEX: "7x120", _B_LACKS: "0x120"}, set()),
    "two sites and a removed member": SHARED_CASES["a dead member was removed"],
    "the west gets no log": ({_B_LACKS: "0x78 0+60x40"}, {"NoStandby"}),
    "the west is unhealthy": (CASES["unhealthy"][0], {"NoStandby", "MemberUnhealthy"}),
    "the west stops": (_B_STOPS, {"NoStandby", *_STOPPED_ALERTS}),
    "a server in the east stops": (_C_STOPS, _STOPPED_ALERTS),
}

# The snapshot job's series, for any product: the interval, the stored time on each host, and the alerts that fire.
# No server has saved a snapshot for two days, which must raise no second alert.
SCHEDULED = {
    "on time": (900, ["0+60x120", "0+60x120"], set()),
    "one is late": (3600, ["-1700x120"], set()),
    "one host has an old value": (900, ["0+60x120", "1x120"], set()),
    "every three days": (3 * _DAY, [f"{-2 * _DAY}x120"], set()),
    "the first is being stored": (900, ["_x85 0x30"], set()),
    "overdue": (900, ["60x120", "60x120"], {"SnapshotOverdue"}),
    "never stored": (900, ["0x120"], {"SnapshotOverdue"}),
    "no schedule": (0, [], {"SnapshotOld"}),
}


def _series(job: str, rows: dict[str, str]) -> list[dict[str, str]]:
    """Return promtool's input for one cluster. Series without an instance belong to server a."""
    return [
        {"series": key.replace("{", f'{{job="{job}",' + ("" if "instance" in key else 'instance="a",')), "values": row}
        for key, row in rows.items()
        if row
    ]


def _expect(query: str, labels: list[str]) -> dict[str, Any]:
    """Return promtool's check that after 90 minutes the query has exactly the series with these labels."""
    return {"expr": query, "eval_time": "90m", "exp_samples": [{"labels": one, "value": 1} for one in labels]}


def test_every_alert_has_a_case_on_each_product_that_can_raise_it() -> None:
    def covered(cases: dict[str, tuple[dict[str, str], set[str]]]) -> set[str]:
        return {f"Holdfast{alert}" for _, firing in cases.values() for alert in firing}

    scheduled = {f"Holdfast{alert}" for _, _, firing in SCHEDULED.values() for alert in firing} - covered(CASES)
    assert covered(CASES) | scheduled == {rule["alert"] for rule in rules()}
    assert covered(OTHERS_CASES) | scheduled == {rule["alert"] for rule in rules() if "only" not in rule["labels"]}
    assert covered(OTHERS_CASES) - covered(LEADER_ONLY_CASES) == {"HoldfastSealed"}


@pytest.mark.slow
@pytest.mark.parametrize("shape", SHAPES)
def test_alerts_fire_and_stay_quiet(shape: str, tmp_path: Path) -> None:
    """Each case is a job in the same Prometheus, which is fast and also shows that the rules keep clusters apart."""
    well, cases = SHAPES[shape]
    series = _series("holdfast-b-stops", well | _B_STOPS)
    down = 'group by (instance) (ALERTS{job="holdfast-b-stops",alertname="HoldfastServerDown",alertstate="firing"})'
    checks = [_expect(down, ['{instance="b"}'])]
    for name, (changed, firing) in cases.items():
        series += _series(f"holdfast: {name}", well | changed)
        query = f'group by (alertname) (ALERTS{{job="holdfast: {name}",alertstate="firing"}})'
        checks.append(_expect(query, [f'{{alertname="Holdfast{alert}"}}' for alert in firing]))
    _check(series, checks, tmp_path)


@pytest.mark.slow
def test_scheduled_snapshots_have_their_own_alert(tmp_path: Path) -> None:
    series, checks = [], []
    for name, (interval, hosts, firing) in SCHEDULED.items():
        own = {f'vault_core_unsealed{{cluster="{name}"}}': "1x120"}
        series += _series(f"holdfast: {name}", own | CASES["no snapshot"][0])
        for host, stored in enumerate(hosts):
            labels = f'_seconds{{instance="{host}",cluster="{name}"}}'
            rows = {"stored_timestamp": stored, "interval": f"{interval}x120"}
            series += _series("node", {f"holdfast_snapshot_{key}{labels}": row for key, row in rows.items()})
        alerts = (
            f'ALERTS{{{label},alertstate="firing"}}' for label in (f'job="holdfast: {name}"', f'cluster="{name}"')
        )
        query = f"group by (alertname) ({' or '.join(alerts)})"
        checks.append(_expect(query, [f'{{alertname="Holdfast{alert}"}}' for alert in firing]))
    _check(series, checks, tmp_path)


def _forwarded(rows: dict[str, str], targets: str) -> dict[str, str]:
    """Return the series of a cluster in which the `targets` respond with the metrics of its leader, server a."""
    forwarded = {}
    for name, row in rows.items():
        if name.startswith("up"):
            forwarded[name] = row
        elif "instance" not in name:
            forwarded |= {name.replace("{", f'{{instance="{target}",'): row for target in targets}
        elif not re.search(f'instance="[{targets}]"', name):
            forwarded[name] = row
    return forwarded


def _in_zones(rows: dict[str, str]) -> dict[str, str]:
    """Put server b into the west, and the others into the east."""
    zoned = {}
    for name, row in rows.items():
        zone = "west" if 'instance="b"' in name else "east"
        zoned[name.replace("{", f'{{holdfast_zone="{zone}",')] = row
    return zoned


@pytest.mark.slow
@pytest.mark.parametrize("targets", ["abc", pytest.param("ab", marks=pytest.mark.gate)], ids=["all", "one standby"])
def test_forwarded_metrics_raise_each_alert_once(targets: str, tmp_path: Path) -> None:
    """The cases run separately, because together they exceed promtool's limit of samples."""
    for name, (changed, firing) in (FORWARDED_CASES | FORWARDED_SITE_CASES).items():
        rows = _forwarded(FORWARDED | changed, targets)
        series = _series(f"holdfast: {name}", _in_zones(rows) if name in FORWARDED_SITE_CASES else rows)
        query = f'count by (alertname) (ALERTS{{job="holdfast: {name}",alertstate="firing"}})'
        checks = [
            _expect(query, [f'{{alertname="Holdfast{alert}"}}' for alert in firing]),
            _expect('ALERTS{alertname!="HoldfastServerDown",instance!~"first|second|"}', []),
        ]
        _check(series, checks, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("targets", ["a", "ab", "abc"])
def test_the_dashboard_counts_forwarded_metrics_once(targets: str, tmp_path: Path) -> None:
    counters = (
        "vault_core_handle_request_count",
        "vault_core_handle_login_request_count",
        "vault_route_read_kv__count",
        "vault_audit_log_request_failure",
        "vault_audit_log_response_failure",
        "process_cpu_seconds_total",
    )
    gauges = ("vault_core_in_flight_requests", "process_resident_memory_bytes", "process_open_fds", "process_max_fds")
    rows = FORWARDED | {f"{name}{{}}": "0+60x120" for name in counters} | {f"{name}{{}}": "1x120" for name in gauges}
    series = _series("holdfast", _forwarded(rows, targets))
    checks = []
    for part in (*counters, *gauges, "((vault_core_active", "deriv("):
        (query,) = (query for query in queries() if part.removesuffix("read_kv__count") in query)
        checks.append(_expect(f"round(sum({query.replace('[1m]', '[4m]')}))", ["{}"]))
    _check(series, checks, tmp_path)


def _check(series: list[dict[str, str]], checks: list[dict[str, Any]], tmp_path: Path) -> None:
    """Evaluate the alert rules on these series, and assert that promtool's checks pass."""
    tests = [{"interval": "1m", "input_series": series, "promql_expr_test": checks}]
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
        assert not re.search(
            r"(vault|holdfast|process)_|\bup\b",
            re.sub(r'\w*\{[^}]*\}|"[^"]*"|(on|by|without|group_left) \([\w, ]*\)', "", query),
        ), query


def test_the_manual_has_every_alert() -> None:
    manual = (MONITORING.parent / "docs/operate/monitoring.md").read_text()
    assert set(re.findall(r"`(Holdfast\w+)`", manual)) == {rule["alert"] for rule in rules()}
    marked = set(re.findall(r"(?m)^\| `(Holdfast\w+)`.*\| holdfast only \|$", manual))
    assert marked == {rule["alert"] for rule in rules() if rule["labels"].get("only") == "holdfast"}


def test_the_dashboard_marks_exactly_the_queries_that_need_holdfast() -> None:
    dashboard = json.loads((MONITORING / "dashboard.json").read_text())
    assert "holdfast_" not in json.dumps(dashboard["templating"])
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            marked = "(holdfast only)" in panel["title"] + target["legendFormat"]
            assert marked == ("holdfast_" in SNAPSHOT_JOB.sub("", target["expr"])), panel["title"]
