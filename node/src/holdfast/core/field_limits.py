# SPDX-License-Identifier: Apache-2.0
"""Length limits for the fields of a request.

They are checked before any other code reads the fields. Processing a string of several megabytes would block the event
loop, which stalls all clients and can trigger a leader election.
"""

from __future__ import annotations

from typing import Any

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical.numbers import Number
from holdfast.logical.path_spec import MAX_COLLECTION_CHARS, MAX_STRING_CHARS, STORAGE_LIMIT, Parameter, PathSpec
from holdfast.logical.response import ApiError
from holdfast.storage.types import EntryTooLarge

# Maximum bytes in a policy if the storage has no limit. This is the default of max_entry_size.
_DEFAULT_VALUE_LIMIT = 1_048_576
_VALUES_PER_STEP = 10_000  # Number of values examined between two chances to yield to the event loop.
_VARIABLE_LENGTH_TYPES = frozenset({str, Number, dict, list})  # Types whose values can be longer than a few characters.


async def check(route: PathSpec[Any], data: dict[str, Any], value_limit: int) -> None:
    """Check that no field of a request (`data`) is longer than its `route` allows.

    Bodies of at most MAX_STRING_CHARS bytes need no check.

    `value_limit` is the storage's maximum value size. Raises ApiError 400 with the field's name, or EntryTooLarge if a
    secrets engine could not store the data.
    """
    if any(len(name) > MAX_STRING_CHARS for name in data):
        raise ApiError(
            400,
            f"the name of a field is too long: a request's field names may have at most {MAX_STRING_CHARS} characters",
        )
    if route.stores:
        # The encoded value is at least this long. Allow some extra for the options that are sent with it.
        if value_limit and await exceeds(data, value_limit + MAX_STRING_CHARS):
            raise EntryTooLarge(f"put failed due to value being too large; max: {value_limit} bytes")
        return
    others = dict(data)
    for item in route.parameters:
        if item.name in others:
            longest = _max_chars(item, value_limit)
            if await exceeds(others.pop(item.name), longest):
                advice = "; send fewer entries at a time" if item.kind == "[]map" else ""
                raise ApiError(400, f"{item.name} is too long: it may have {longest} characters{advice}")
    if others and await exceeds(others, MAX_COLLECTION_CHARS):
        raise ApiError(
            400,
            f"the unrecognised fields are too long: a request may have at most {MAX_COLLECTION_CHARS} characters in "
            "them",
        )


def _max_chars(item: Parameter, value_limit: int) -> int:
    if item.longest == STORAGE_LIMIT:
        return 2 * (value_limit or _DEFAULT_VALUE_LIMIT)  # Base64 with line breaks makes a value up to 50% longer.
    return item.longest or (
        MAX_COLLECTION_CHARS if item.kind == "map" or item.kind.startswith("[]") else MAX_STRING_CHARS
    )


async def exceeds(value: Any, most: int) -> bool:
    """Return whether the strings, numbers and separators in `value` add up to more than `most` characters.

    The count is a lower bound on the length of its JSON. The running time is bounded by `most`, not by the size of
    `value`.
    """
    waiting: list[Any] = [[value]]
    most += 1  # Allow for the list that wraps `value`.
    with TimeSlicer() as rest:
        while waiting:
            inside = waiting.pop()
            most -= len(inside)
            if most < 0:
                return True
            if type(inside) is dict:
                inside = [*inside, *inside.values()]
            for start in range(0, len(inside), _VALUES_PER_STEP):
                for item in [
                    item for item in inside[start : start + _VALUES_PER_STEP] if type(item) in _VARIABLE_LENGTH_TYPES
                ]:
                    if type(item) is str:
                        most -= len(item)
                    elif type(item) is Number:
                        most -= len(item.text)
                    elif item:
                        waiting.append(item)
                if most < 0:
                    return True
                await rest()
    return False
