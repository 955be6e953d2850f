# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parsing of the durations in options, environment variables and API responses."""

from __future__ import annotations

import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

UNITS = {"": 1.0, "ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0, "us": 1e-6, "µs": 1e-6, "ns": 1e-9}


def seconds(value: t.Any) -> float:
    """Convert a number of seconds or a duration (`1h2m3.5s`, `500ms`, `7d`) to seconds. Raises RaftError for anything else."""
    text = str(value).strip()
    parts = re.findall(r"([0-9.]+)(ms|us|µs|ns|d|h|m|s|)", text)
    if not parts or "".join(number + unit for number, unit in parts) != text.lstrip("+-"):
        raise RaftError(f"{text!r} is not a duration; examples are 30, 10s, 1h30m")
    try:
        return sum(float(number) * UNITS[unit] for number, unit in parts) * (-1 if text.startswith("-") else 1)
    except ValueError:
        raise RaftError(f"{text!r} is not a duration; examples are 30, 10s, 1h30m") from None
