# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The one reader of the times that users give: ISO 8601, Unix times, and what `date`, systemd and Go print. No I/O.

A time needs UTC or an offset. Other names of zones are ambiguous: IST is in India, Ireland and Israel.
"""

from __future__ import annotations

import contextlib
import datetime
import re

from .errors import Refused

MONTHS = ("JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC")
UNIX_TIME = re.compile(r"(@\d{1,10}|\d{10})(\.\d+)?")
BEGINS_LIKE_A_TIME = re.compile(r"(\d{4}-\d\d?-\d\d?|\d{8}T)[\dTZUCGM.,+ -]*", re.IGNORECASE)
WITH_MONTH_NAME = re.compile(rf"(\d\d?) ({'|'.join(MONTHS)}) (\d{{4}}) (.*)")
ISO_TIME = re.compile(
    r"""
    (?P<year>\d{4}) -? (?P<month>\d\d) -? (?P<day>\d\d) [T\ ]
    (?P<hour>\d\d) (?: [:.]? (?P<minute>\d\d) (?: :? (?P<second>\d\d) (?:[.,]\d+)? )? )?
    (?: \ (?P<half>[AP]M) )?
    \ ? (?: Z | UTC | GMT | (?P<sign>[+-]) (?P<zone_hours>\d\d) (?: :? (?P<zone_minutes>[0-5]\d) )? )
    """,
    re.VERBOSE,
)


def is_meant(text: str) -> bool:
    """Return whether a text is meant as a time, even if it is incomplete, and so is no name or ID."""
    text = text.strip()
    return bool(re.search(r"\d:\d\d", text) or UNIX_TIME.fullmatch(text) or BEGINS_LIKE_A_TIME.fullmatch(text))


def parse(text: str) -> int:
    """Return the Unix time of a text. Raise Refused unless that has a date, an hour and a clear zone."""
    words = " ".join(text.upper().split())
    if unix_time := UNIX_TIME.fullmatch(words):
        return int(unix_time[1].lstrip("@"))
    if match := ISO_TIME.fullmatch(_in_iso_order(words)):
        with contextlib.suppress(ValueError):
            return int(_moment(match).timestamp())
    raise Refused(
        f"{text} is no complete time. Give its date, its hour, and UTC or an offset, such as 2026-03-01T02:40Z or "
        "2026-03-01T03:40+01:00"
    )


def _in_iso_order(text: str) -> str:
    """Return a time with a numeric date first, and without the words that only repeat something."""
    text = re.sub(r"^(MON|TUE|WED|THU|FRI|SAT|SUN),? ", "", text)
    text = re.sub(r"(?<= [+-]\d{4}) ([A-Z]+|[+-]\d+)( M=\S+)?$", "", text)  # Go's zone name and monotonic clock
    text = re.sub(r"^([A-Z]{3}) (\d\d?) ", r"\2 \1 ", text)
    text = re.sub(r"^(\d\d? [A-Z]{3}) (\d\d:.*) (\d{4})$", r"\1 \3 \2", text)
    if match := WITH_MONTH_NAME.fullmatch(text):
        day, month, year, rest = match.groups()
        return f"{year}-{MONTHS.index(month) + 1:02}-{int(day):02} {rest}"
    return text


def _moment(match: re.Match[str]) -> datetime.datetime:
    """Return the time that a match of ISO_TIME stands for. Raise ValueError if it has none."""
    if match["sign"] and not match["minute"]:
        raise ValueError("the offset may be meant as the minutes, as in 02-10")
    hour = int(match["hour"])
    if match["half"]:
        if not 1 <= hour <= 12:
            raise ValueError("no hour of a 12-hour clock")
        hour = hour % 12 + (12 if match["half"] == "PM" else 0)
    offset = datetime.timedelta(hours=int(match["zone_hours"] or 0), minutes=int(match["zone_minutes"] or 0))
    zone = datetime.timezone(-offset if match["sign"] == "-" else offset)
    year, month, day, minute, second = (int(match[name] or 0) for name in ("year", "month", "day", "minute", "second"))
    return datetime.datetime(year, month, day, hour, minute, second, tzinfo=zone)
