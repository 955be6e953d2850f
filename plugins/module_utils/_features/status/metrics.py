# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The values that a diagnosis takes from the servers' metrics."""

from __future__ import annotations

import calendar
import dataclasses
import http
import re
import time
import typing as t

from ..._base.errors import ApiError, NotFound, NotPossible
from ..._base.products import HOLDFAST
from ..._cluster.models import Node
from ..._cluster.workers import for_each
from ..._http.client import Client, Settings
from .evidence import Observation
from .risks import RECENT_ELECTION_S


def examine(observed: Observation, settings: Settings, unsealed: t.Sequence[Node], leader: Node) -> Observation:
    """Add the values. Raise RaftError if they cannot be read."""
    client = Client(leader.url, settings)
    if leader.product == HOLDFAST.name:
        urls = [node.url for node in unsealed]
        free = for_each(urls, lambda url: _gauge(Client(url, settings.reading(url)), "storage.free_bytes"))
        for url, free_bytes in zip(urls, free):
            observed = observed.with_probe(url, free_bytes=free_bytes)
    else:
        observed = dataclasses.replace(observed, leases=int(_gauge(client, "expire.num_leases") or 0))
        if leader.seal_type != "shamir":
            failing_ms = _gauge(client, "seal.unreachable.time") or _retained(client, "seal_unreachable_time")
            observed = observed.with_probe(leader.url, seal_metric_fails=bool(failing_ms))
    age = _age(leader, observed.time)
    if age is not None and age < RECENT_ELECTION_S:
        count = _retained(client, "core_leadership_lost_count")
        lost_elections = None if count is None else int(count)
        observed = dataclasses.replace(observed, leader_age=age, lost_elections=lost_elections)
    return observed


def _age(leader: Node, now: float) -> float | None:
    """Return the seconds since the leader's election, by its own clock."""
    try:
        elected_at = calendar.timegm(time.strptime(leader.active_time[:19], "%Y-%m-%dT%H:%M:%S"))
    except ValueError:
        return None
    leader_time = now + (leader.clock_offset or 0)
    return max(0.0, leader_time - elected_at)


def gauges(client: Client, ending: str) -> list[t.Mapping[str, t.Any]]:
    """Return the gauges of the last seconds by the end of their name, which has a configurable prefix."""
    try:
        all_gauges = client.get("sys/metrics").data.get("Gauges") or ()
    except NotFound:
        raise NotPossible(f"{client.url} offers no metrics") from None
    return [gauge for gauge in all_gauges if gauge["Name"].endswith(f".{ending}")]


def _gauge(client: Client, ending: str) -> float | None:
    """Return the value of the first such gauge, or None if there is none."""
    matching = gauges(client, ending)
    return float(matching[0]["Value"]) if matching else None


def _retained(client: Client, ending: str) -> float | None:
    """Return a value in the Prometheus format, which keeps older ones too. Return None if that format is disabled."""
    chunks: list[bytes] = []
    try:
        client.download("sys/metrics?format=prometheus", chunks.append)
    except ApiError as exc:
        if exc.status != http.HTTPStatus.BAD_REQUEST:
            raise
        return None
    text = b"".join(chunks).decode(errors="replace")
    match = re.search(rf"(?m)^\w+_{ending}(?:\{{.*\}})? (\d\S*)", text)
    return float(match[1]) if match else 0
