# SPDX-License-Identifier: Apache-2.0
"""Tests of `telemetry` blocks."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.hcl.errors import ConfigError
from holdfast.telemetry.metrics import Telemetry

from .test_protections import load


def test_supported_settings_are_honoured(tmp_path: Path) -> None:
    config = load(
        tmp_path,
        'telemetry {\n UnauthenticatedMetricsAccess = "true"\n Disallow_Metrics = 1\n }',
        'telemetry {\n metrics_prefix = "bao"\n enable_hostname_label = true\n disable_hostname = true\n }\n'
        'Telemetry {\n prometheus_retention_time = 0\n usage_gauge_period = "none"\n }',
    )
    assert config.telemetry == Telemetry("bao", True, 0, 0)
    assert {"unauthenticated_metrics_access", "disallow_metrics"} <= config.listeners[0].without
    assert config.warnings == ()
    assert not any("metrics" in name for name in load(tmp_path).listeners[0].without)


@pytest.mark.parametrize(
    ("top", "warning"),
    [
        ('telemetry {\n circonus_api_token = "hunter2"\n }', "circonus_api_token has no effect in holdfast: metrics"),
        ("telemetry {\n disable_hostname = false\n }", "disable_hostname has no effect"),
        ('telemetry {\n prefix_filter = ["-vault.route"]\n }', "prefix_filter has no effect"),
        ("telemetry {\n other {}\n }", "unknown or unsupported key other in telemetry"),
    ],
)
def test_unsupported_settings_cause_a_warning(tmp_path: Path, top: str, warning: str) -> None:
    config = load(tmp_path, top=top)
    (said,) = config.warnings
    assert warning in said
    assert "hunter2" not in said
    assert config.telemetry == Telemetry()


@pytest.mark.parametrize(
    ("listener", "top", "error"),
    [
        ("", 'telemetry {\n metrics_prefix = "1 a"\n }', "metrics_prefix: a name of letters"),
        ("", "telemetry {\n metrics_prefix {}\n }", "metrics_prefix: a string is expected"),
        ("", "telemetry {\n usage_gauge_period = [1]\n }", "usage_gauge_period: a duration"),
        ("", 'telemetry {\n prometheus_retention_time = "soon"\n }', "prometheus_retention_time: a duration"),
        ("", "telemetry = true", "telemetry must be a block"),
        ('telemetry {\n unauthenticated_metrics_access = "on"\n }', "", "unauthenticated_metrics_access: true or"),
        ('telemetry {\n disallow_metrics = "on"\n }', "", "disallow_metrics: true or false"),
    ],
)
def test_an_invalid_value_is_refused(tmp_path: Path, listener: str, top: str, error: str) -> None:
    with pytest.raises(ConfigError, match=error):
        load(tmp_path, listener, top)
