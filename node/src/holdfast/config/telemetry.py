# SPDX-License-Identifier: Apache-2.0
"""Parsing of the `telemetry` blocks at the top level and in listeners."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from holdfast.config import unsupported
from holdfast.config.unsupported import UnsupportedSetting
from holdfast.hcl import values as v
from holdfast.hcl.block import Block, as_blocks
from holdfast.hcl.read import Reader, scalars
from holdfast.telemetry.metrics import Telemetry


def _prefix(value: Any) -> str:
    if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_.-]{0,99}", text := v.string(value)):
        raise ValueError("a name of letters, digits and _ is expected")
    return text


def _period(value: Any) -> float:
    return 0.0 if value == "none" else v.duration(value)


KEYS: dict[str, Reader] = {
    "metrics_prefix": _prefix,
    "enable_hostname_label": v.boolean,
    "prometheus_retention_time": v.duration,
    "usage_gauge_period": _period,
}
LISTENER_KEYS: dict[str, Reader] = {"unauthenticated_metrics_access": v.boolean, "disallow_metrics": v.boolean}
_ALIASES = {"UnauthenticatedMetricsAccess": "unauthenticated_metrics_access", "DisallowMetrics": "disallow_metrics"}

_SINKS = (
    "statsite_address statsd_address dogstatsd_addr dogstatsd_tags stackdriver_project_id stackdriver_location "
    "stackdriver_namespace stackdriver_debug_logs circonus_api_token circonus_api_app circonus_api_url "
    "circonus_submission_interval circonus_submission_url circonus_check_id circonus_check_force_metric_activation "
    "circonus_check_instance_id circonus_check_search_tag circonus_check_tags circonus_check_display_name "
    "circonus_broker_id circonus_broker_select_tag"
)
_YES = (None, "", True, "true", "1")
_UNFILTERED = "all metrics are served; filter them in the scraper"
_UNSUPPORTED: Mapping[str, UnsupportedSetting] = {
    **dict.fromkeys(_SINKS.split(), UnsupportedSetting(False, "metrics are sent nowhere; scrape sys/metrics")),
    "disable_hostname": UnsupportedSetting(False, "the name of the host is never part of a metric's name", _YES),
    "filter_default": UnsupportedSetting(False, _UNFILTERED, _YES),
    "prefix_filter": UnsupportedSetting(False, _UNFILTERED),
    "maximum_gauge_cardinality": UnsupportedSetting(False),
    "lease_metrics_epsilon": UnsupportedSetting(False),
    "num_lease_metrics_buckets": UnsupportedSetting(False),
    "add_lease_metrics_namespace_labels": UnsupportedSetting(False),
}


def parse(top: Block, warnings: list[str]) -> Telemetry:
    """Parse the top-level telemetry blocks. If a key is repeated, the last value counts."""
    return Telemetry(**_read(as_blocks(top, "telemetry"), KEYS, _UNSUPPORTED, warnings))


def listener_settings(listener: Block, warnings: list[str]) -> dict[str, Any]:
    """Return the metrics settings from a listener's `telemetry` blocks, as fields for `Listener`.

    Raise ConfigError for an invalid value or an unsupported security setting.
    """
    blocks = as_blocks(listener, "telemetry")
    for block in blocks:
        for alias in _ALIASES.keys() & block.keys():
            block.setdefault(_ALIASES[alias], block.pop(alias))
    return _read(blocks, LISTENER_KEYS, unsupported.LISTENER_TELEMETRY, warnings)


def _read(
    blocks: list[Block], readers: Mapping[str, Reader], others: Mapping[str, UnsupportedSetting], warnings: list[str]
) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for block in blocks:
        block.fold(readers)
        unsupported.check(block, readers, others, "telemetry", warnings)
        found |= scalars(block, readers)
    return found
