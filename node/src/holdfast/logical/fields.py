# SPDX-License-Identifier: Apache-2.0
"""Typed access to request fields, with OpenBao's lenient conversions, and Go duration strings.

The manual has the details (reference/api.md: HTTP contract).
"""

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
MAX_LIST_ITEMS = 10_000  # Maximum items in a list. max_request_json_strings limits a JSON list to far fewer.


def parse_duration(value: Any) -> float:
    """Parse a duration in any supported form (durations.py), and return seconds.

    Raises ValueError with Go's error message.
    """
    return durations.parse(float(value) if isinstance(value, Number) else value)


def format_duration(seconds: float) -> str:
    """Format seconds as a Go duration string, such as "24h0m0s", "1.5s", "250ms" or "0s"."""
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
    """Format a Unix time as an RFC 3339 string in UTC."""
    return datetime.fromtimestamp(seconds, UTC).isoformat().replace("+00:00", "Z")


def brief_duration(seconds: float) -> str:
    """Format a duration without trailing zero units, as OpenBao does in warnings: "24h" or "1h30m"."""
    text = format_duration(seconds)
    if text.endswith("m0s"):
        text = text[:-2]
    return text.replace("h0m", "h", 1)


def _decimal(value: int, size: int) -> str:
    whole, fraction = divmod(value, size)
    digits = str(fraction).zfill(len(str(size)) - 1).rstrip("0")
    return f"{whole}.{digits}" if digits else str(whole)


def invalid(name: str, reason: str) -> ApiError:
    """Return the 400 error for a field whose value has the wrong type."""
    return ApiError(400, f'Field validation failed: error converting input for field "{name}": {reason}')


def string(data: Mapping[str, Any], name: str, default: str = "") -> str:
    """Return a field as a string.

    Numbers and booleans are converted, and null becomes "". Raises ApiError 400 for other types.
    """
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
    """Return a field as a boolean. 0, 1 and strings such as "true" are accepted too.

    Raises ApiError 400 for other values.
    """
    value = data.get(name)
    if value is None:
        return default and name not in data  # Null means false, as in OpenBao.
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
    """Return a field as a 64-bit integer. Strings of digits are accepted too. Raises ApiError 400 for other values."""
    value = data.get(name, "")
    if value is None:
        return 0  # Null means 0, as in OpenBao.
    if value == "":
        return default
    number = None
    if isinstance(value, int) or (isinstance(value, float | Number) and float(value).is_integer()):
        number = int(value if isinstance(value, int) else float(value))
    elif isinstance(value, str) and re.fullmatch(r"[+-]?\d{1,19}", value.strip(), re.ASCII):
        number = int(value.strip())
    if number is None or not -(2**63) <= number < 2**63:
        raise invalid(name, f"'{name}' cannot be read as a whole number")
    return number


def natural(data: Mapping[str, Any], name: str, default: int = 0) -> int:
    """Return a field as a non-negative integer.

    Raises ApiError 400 for a negative value, which OpenBao would store unchecked.
    """
    value = integer(data, name, default)
    if value < 0:
        raise ApiError(400, f"{name} must not be negative; received: {value}")
    return value


def duration(data: Mapping[str, Any], name: str, default: float = 0.0, *, signed: bool = False) -> float:
    """Return a duration field in seconds. Raises ApiError 400 if it is invalid, or negative without `signed`."""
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
    """Return the version in a check-and-set field, or None if the field is absent.

    Null means 0, as in OpenBao. Raises ApiError 400 if the value is not an integer.
    """
    return integer(data, name) if name in data else None


def plain_duration(data: Mapping[str, Any], name: str) -> float:
    """Return a duration field in seconds, for fields that OpenBao declares as strings.

    Unlike `duration`, this allows negative values, and its ApiError 400 has only Go's message, without the field's
    name.
    """
    try:
        return parse_duration(data.get(name))
    except (ValueError, TypeError) as error:
        raise ApiError(400, str(error)) from None


def check_length(parts: Sequence[Any], name: str) -> None:
    """Raise ApiError 400 if a list has more than `MAX_LIST_ITEMS` items.

    Processing it would block the event loop.
    """
    if len(parts) > MAX_LIST_ITEMS:
        raise invalid(name, f"'{name}' has more than {MAX_LIST_ITEMS} list items")


def parts(text: str, name: str) -> list[str]:
    """Split a comma-separated string into its non-empty, stripped items. Raises ApiError 400 if there are too many."""
    found = text.split(",", MAX_LIST_ITEMS)
    check_length(found, name)
    return [part.strip() for part in found if part.strip()]


def strings(data: Mapping[str, Any], name: str) -> list[str] | None:
    """Return a list or comma-separated field as a list of strings, or None if it is absent.

    Null is the empty list, as in OpenBao. Raises ApiError 400 for other types.
    """
    value = data.get(name)
    if value is None:
        return [] if name in data else None
    if isinstance(value, str):
        return parts(value, name)
    if isinstance(value, list):
        check_length(value, name)
        if all(isinstance(part, str | int | float | Number) for part in value):
            return [str(part) for part in value]
    raise invalid(name, f"'{name}' expected a list of strings")


def mapping(data: Mapping[str, Any], name: str) -> dict[str, Any] | None:
    """Return a field that is a JSON object, or None if it is absent. Raises ApiError 400 for other types."""
    value = data.get(name)
    if value is None:
        return None
    if isinstance(value, dict):
        return value
    raise invalid(name, f"'{name}' expected a map")


def string_mapping(data: Mapping[str, Any], name: str) -> dict[str, str] | None:
    """Return a field that is a JSON object of strings, or None if it is absent. Raises ApiError 400 for other types."""
    value = mapping(data, name)
    if value is None:
        return None
    if any(not isinstance(item, str | int | float | Number) for item in value.values()):
        raise invalid(name, f"'{name}' expected a map of strings")
    return {key: string(value, key) for key in value}


def pairs(data: Mapping[str, Any], name: str) -> dict[str, str] | None:
    """Return a field as a dictionary of strings, or None if it is absent. Raises ApiError 400 if it is invalid.

    Besides a JSON object, this accepts "key=value" or a list of such strings, which `bao write` sends.
    """
    value = data.get(name)
    if isinstance(value, dict):
        return string_mapping({name: {key: "" if item is None else item for key, item in value.items()}}, name)
    if value is None or value == "":
        return None
    found = {}
    for part in value if isinstance(value, list) else [value]:
        key, equals, text = part.partition("=") if isinstance(part, str) else ("", "", "")
        if not equals:
            raise invalid(name, f"'{name}' expected a map, or strings such as key=value")
        found[key] = text
    return found
