# SPDX-License-Identifier: Apache-2.0
"""Rendering of metrics in Prometheus's text format and in OpenBao's JSON format.

There may be thousands of metrics, so `rest` is awaited after each to let the event loop run.
"""

from __future__ import annotations

import asyncio
import json
import math
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from holdfast.telemetry.metrics import (
    INTERVAL,
    ORIGIN,
    PREFIX,
    QUANTILES,
    Family,
    Interval,
    Kind,
    Labels,
    Tally,
    flat,
    interval_at,
)

if TYPE_CHECKING:
    from prometheus_client.metrics_core import Metric

Rest = Callable[[], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class Scrape:
    """The metrics of one scrape.

    - `prefix`: replaces "vault" in metric names.
    - `labels`: added to every series.
    - `process`: whether to include process metrics, which only the Prometheus format has.
    """

    families: Iterable[Family]
    prefix: str
    labels: Labels
    process: bool

    def name(self, family: Family) -> str:
        """Return the dotted name of `family`, with the configured prefix."""
        first, _, rest = family.name.partition(".")
        return f"{self.prefix}.{rest}" if first == PREFIX else family.name


@dataclass(frozen=True, slots=True)
class _Collected:
    """A prometheus_client collector that returns a fixed set of metrics."""

    metrics: Iterable[Metric]

    def collect(self) -> Iterable[Metric]:
        return self.metrics


def _process_metrics() -> bytes:
    """Render the process metrics.

    Call this in a thread: the first import and counting open files would block the event loop.
    """
    from prometheus_client import ProcessCollector, generate_latest

    return generate_latest(ProcessCollector(registry=None))


async def as_prometheus(scrape: Scrape, rest: Rest) -> bytes:
    """Render the metrics in Prometheus's text format, version 0.0.4."""
    process = await asyncio.to_thread(_process_metrics)
    from prometheus_client import Metric, generate_latest

    pieces, now = [process] if scrape.process else [], time.perf_counter()
    for family in scrape.families:
        name = flat(scrape.name(family))
        metric = Metric(name, family.help, family.kind.value)
        for own, value in family.series:
            labels = {**own, **scrape.labels}
            if not isinstance(value, Tally):
                metric.add_sample(name, labels, value)
            elif family.kind is Kind.COUNTER:
                metric.add_sample(name, labels, value.count)
            else:
                for quantile, found in zip(QUANTILES, value.quantiles(now), strict=True):
                    metric.add_sample(name, {**labels, "quantile": str(quantile)}, found)
                metric.add_sample(f"{name}_sum", labels, value.sum)
                metric.add_sample(f"{name}_count", labels, value.count)
        text = generate_latest(_Collected([metric]))
        # The library adds "_total" in HELP and TYPE, but OpenBao's counters lack that suffix.
        if family.kind is Kind.COUNTER:
            text = text.replace(f" {name}_total ".encode(), f" {name} ".encode(), 2)
        pieces.append(text)
        await rest()
    return b"".join(pieces)


async def as_json(scrape: Scrape, rest: Rest) -> bytes:
    """Render the metrics in OpenBao's JSON format.

    Gauges have their current value. Counters and samples cover the last complete interval, or the first one until it
    ends.
    """
    now = time.perf_counter()
    number = max(interval_at(now) - 1, 0)
    found: dict[Kind, list[tuple[str, str]]] = {kind: [] for kind in Kind}
    for family in scrape.families:
        name = scrape.name(family)
        for labels, value in family.series:
            if not isinstance(value, Tally):
                fields: dict[str, Any] = {"Value": round(value)}  # Telegraf decodes gauges as integers.
            elif (interval := value.of(number)) is not None:
                statistics = _counted(interval.count) if family.kind is Kind.COUNTER else _summed(interval)
                fields = {key: _as_in_go(statistic) for key, statistic in statistics.items()}
            else:
                continue
            found[family.kind].append((name, _json({"Name": name, **fields, "Labels": {**labels, **scrape.labels}})))
        await rest()
    gauges, counters, samples = (
        ",".join(text for _, text in sorted(found[kind])) for kind in (Kind.GAUGE, Kind.COUNTER, Kind.SUMMARY)
    )
    began = time.strftime("%Y-%m-%d %H:%M:%S +0000 UTC", time.gmtime(time.time() - now + ORIGIN + number * INTERVAL))
    return (
        f'{{"Timestamp":"{began}","Gauges":[{gauges}],"Points":[],"Counters":[{counters}],"Samples":[{samples}]}}'
    ).encode()


_json = json.JSONEncoder(separators=(",", ":")).encode


def _as_in_go(number: float) -> float:
    """Return a whole number as an integer, so that it is written as 1 and not as 1.0."""
    return int(number) if number % 1 == 0 else number


def _counted(count: int) -> dict[str, float]:
    return {"Count": count, "Rate": count / INTERVAL, "Sum": count, "Min": 1, "Max": 1, "Mean": 1, "Stddev": 0}


def _summed(interval: Interval) -> dict[str, float]:
    count, total = interval.count, interval.sum
    variance = (count * interval.squares - total * total) / (count * (count - 1)) if count > 1 else 0.0
    return {
        "Count": count,
        "Rate": total / INTERVAL,
        "Sum": total,
        "Min": interval.least,
        "Max": interval.most,
        "Mean": total / count,
        "Stddev": math.sqrt(max(variance, 0.0)),
    }
