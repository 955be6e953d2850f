# SPDX-License-Identifier: Apache-2.0
"""Prometheus's own judge of rules and of scraped text, and what the files in monitoring/ ask for."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

MONITORING = Path(__file__).parents[2] / "monitoring"
ALERTS = MONITORING / "alerts.yml"


def promtool(*arguments: str | Path, text: str = "") -> subprocess.CompletedProcess[str]:
    """Run it; the test is skipped where it is missing."""
    program = shutil.which("promtool")
    if program is None:
        pytest.skip("promtool is missing; it comes with Debian's package prometheus")
    command = [program, *map(str, arguments)]
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def rules() -> list[dict[str, Any]]:
    """The alerts."""
    return [rule for group in yaml.safe_load(ALERTS.read_text())["groups"] for rule in group["rules"]]


def queries(job: str = "holdfast") -> list[str]:
    """Those of the dashboard, as Grafana sends them."""
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    found = [target["expr"] for panel in panels for target in panel["targets"]]
    return [query.replace("$job", job).replace("$__rate_interval", "1m") for query in found]


def selectors(query: str) -> list[str]:
    """The series that a query names; each has at least the label job."""
    return re.findall(r"\w*\{[^}]*\}", query)
