# SPDX-License-Identifier: Apache-2.0
"""The objects that all requests of an HTTP listener share: the request pipeline, the cluster and the settings."""

from __future__ import annotations

import logging
from dataclasses import dataclass, field

from holdfast.core.pipeline.pipeline import Pipeline
from holdfast.eventloop.fair_share import FairScheduler
from holdfast.http.budget import ANONYMOUS_TOTAL_LIMIT, Budget
from holdfast.http.complexity import JsonLimits
from holdfast.http.downloads import Downloads
from holdfast.http.message import Headers
from holdfast.http.proxies import Proxies
from holdfast.http.ui import WebUi
from holdfast.storage.types import HighAvailability


@dataclass(slots=True)
class Context:
    """The state that all requests of a listener share. Sizes are in bytes, and times in seconds (0: no limit)."""

    pipeline: Pipeline
    cluster: HighAvailability | None = None
    max_request_size: int = 33_554_432
    bodies: Budget = field(default_factory=Budget)
    # for unauthenticated requests, within `bodies`
    anonymous_bodies: Budget = field(default_factory=lambda: Budget(ANONYMOUS_TOTAL_LIMIT))
    downloads: Downloads = field(default_factory=Downloads)
    rounds: FairScheduler = field(default_factory=FairScheduler)
    json_limits: JsonLimits = field(default_factory=JsonLimits)
    max_request_duration: float = 90.0
    read_timeout: float = 30.0
    election_wait: float = 1.0  # how long a request waits for a leader before it fails
    without: frozenset[str] = frozenset()  # Settings that disable a path, or its token check, on this listener.
    extra_headers: Headers = ()
    proxies: Proxies | None = None  # proxies that may send X-Forwarded-For
    ui: WebUi | None = None
    logger: logging.Logger = field(default_factory=lambda: logging.getLogger("holdfast.http"))
