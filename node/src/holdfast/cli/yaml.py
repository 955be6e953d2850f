# SPDX-License-Identifier: Apache-2.0
"""YAML output as bao prints it: sorted, with quotes only around strings that could be read as another type."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from holdfast.logical import numbers

_WORD = r"[A-Za-z/_][\w./+=@,-]*(?:[: ][\w./+=@,-]+)*"
_TIME, _VERSION = r"(?:\d+(?:h|m|s|ms))+", r"\d+(?:\.\d+){2,}(?::\d+)?"  # An IPv4 address looks like a version.
_UUID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_PLAIN = re.compile("|".join((_WORD, _TIME, _VERSION, _UUID)), re.ASCII)
_KEYWORD = re.compile(r"y|n|yes|no|on|off|true|false|null", re.IGNORECASE)
_HIDDEN = re.compile("[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")


def yaml_text(value: Any) -> str:
    """Return an API response as YAML, without a final newline."""
    return "\n".join(_lines(value))


def _lines(value: Any) -> Iterator[str]:
    if isinstance(value, dict) and value:
        for key in sorted(value):
            yield from _below(f"{_scalar(key)}:", value[key], "" if isinstance(value[key], list) else "  ")
    elif isinstance(value, list) and value:
        for item in value:
            first, *others = _lines(item)
            yield f"- {first}"
            yield from (f"  {line}" for line in others)
    else:
        yield _scalar(value)


def _below(key: str, value: Any, indent: str) -> Iterator[str]:
    if isinstance(value, dict | list) and value:
        yield key
        yield from (indent + line for line in _lines(value))
    else:
        yield f"{key} {_scalar(value)}"


def _scalar(value: Any) -> str:
    """Format a scalar. A JSON string is valid YAML, except for a few characters that YAML requires to be escaped."""
    if isinstance(value, str) and _PLAIN.fullmatch(value) and not _KEYWORD.fullmatch(value):
        return value
    return _HIDDEN.sub(lambda sign: f"\\u{ord(sign[0]):04x}", numbers.encode(value).decode())
