# SPDX-License-Identifier: Apache-2.0
"""Time slicing for long work on the event loop, so that other requests do not have to wait for it to finish."""

from __future__ import annotations

import asyncio
import contextlib
import heapq
import time
from collections.abc import Iterator
from itertools import islice
from types import TracebackType
from typing import Any

_SLICE_S = 0.004  # time that all long work together may take per loop iteration
_BATCH_SIZE = 1000  # items sorted or freed at a time


class TimeSlicer:
    """A context manager that makes long work yield to the event loop regularly.

    Wrap the work in `with TimeSlicer() as rest:`, and call `await rest()` between pieces that each take well under a
    millisecond.
    """

    _working = 0  # number of active time slicers

    def __init__(self) -> None:
        self._until = 0.0

    def __enter__(self) -> TimeSlicer:
        TimeSlicer._working += 1
        self._until = time.perf_counter() + _SLICE_S / TimeSlicer._working
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        TimeSlicer._working -= 1

    async def __call__(self) -> None:
        if time.perf_counter() >= self._until:
            await asyncio.sleep(0)
            self._until = time.perf_counter() + _SLICE_S / TimeSlicer._working


async def sorted_in_slices(names: list[str]) -> list[str]:
    """Return `names` sorted, without blocking the event loop however many there are."""
    if len(names) <= _BATCH_SIZE:
        return sorted(names)
    runs, found = [], []
    with TimeSlicer() as rest:
        for start in range(0, len(names), _BATCH_SIZE):
            await rest()
            runs.append(sorted(names[start : start + _BATCH_SIZE]))
        merged = heapq.merge(*runs)
        while piece := list(islice(merged, _BATCH_SIZE)):
            await rest()
            found += piece
    return found


def free_in_slices(items: list[Any] | set[Any] | dict[Any, Any]) -> None:
    """Empty an unused container gradually in the background. Freeing it at once would block the event loop."""
    if len(items) > _BATCH_SIZE:
        pop = items.popitem if isinstance(items, dict) else items.pop
        for _ in range(_BATCH_SIZE):
            pop()
        with contextlib.suppress(RuntimeError):  # without an event loop there is nothing to block
            asyncio.get_running_loop().call_soon(free_in_slices, items)


async def run_in_slices(work: Iterator[None]) -> Any:
    """Run the generator `work` and return its result, yielding to the event loop every few milliseconds."""
    await asyncio.sleep(0)  # Preparing the input has just taken some time.
    with TimeSlicer() as rest:
        while True:
            try:
                next(work)
            except StopIteration as end:
                return end.value
            await rest()
