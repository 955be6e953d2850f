# SPDX-License-Identifier: Apache-2.0
"""Helpers to run promtool and to read the rules and queries in monitoring/."""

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
SNAPSHOT_JOB = re.compile(r'holdfast_snapshot_(stored_timestamp|interval)_seconds\{cluster!=""\}')
RECORDED = re.compile(r"holdfast:\w+\{job=[^}]*\}")


def promtool(*arguments: str | Path, text: str = "") -> subprocess.CompletedProcess[str]:
    """Run promtool, or skip the test if it is not installed."""
    program = shutil.which("promtool")
    if program is None:
        pytest.skip("promtool is missing; it comes with Debian's package prometheus")
    command = [program, *map(str, arguments)]
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def rules() -> list[dict[str, Any]]:
    """Return the alerting rules."""
    groups = yaml.safe_load(ALERTS.read_text())["groups"]
    return [rule for group in groups for rule in group["rules"] if "alert" in rule]


def queries(job: str = "holdfast") -> list[str]:
    """Return the dashboard's queries as Grafana would send them."""
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    found = [target["expr"] for panel in panels for target in panel["targets"]]
    return [query.replace("$job", job).replace("$__rate_interval", "1m") for query in found]


def selectors(query: str) -> list[str]:
    """Return the series selectors in a query. Each has at least the label `job`.

    Those of the snapshot job and of the recording rule are left out, because no server exports them.
    """
    return re.findall(r"\w*\{[^}]*\}", SNAPSHOT_JOB.sub("", RECORDED.sub("", query)))
