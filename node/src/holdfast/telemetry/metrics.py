# SPDX-License-Identifier: Apache-2.0
"""Figures of a server: tallies that are cheap to add to, and what a scrape makes of them (docs/monitoring.md).

Times are those of `time.perf_counter`; what is tallied is in milliseconds, as in OpenBao.
"""

from __future__ import annotations

import math
import re
import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

PREFIX = "vault"  # of the names that are OpenBao's
INTERVAL = 10.0  # seconds that the JSON form sums up; quantiles are of the present interval and the one before
QUANTILES = (0.5, 0.9, 0.99)
ORIGIN = time.perf_counter()  # where the first interval begins

# A value belongs to the bucket int(value ** (1 / _ROOT) * _SCALE). From a microsecond to an hour these are some 800, each at most
# 4 % wide.
_ROOT, _SCALE = 32, 1024
_NO_NAME = re.compile(r"[^A-Za-z0-9_]")

Labels = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Telemetry:
    """The `telemetry` block; names and defaults are OpenBao's. Times in seconds, 0: off."""

    metrics_prefix: str = PREFIX
    enable_hostname_label: bool = False
    prometheus_retention_time: float = 86_400.0
    usage_gauge_period: float = 600.0


class Interval:
    """The values of one interval."""

    __slots__ = ("buckets", "count", "least", "most", "number", "squares", "sum")

    def __init__(self, number: float) -> None:
        self.number = number
        self.count = 0
        self.sum = self.squares = self.most = 0.0
        self.least = math.inf
        self.buckets: dict[int, int] = {}


_NEVER = Interval(-math.inf)


class Tally:
    """How often something has happened and how long it took: since the start, and in the last two intervals that had any."""

    __slots__ = ("before", "count", "last", "sum")

    def __init__(self) -> None:
        self.count = 0
        self.sum = 0.0
        self.last = self.before = _NEVER

    def of(self, number: float) -> Interval | None:
        """The interval of that number, None when nothing happened in it."""
        return next((interval for interval in (self.last, self.before) if interval.number == number), None)

    def quantiles(self, now: float) -> list[float]:
        """The `QUANTILES`, right to 2 %; NaN when nothing has happened lately."""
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
    """The number of the interval that `now` lies in."""
    return (now - ORIGIN) // INTERVAL


def add(tallies: Iterable[Tally], now: float, value: float = 0.0) -> None:
    """One more value for each. Every request comes here, so nothing is called."""
    number = (now - ORIGIN) // INTERVAL
    bucket = int(value ** (1 / _ROOT) * _SCALE)
    for tally in tallies:
        tally.count += 1
        tally.sum += value
        interval = tally.last
        if interval.number != number:
            tally.before = interval
            tally.last = interval = Interval(number)
        interval.count += 1
        interval.sum += value
        interval.squares += value * value
        if value < interval.least:
            interval.least = value
        if value > interval.most:
            interval.most = value
        buckets = interval.buckets
        buckets[bucket] = buckets[bucket] + 1 if bucket in buckets else 1


class Kind(Enum):
    """Prometheus's types. A gauge has numbers, the others have tallies."""

    GAUGE = "gauge"
    COUNTER = "counter"
    SUMMARY = "summary"


class Family(NamedTuple):
    """The series of one name, which is written with dots as in OpenBao's JSON."""

    name: str
    kind: Kind
    help: str
    series: Sequence[tuple[Labels, float | Tally]]


def gauge(name: str, text: str, value: float, **labels: str) -> Family:
    """A gauge with one series."""
    return Family(name, Kind.GAUGE, text, [(labels, value)])


def flat(name: str) -> str:
    """A name as Prometheus has it."""
    return _NO_NAME.sub("_", name)
