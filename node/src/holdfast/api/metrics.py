# SPDX-License-Identifier: Apache-2.0
"""The handler for `sys/metrics`, which returns the metrics of the server that receives the request.

See docs/operate/monitoring.md.
"""

from __future__ import annotations

import json

from holdfast.core.core import HoldfastCore
from holdfast.core.errors import sealed
from holdfast.core.request import AuthRequirement, BodyFormat, Namespaces, Request, ServedBy
from holdfast.core.router import Route
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import Operation, Response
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


def _refused(text: str) -> Response:
    return Response(status=400, raw=(b"text/plain", text.encode()))


async def _metrics(core: HoldfastCore, request: Request) -> Response:
    # A sealed server cannot check tokens, so the request got here unauthenticated. The server may have been unsealed
    # since.
    if request.auth_requirement is not AuthRequirement.NONE and request.client is None:
        raise sealed()
    wanted, metrics = _wanted(request), core.metrics
    if wanted not in _FORMS:
        return _refused(f"metric response format {json.dumps(wanted[:100])} unknown")
    if wanted == _PROMETHEUS and not metrics.settings.prometheus_retention_time:
        return _refused("prometheus is not enabled")
    content_type, write = _FORMS[wanted]
    async with metrics.one_at_a_time:
        scrape = await metrics.scrape()
        with TimeSlicer() as rest:
            return Response(raw=(content_type, await write(scrape, rest)))


ROUTES = (
    Route(
        "sys/metrics",
        {Operation.READ: _metrics},
        "Read this server's metrics, as JSON or in Prometheus format.",
        served_by=ServedBy.HERE,
        namespaces=Namespaces.ROOT_ONLY,
        form=BodyFormat.BARE,
        parameters=(Parameter("format", help='"prometheus" for the Prometheus text format.'),),
        disabled_by="disallow_metrics",
        closed=(403, "metrics endpoint is disabled for this listener"),
        unauthenticated_by="unauthenticated_metrics_access",
    ),
)
