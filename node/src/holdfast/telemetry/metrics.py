# SPDX-License-Identifier: Apache-2.0
"""Metric primitives: tallies that are cheap to update, and the metric families that a scrape reports.

Timestamps come from `time.perf_counter`. Recorded durations are in milliseconds, as in OpenBao.

See docs/operate/monitoring.md.
"""

from __future__ import annotations

import math
import re
import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from operator import mul
from typing import NamedTuple

PREFIX = "vault"  # The prefix of the metric names that are shared with OpenBao.
INTERVAL = 10.0  # Seconds that the JSON format aggregates over. Quantiles cover the current and the previous interval.
QUANTILES = (0.5, 0.9, 0.99)
ORIGIN = time.perf_counter()  # The start of the first interval.

# A value goes into the bucket int(value ** (1 / _ROOT) * _SCALE). That gives about 800 buckets between a microsecond
# and an hour, each at most 4% wide.
_ROOT, _SCALE = 32, 1024
_NO_NAME = re.compile(r"[^A-Za-z0-9_]")

Labels = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Telemetry:
    """The settings of the `telemetry` block, with OpenBao's names and defaults.

    Times are in seconds, and 0 disables the feature.
    """

    metrics_prefix: str = PREFIX
    enable_hostname_label: bool = False
    prometheus_retention_time: float = 86_400.0
    usage_gauge_period: float = 600.0


class Interval:
    """The count, sum, extremes and histogram of one metric's values during one interval of `INTERVAL` seconds."""

    __slots__ = ("buckets", "count", "least", "most", "number", "squares", "sum")

    def __init__(self, number: float) -> None:
        self.number = number
        self.count = 0
        self.sum = self.squares = self.most = 0.0
        self.least = math.inf
        self.buckets: Counter[int] = Counter()


_NEVER = Interval(-math.inf)


class Tally:
    """The count and total duration of an event since startup.

    It also has statistics for the last two intervals in which it occurred.
    """

    __slots__ = ("before", "count", "last", "sum")

    def __init__(self) -> None:
        self.count = 0
        self.sum = 0.0
        self.last = self.before = _NEVER

    def of(self, number: float) -> Interval | None:
        """Return this metric's statistics for the aggregation interval `number`.

        Return None if the interval had no events or is no longer kept.
        """
        return next((interval for interval in (self.last, self.before) if interval.number == number), None)

    def quantiles(self, now: float) -> list[float]:
        """Return the `QUANTILES` of this metric's values in the current and the previous aggregation interval.

        They are accurate to 2%.

        They are NaN if neither had events.
        """
        recent = [interval for interval in (self.last, self.before) if interval.number >= interval_at(now) - 1]
        if not recent:
            return [math.nan] * len(QUANTILES)
        buckets: Counter[int] = Counter()
        for interval in recent:
            buckets.update(interval.buckets)
        least, most = min(interval.least for interval in recent), max(interval.most for interval in recent)
        count, seen = buckets.total(), 0
        found: list[float] = []
        for bucket in sorted(buckets):
            seen += buckets[bucket]
            while len(found) < len(QUANTILES) and seen >= QUANTILES[len(found)] * count:
                found.append(min(max(((bucket + 0.5) / _SCALE) ** _ROOT, least), most))
        return found


def interval_at(now: float) -> float:
    """Return the index of the aggregation interval that contains `now`, a `perf_counter` time."""
    return (now - ORIGIN) // INTERVAL


def interval_end(now: float) -> float:
    """Return the time at which the aggregation interval that contains `now` ends."""
    return ORIGIN + (interval_at(now) + 1) * INTERVAL


def add(tallies: Iterable[Tally], now: float, *values: float) -> None:
    """Record events in each of the metric `tallies`: one for each of `values`, such as the durations of requests.

    Without values, record one event.
    """
    values = values or (0.0,)
    least = min(values)
    if least < 0:  # A faulty clock has gone back. That must not fail requests.
        values = tuple(max(value, 0.0) for value in values)
        least = 0.0
    most = max(values)
    number, total, squares = interval_at(now), sum(values), sum(map(mul, values, values))
    buckets = [int(value ** (1 / _ROOT) * _SCALE) for value in values]
    for tally in tallies:
        tally.count += len(values)
        tally.sum += total
        interval = tally.last
        if interval.number != number:
            tally.before = interval
            tally.last = interval = Interval(number)
        interval.count += len(values)
        interval.sum += total
        interval.squares += squares
        interval.least = min(interval.least, least)
        interval.most = max(interval.most, most)
        interval.buckets.update(buckets)


class Kind(Enum):
    """The Prometheus metric types. A gauge's values are numbers, and those of the other types are tallies."""

    GAUGE = "gauge"
    COUNTER = "counter"
    SUMMARY = "summary"


class Family(NamedTuple):
    """All series of one metric. `name` is dotted, as in OpenBao's JSON format."""

    name: str
    kind: Kind
    help: str
    series: Sequence[tuple[Labels, float | Tally]]


def gauge(name: str, text: str, value: float, **labels: str) -> Family:
    """Return a gauge with a single series. `text` is its help text."""
    return Family(name, Kind.GAUGE, text, [(labels, value)])


def flat(name: str) -> str:
    """Convert a metric name to Prometheus's form, replacing dots and other invalid characters with underscores."""
    return _NO_NAME.sub("_", name)
