# SPDX-License-Identifier: Apache-2.0
"""Helpers for the records that auth methods and secrets engines store, which are JSON objects in OpenBao's format.

Records remain plain dictionaries, so that fields written by other versions are preserved.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from holdfast.framework.view import View
from holdfast.logical import fields, numbers
from holdfast.storage.types import ABSENT, Version

Record = dict[str, Any]
SECOND = 10**9  # Durations are stored in nanoseconds.

encode = numbers.encode_line


async def load(view: View, key: str) -> tuple[Record | None, Version]:
    """Return the record at `key` and its version, or (None, ABSENT)."""
    item = await view.get(key)
    return (None, ABSENT) if item is None else (numbers.decode_stored(item.value), item.version)


def given(data: Mapping[str, Any], name: str, kind: str) -> bool:
    """Return whether a request sets the field `name`.

    As in OpenBao, a null duration counts as not set, but null in any other field counts as set and clears it.
    """
    return name in data and (kind != "duration" or data[name] is not None)


def nanoseconds(data: Mapping[str, Any], name: str) -> int:
    """Return a duration field of a request in nanoseconds, truncated to whole seconds.

    A fraction of a second is rounded up to one second, because 0 would mean no limit.
    """
    seconds = fields.duration(data, name)
    return (max(1, int(seconds)) if seconds else 0) * SECOND


def seconds(record: Record, name: str) -> int:
    """Return a duration field of a stored record in seconds."""
    return int(record.get(name) or 0) // SECOND


def texts(data: Mapping[str, Any], name: str) -> list[str]:
    """Return a list field of a request, with white space stripped from each item."""
    return [part.strip() for part in fields.strings(data, name) or ()]
