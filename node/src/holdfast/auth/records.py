# SPDX-License-Identifier: Apache-2.0
"""What auth methods store: JSON objects in OpenBao's form. They stay dictionaries, so fields of other versions are kept."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from holdfast.framework.view import View
from holdfast.logical import fields, numbers
from holdfast.storage.types import ABSENT, Version

Record = dict[str, Any]
SECOND = 10**9  # durations are stored in nanoseconds

encode = numbers.encode_line


async def load(view: View, key: str) -> tuple[Record | None, Version]:
    """The record at `key`, and its version."""
    item = await view.get(key)
    return (None, ABSENT) if item is None else (numbers.decode_stored(item.value), item.version)


def given(data: Mapping[str, Any], name: str, kind: str) -> bool:
    """Whether a request sets the field. As in OpenBao null leaves a duration as it is, and empties anything else."""
    return name in data and (kind != "duration" or data[name] is not None)


def nanoseconds(data: Mapping[str, Any], name: str) -> int:
    """A duration of a request as it is stored, in whole seconds: less than one is one, for none would mean no limit."""
    seconds = fields.duration(data, name)
    return (max(1, int(seconds)) if seconds else 0) * SECOND


def seconds(record: Record, name: str) -> int:
    """A stored duration."""
    return int(record.get(name) or 0) // SECOND


def texts(data: Mapping[str, Any], name: str) -> list[str]:
    """A list of a request, without the space around its parts."""
    return [part.strip() for part in fields.strings(data, name) or ()]
