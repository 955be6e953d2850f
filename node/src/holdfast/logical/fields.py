# SPDX-License-Identifier: Apache-2.0
"""Typed access to request fields, as lenient as OpenBao's schema decoder, and Go durations (reference/api.md: HTTP contract)."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from holdfast import durations
from holdfast.logical.numbers import Number
from holdfast.logical.response import ApiError

_TRUE = {"1", "t", "true"}
_FALSE = {"0", "f", "false", ""}
MOST_PARTS = 10_000  # of a list, which has far fewer when it is JSON (max_request_json_strings)


def parse_duration(value: Any) -> float:
    """Seconds of any form of a duration (durations.py). Raises ValueError with Go's text."""
    return durations.parse(float(value) if isinstance(value, Number) else value)


def format_duration(seconds: float) -> str:
    """Go's text of a duration: "24h0m0s", "1.5s", "250ms", "0s"."""
    nanoseconds = round(seconds * 10**9)
    if not nanoseconds:
        return "0s"
    sign, rest = ("-", -nanoseconds) if nanoseconds < 0 else ("", nanoseconds)
    if rest < 1_000:
        return f"{sign}{rest}ns"
    for unit, size in (("µs", 1_000), ("ms", 1_000_000)):
        if rest < size * 1000:
            return f"{sign}{_decimal(rest, size)}{unit}"
    minutes, rest = divmod(rest, 60 * 10**9)
    hours, minutes = divmod(minutes, 60)
    text = f"{_decimal(rest, 10**9)}s"
    if hours:
        text = f"{hours}h{minutes}m{text}"
    elif minutes:
        text = f"{minutes}m{text}"
    return sign + text


def format_time(seconds: float) -> str:
    """Unix seconds in RFC 3339."""
    return datetime.fromtimestamp(seconds, UTC).isoformat().replace("+00:00", "Z")


def brief_duration(seconds: float) -> str:
    """As `format_duration`, without the zeros that OpenBao leaves out of its warnings: "24h", "1h30m"."""
    text = format_duration(seconds)
    if text.endswith("m0s"):
        text = text[:-2]
    return text.replace("h0m", "h", 1)


def _decimal(value: int, size: int) -> str:
    whole, fraction = divmod(value, size)
    digits = str(fraction).zfill(len(str(size)) - 1).rstrip("0")
    return f"{whole}.{digits}" if digits else str(whole)


def invalid(name: str, reason: str) -> ApiError:
    """The 400 for a field of the wrong type."""
    return ApiError(400, f'Field validation failed: error converting input for field "{name}": {reason}')


def string(data: Mapping[str, Any], name: str, default: str = "") -> str:
    """A text field; numbers and booleans become text, and null "". Raises ApiError 400."""
    value = data.get(name, default)
    if value is None:
        return ""
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return "1" if value else "0"
    if isinstance(value, int | float | Number):
        return str(value)
    raise invalid(name, f"'{name}' expected type 'string', got another type")


def boolean(data: Mapping[str, Any], name: str, default: bool = False) -> bool:
    """A boolean field; 0, 1 and their texts are taken too. Raises ApiError 400."""
    value = data.get(name)
    if value is None:
        return default and name not in data  # null is false, as in OpenBao
    if isinstance(value, bool):
        return value
    if isinstance(value, int | str):
        text = str(value).strip().lower()
        if text in _TRUE:
            return True
        if text in _FALSE:
            return False
    raise invalid(name, f"'{name}' cannot be read as a boolean")


def integer(data: Mapping[str, Any], name: str, default: int = 0) -> int:
    """A whole number of 64 bits; digit strings are taken too. Raises ApiError 400."""
    value = data.get(name, "")
    if value is None:
        return 0  # as in OpenBao
    if value == "":
        return default
    number = None
    if isinstance(value, int) or (isinstance(value, float | Number) and float(value).is_integer()):
        number = int(value if isinstance(value, int) else float(value))
    elif isinstance(value, str) and re.fullmatch(r"[+-]?\d{1,19}", value.strip(), re.ASCII):
        number = int(value)
    if number is None or not -(2**63) <= number < 2**63:
        raise invalid(name, f"'{name}' cannot be read as a whole number")
    return number


def natural(data: Mapping[str, Any], name: str, default: int = 0) -> int:
    """A whole number of at least 0. Raises ApiError 400 naming the field (OpenBao would store nonsense)."""
    value = integer(data, name, default)
    if value < 0:
        raise ApiError(400, f"{name} must not be negative; received: {value}")
    return value


def duration(data: Mapping[str, Any], name: str, default: float = 0.0, *, signed: bool = False) -> float:
    """Seconds of a duration field, which may be negative when it is `signed`. Raises ApiError 400."""
    if data.get(name) is None:
        return default
    try:
        seconds = parse_duration(data[name])
    except (ValueError, TypeError) as error:
        raise invalid(name, str(error)) from None
    if seconds < 0 and not signed:
        raise invalid(name, f"cannot provide negative value '{seconds:g}'")
    return seconds


def check_and_set(data: Mapping[str, Any], name: str) -> int | None:
    """The version that is expected, None when none is; null asks for 0, as in OpenBao. Raises ApiError 400."""
    return integer(data, name) if name in data else None


def plain_duration(data: Mapping[str, Any], name: str) -> float:
    """As `duration`, for a field that OpenBao takes as a text: its refusal is Go's alone."""
    try:
        return parse_duration(data.get(name))
    except (ValueError, TypeError) as error:
        raise ApiError(400, str(error)) from None


def check_length(parts: Sequence[Any], name: str) -> None:
    """Raises ApiError 400 for a list of more than `MOST_PARTS`: each part costs time on the event loop."""
    if len(parts) > MOST_PARTS:
        raise invalid(name, f"'{name}' has more than {MOST_PARTS} parts")


def parts(text: str, name: str) -> list[str]:
    """The parts of a comma-separated text that are not empty. Raises ApiError 400 for too many."""
    found = text.split(",", MOST_PARTS)
    check_length(found, name)
    return [part.strip() for part in found if part.strip()]


def strings(data: Mapping[str, Any], name: str) -> list[str] | None:
    """A list of texts, or a comma-separated text; None when the field is absent. Raises ApiError 400."""
    value = data.get(name)
    if value is None:
        return None
    if isinstance(value, str):
        return parts(value, name)
    if isinstance(value, list):
        check_length(value, name)
        if all(isinstance(part, str | int | float | Number) for part in value):
            return [str(part) for part in value]
    raise invalid(name, f"'{name}' expected a list of strings")


def mapping(data: Mapping[str, Any], name: str) -> dict[str, Any] | None:
    """An object field; None when absent. Raises ApiError 400."""
    value = data.get(name)
    if value is None:
        return None
    if isinstance(value, dict):
        return value
    raise invalid(name, f"'{name}' expected a map")


def string_mapping(data: Mapping[str, Any], name: str) -> dict[str, str] | None:
    """An object of texts; None when absent. Raises ApiError 400."""
    value = mapping(data, name)
    if value is None:
        return None
    if any(not isinstance(item, str | int | float | Number) for item in value.values()):
        raise invalid(name, f"'{name}' expected a map of strings")
    return {key: string(value, key) for key in value}


def pairs(data: Mapping[str, Any], name: str) -> dict[str, str] | None:
    """What `bao write` sends as well as an object: "key=value", or a list of them. None when absent. Raises ApiError 400."""
    value = data.get(name)
    if isinstance(value, dict):
        return string_mapping({name: {key: "" if item is None else item for key, item in value.items()}}, name)
    if value is None or value == "":
        return None
    found = {}
    for part in value if isinstance(value, list) else [value]:
        key, equals, text = part.partition("=") if isinstance(part, str) else ("", "", "")
        if not equals:
            raise invalid(name, f"'{name}' expected a map, or texts such as key=value")
        found[key] = text
    return found
