# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Parsing of the durations and times in options, environment variables and API responses."""

from __future__ import annotations

import calendar
import re
import typing as t

from .errors import RaftError

UNITS = {"": 1.0, "ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0, "us": 1e-6, "µs": 1e-6, "ns": 1e-9}
RFC_3339 = re.compile(r"(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(\.\d+)?(?:Z|([+-])(\d\d):(\d\d))")


def seconds(value: t.Any) -> float:
    """Convert a number of seconds or a duration (`1h2m3.5s`, `500ms`, `7d`) to seconds.

    Raises RaftError for anything else.
    """
    text = str(value).strip()
    parts = re.findall(r"([0-9.]+)(ms|us|µs|ns|d|h|m|s|)", text)
    if not parts or "".join(number + unit for number, unit in parts) != text.lstrip("+-"):
        raise RaftError(f"{text!r} is not a duration; examples are 30, 10s, 1h30m")
    try:
        total = sum(float(number) * UNITS[unit] for number, unit in parts)
        return -total if text.startswith("-") else total
    except ValueError:
        raise RaftError(f"{text!r} is not a duration; examples are 30, 10s, 1h30m") from None


def unix_time(value: object) -> float | None:
    """Return the Unix time of an RFC 3339 text, or None for anything else. Go's zero time is 0."""
    match = RFC_3339.fullmatch(value) if isinstance(value, str) else None
    if not match:
        return None
    year, month, day, hour, minute, second = map(int, match.groups()[:6])
    fraction, sign, offset_hours, offset_minutes = match.groups()[6:]
    if year < 1970 or not 1 <= month <= 12:
        return 0.0
    offset = 0
    if sign:
        offset = int(offset_hours) * 3600 + int(offset_minutes) * 60
    if sign == "-":
        offset = -offset
    return calendar.timegm((year, month, day, hour, minute, second)) + float(fraction or 0) - offset
