# SPDX-License-Identifier: Apache-2.0
"""Parsing of Go durations as OpenBao accepts them in requests and in its configuration."""

from __future__ import annotations

import re

_UNITS = {
    "ns": 1,
    "us": 1_000,
    "µs": 1_000,
    "μs": 1_000,
    "ms": 1_000_000,
    "s": 10**9,
    "m": 60 * 10**9,
    "h": 3600 * 10**9,
}
_PART = re.compile(r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h)")
_DAYS = re.compile(r"([0-9]+)d")
_MAX_CHARS = 100  # characters
_MAX_SECONDS = 2**63 / 10**9  # a Go duration is an int64 of nanoseconds


def parse(value: object) -> float:
    """Return a duration in seconds. Raise ValueError with Go's message if it is invalid.

    Accepted are a number of seconds (also as a string), a Go duration such as "1h30m" or "-1s", and days such as "7d".
    None and "" are 0.
    """
    if value is None or value == "":
        return 0.0
    if isinstance(value, bool):
        raise ValueError(f'time: invalid duration "{value}"')
    if isinstance(value, int | float):
        return _bounded(float(value), value)
    text = str(value).strip()
    if len(text) > _MAX_CHARS:  # Parsing many parts would block the event loop.
        raise ValueError(f'time: invalid duration "{text[:20]}…": it has more than {_MAX_CHARS} characters')
    sign = -1 if text.startswith("-") else 1
    body = text[1:] if text[:1] in ("+", "-") else text
    if body.isascii() and body.isdigit():
        return _bounded(sign * float(body), text)
    if days := _DAYS.fullmatch(body):
        return _bounded(sign * float(days[1]) * 86400, text)
    total, position = 0.0, 0
    while part := _PART.match(body, position):
        total += float(part[1]) * _UNITS[part[2]]
        position = part.end()
    if not position or position != len(body):
        raise ValueError(f'time: invalid duration "{text}"')
    return _bounded(sign * total / 10**9, text)


def _bounded(seconds: float, text: object) -> float:
    if not -_MAX_SECONDS < seconds < _MAX_SECONDS:
        raise ValueError(f'time: invalid duration "{text}"')
    return seconds
