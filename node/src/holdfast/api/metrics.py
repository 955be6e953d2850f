# SPDX-License-Identifier: Apache-2.0
"""`sys/metrics`: the figures of the server that is asked (docs/monitoring.md)."""

from __future__ import annotations

import json

from holdfast.core.core import HoldfastCore
from holdfast.core.errors import sealed
from holdfast.core.request import Form, Namespaces, Request, Token, Where
from holdfast.core.router import Route
from holdfast.eventloop.time_slice import Turns
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import Answer, Operation
from holdfast.telemetry.metrics_formats import as_json, as_prometheus

_PROMETHEUS = "prometheus"
_FORMS = {
    "": (b"application/json", as_json),
    _PROMETHEUS: (b"text/plain; version=0.0.4; charset=utf-8", as_prometheus),
}


def _wanted(request: Request) -> str:
    accept = request.headers.get(b"accept", b"")
    scraper = accept.startswith(b"application/openmetrics-text") or b"prometheus/telemetry" in accept
    return request.query_values().get("format", [""])[0] or (_PROMETHEUS if scraper else "")


def _refused(text: str) -> Answer:
    return Answer(status=400, raw=(b"text/plain", text.encode()))


async def _metrics(core: HoldfastCore, request: Request) -> Answer:
    # A sealed server lets everybody through to here, for it cannot judge a token; and it may have been unsealed since.
    if request.asks is not Token.NONE and request.client is None:
        raise sealed()
    wanted, metrics = _wanted(request), core.metrics
    if wanted not in _FORMS:
        return _refused(f"metric response format {json.dumps(wanted[:100])} unknown")
    if wanted == _PROMETHEUS and not metrics.settings.prometheus_retention_time:
        return _refused("prometheus is not enabled")
    content_type, write = _FORMS[wanted]
    async with metrics.one_at_a_time:
        scrape = await metrics.scrape()
        with Turns() as rest:
            return Answer(raw=(content_type, await write(scrape, rest)))


ROUTES = (
    Route(
        "sys/metrics",
        {Operation.READ: _metrics},
        "The figures of this server, as JSON or for Prometheus.",
        where=Where.HERE,
        namespaces=Namespaces.ROOT_ONLY,
        form=Form.BARE,
        parameters=(Parameter("format", help='"prometheus" for the text that Prometheus reads.'),),
        unless="disallow_metrics",
        closed=(403, "metrics endpoint is disabled for this listener"),
        token_unless="unauthenticated_metrics_access",  # noqa: S106
    ),
)
