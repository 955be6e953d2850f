# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for JSON bodies.

The incremental and C decoders agree, as do the quick and exact checks. Values round-trip.
"""

from __future__ import annotations

import asyncio
from typing import Any

from holdfast.http.body import decode_form, decode_object
from holdfast.http.complexity import JsonLimits, TooComplex, TooDeep, check, is_clearly_within_limits
from holdfast.logical import numbers, stepwise
from holdfast.logical.response import ApiError

LIMITS = JsonLimits(memory=40_000, strings=50)
REFUSED = object()
_loop = asyncio.new_event_loop()


def _whole(data: bytes) -> Any:
    try:
        return numbers.decode(data)
    except (ValueError, RecursionError):
        return REFUSED


def _in_steps(data: bytes) -> Any:
    work = stepwise.decode(data)
    try:
        while True:
            next(work)
    except StopIteration as end:
        return end.value
    except ValueError:
        return REFUSED


def one(data: bytes) -> None:
    for decode in (decode_form, lambda data: _loop.run_until_complete(decode_object(data, LIMITS))):
        try:
            assert isinstance(decode(data), dict)
        except ApiError as error:
            if error.status != 400:
                raise
    try:
        for _ in check(data, LIMITS):
            pass
    except (TooComplex, TooDeep):
        assert not is_clearly_within_limits(data, LIMITS) or _whole(data) is REFUSED
        return
    value = _whole(data)
    other = _in_steps(data)
    assert (value is REFUSED) == (other is REFUSED)
    if value is not REFUSED:
        text = numbers.encode(value)
        assert text == numbers.encode(other)
        assert numbers.encode(numbers.decode(text)) == text
