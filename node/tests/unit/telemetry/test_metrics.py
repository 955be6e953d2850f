# SPDX-License-Identifier: Apache-2.0
"""Tests of tallies and of the Prometheus and JSON output formats."""

from __future__ import annotations

import json
import math
import random
import statistics
import subprocess
import sys
import time

import pytest

from holdfast.telemetry.metrics import INTERVAL, ORIGIN, QUANTILES, Family, Kind, Tally, add, gauge
from holdfast.telemetry.metrics_formats import Scrape, as_json, as_prometheus


async def _no_rest() -> None:
    pass


@pytest.mark.parametrize("scale", [0.02, 1, 5000])
def test_quantiles_are_right_to_two_percent(scale: float) -> None:
    chance, tally = random.Random(1), Tally()
    values = [scale * chance.lognormvariate(0, 1) for _ in range(20_000)]
    for number, value in enumerate(values):
        add([tally], ORIGIN + number / 1000, value)
    exact = [sorted(values)[math.ceil(quantile * len(values)) - 1] for quantile in QUANTILES]
    assert tally.quantiles(ORIGIN + 19.9) == pytest.approx(exact, rel=0.02)
    assert len(tally.last.buckets) < 400


def test_quantiles_expire_and_totals_do_not() -> None:
    tally = Tally()
    assert all(map(math.isnan, tally.quantiles(ORIGIN)))
    add([tally], ORIGIN + 1, 900)
    add([tally], ORIGIN + INTERVAL + 1, 0)
    assert tally.quantiles(ORIGIN + INTERVAL + 2) == pytest.approx([0, 900, 900], rel=0.02)
    assert tally.quantiles(ORIGIN + 2 * INTERVAL + 2) == [0, 0, 0]
    assert all(map(math.isnan, tally.quantiles(ORIGIN + 3 * INTERVAL + 2)))
    assert (tally.count, tally.sum) == (2, 900)


def test_a_negative_duration_counts_as_zero() -> None:
    tally = Tally()
    add([tally], ORIGIN + 1, -0.05, 3)
    assert (tally.count, tally.sum, tally.last.least) == (2, 3, 0)
    assert tally.quantiles(ORIGIN + 2) == pytest.approx([0, 3, 3], rel=0.02)


def _scrape(monkeypatch: pytest.MonkeyPatch, at: float) -> Scrape:
    tally = Tally()
    for second, value in ((1, 1.0), (2, 2.0), (3, 6.0), (11, 50.0)):
        if second < at:
            add([tally], ORIGIN + second, value)
    monkeypatch.setattr(time, "perf_counter", lambda: ORIGIN + at)
    families = [
        gauge("vault.core.unsealed", "Text.", True, cluster='a"\nb'),
        Family("vault.route.read.a-b-", Kind.SUMMARY, "Text.", [({}, tally)]),
        Family("vault.audit.failure", Kind.COUNTER, "Text.", [({}, tally)]),
        Family("holdfast.responses_total", Kind.COUNTER, "Text.", [({"code": "200"}, Tally())]),
    ]
    return Scrape(families, "bao", {"host": "h"}, process=False)


async def test_prometheus(monkeypatch: pytest.MonkeyPatch) -> None:
    lines = (await as_prometheus(_scrape(monkeypatch, 12), _no_rest)).decode().splitlines()
    assert [line for line in lines if not line.startswith("# HELP") and "quantile" not in line] == [
        "# TYPE bao_core_unsealed gauge",
        'bao_core_unsealed{cluster="a\\"\\nb",host="h"} 1.0',
        "# TYPE bao_route_read_a_b_ summary",
        'bao_route_read_a_b__sum{host="h"} 59.0',
        'bao_route_read_a_b__count{host="h"} 4.0',
        "# TYPE bao_audit_failure counter",
        'bao_audit_failure{host="h"} 4.0',
        "# TYPE holdfast_responses_total counter",
        'holdfast_responses_total{code="200",host="h"} 0.0',
    ]


@pytest.mark.parametrize("at", [5, 12])
async def test_json_has_the_last_whole_interval_or_the_first(monkeypatch: pytest.MonkeyPatch, at: float) -> None:
    text = await as_json(_scrape(monkeypatch, at), _no_rest)
    found, labels = json.loads(text), {"Labels": {"host": "h"}}
    time.strptime(found.pop("Timestamp"), "%Y-%m-%d %H:%M:%S +0000 UTC")
    counted = {"Count": 3, "Rate": 0.3, "Sum": 3, "Min": 1, "Max": 1, "Mean": 1, "Stddev": 0}
    spread = pytest.approx(statistics.stdev([1, 2, 6]))
    summed = {"Count": 3, "Rate": 0.9, "Sum": 9, "Min": 1, "Max": 6, "Mean": 3, "Stddev": spread}
    assert found == {
        "Gauges": [{"Name": "bao.core.unsealed", "Value": 1, "Labels": {"cluster": 'a"\nb', "host": "h"}}],
        "Points": [],
        "Counters": [{"Name": "bao.audit.failure", **counted, **labels}],
        "Samples": [{"Name": "bao.route.read.a-b-", **summed, **labels}],
    }
    assert b"true" not in text
    assert b".0," not in text


@pytest.mark.parametrize(("value", "written"), [(2114232926.0, b"2114232926"), (12.7, b"13")])
async def test_json_has_gauges_as_integers(value: float, written: bytes) -> None:
    text = await as_json(Scrape([gauge("vault.age", "An age.", value)], "vault", {}, process=False), _no_rest)
    assert b'"Value":' + written + b"," in text


@pytest.mark.slow
def test_the_library_is_loaded_at_the_first_scrape() -> None:
    code = "import sys, holdfast.node; sys.exit('prometheus_client' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0
