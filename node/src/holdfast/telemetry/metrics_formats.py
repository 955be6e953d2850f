# SPDX-License-Identifier: Apache-2.0
"""Figures as the text that Prometheus reads, and as OpenBao's JSON. There may be thousands: `rest` is awaited after each."""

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
    """What is told. `prefix` takes the place of "vault" in names; every series gets `labels`. `process`: with the figures of the
    process, which only Prometheus gets."""

    families: Iterable[Family]
    prefix: str
    labels: Labels
    process: bool

    def name(self, family: Family) -> str:
        """The name of a family, with dots."""
        first, _, rest = family.name.partition(".")
        return f"{self.prefix}.{rest}" if first == PREFIX else family.name


@dataclass(frozen=True, slots=True)
class _Collected:
    """A collector of prometheus_client."""

    metrics: Iterable[Metric]

    def collect(self) -> Iterable[Metric]:
        return self.metrics


def _of_process() -> bytes:
    """For a thread: the first import takes longer than a step of the event loop may, and so does a look at many open files."""
    from prometheus_client import ProcessCollector, generate_latest

    return generate_latest(ProcessCollector(registry=None))


async def as_prometheus(scrape: Scrape, rest: Rest) -> bytes:
    """Prometheus's text format 0.0.4."""
    process = await asyncio.to_thread(_of_process)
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
        if family.kind is Kind.COUNTER:  # the library adds this to HELP and TYPE; OpenBao's counters do not have it
            text = text.replace(f" {name}_total ".encode(), f" {name} ".encode(), 2)
        pieces.append(text)
        await rest()
    return b"".join(pieces)


async def as_json(scrape: Scrape, rest: Rest) -> bytes:
    """Gauges as they are now; counters and samples of the last interval that has ended, or of the first."""
    now = time.perf_counter()
    number = max(interval_at(now) - 1, 0)
    found: dict[Kind, list[tuple[str, str]]] = {kind: [] for kind in Kind}
    for family in scrape.families:
        name = scrape.name(family)
        for labels, value in family.series:
            if not isinstance(value, Tally):
                fields: dict[str, Any] = {"Value": value + 0}  # no true or false
            elif (interval := value.of(number)) is not None:
                fields = _counted(interval.count) if family.kind is Kind.COUNTER else _summed(interval)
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
