# SPDX-License-Identifier: Apache-2.0
"""How long the fields of a request may be. It is judged before anything else looks at them, so that nothing behind has to fear a
text of megabytes: on one step of the event loop all clients wait, and servers elect another leader."""

from __future__ import annotations

from typing import Any

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical.numbers import Number
from holdfast.logical.path_spec import MAX_COLLECTION_CHARS, MAX_STRING_CHARS, STORAGE_LIMIT, Parameter, PathSpec
from holdfast.logical.response import ApiError
from holdfast.storage.types import EntryTooLarge

_VALUE = 1_048_576  # bytes that a policy may have where the storage has no limit: the default of max_entry_size
_LOOKS = 10_000  # values between two rests
_LONG = frozenset({str, Number, dict, list})  # what may be longer than a few characters


async def check(route: PathSpec[Any], data: dict[str, Any], value_limit: int) -> None:
    """`data` of a request for `route`; there is no need to ask where its body has no more than TEXT bytes.

    `value_limit`: of the storage. Raises ApiError 400 that names the field, and EntryTooLarge for what an engine cannot store.
    """
    if any(len(name) > MAX_STRING_CHARS for name in data):
        raise ApiError(400, f"the name of a field is too long: it may have {MAX_STRING_CHARS} characters")
    if route.stores:
        # Encoded it is as long at least, and beside the value there are a few options.
        if value_limit and await exceeds(data, value_limit + MAX_STRING_CHARS):
            raise EntryTooLarge(f"put failed due to value being too large; max: {value_limit} bytes")
        return
    others = dict(data)
    for item in route.parameters:
        if item.name in others:
            longest = _longest(item, value_limit)
            if await exceeds(others.pop(item.name), longest):
                raise ApiError(400, f"{item.name} is too long: it may have {longest} characters")
    if others and await exceeds(others, MAX_COLLECTION_CHARS):
        raise ApiError(
            400,
            f"the fields that this endpoint does not know are too long: they may have {MAX_COLLECTION_CHARS} characters together",
        )


def _longest(item: Parameter, value_limit: int) -> int:
    if item.longest == STORAGE_LIMIT:
        return 2 * (value_limit or _VALUE)  # in base64 with line breaks it has up to half as much again
    return item.longest or (
        MAX_COLLECTION_CHARS if item.kind == "map" or item.kind.startswith("[]") else MAX_STRING_CHARS
    )


async def exceeds(value: Any, most: int) -> bool:
    """Whether `value` has more than `most` characters in all its texts, numbers and separators: its JSON has no fewer.

    The time that it takes is bounded by `most`, not by the length of the value.
    """
    waiting: list[Any] = [[value]]
    most += 1  # for the list around it
    with TimeSlicer() as rest:
        while waiting:
            inside = waiting.pop()
            most -= len(inside)
            if most < 0:
                return True
            if type(inside) is dict:
                inside = [*inside, *inside.values()]
            for start in range(0, len(inside), _LOOKS):
                for item in [item for item in inside[start : start + _LOOKS] if type(item) in _LONG]:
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
