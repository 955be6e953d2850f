# SPDX-License-Identifier: Apache-2.0
"""Long work on the event loop in short turns, so that other requests need not wait for its end."""

from __future__ import annotations

import asyncio
import contextlib
import heapq
import time
from itertools import islice
from types import TracebackType
from typing import Any

_TURN = 0.004  # seconds that all long work together takes between two looks at everything else
_RUN = 1000  # items that are sorted or freed in one piece


class TimeSlicer:
    """`with Turns() as rest:` around long work, and `await rest()` between its pieces, each well below a millisecond."""

    _working = 0  # how much long work is under way

    def __init__(self) -> None:
        self._until = 0.0

    def __enter__(self) -> TimeSlicer:
        TimeSlicer._working += 1
        self._until = time.perf_counter() + _TURN / TimeSlicer._working
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        TimeSlicer._working -= 1

    async def __call__(self) -> None:
        if time.perf_counter() >= self._until:
            await asyncio.sleep(0)
            self._until = time.perf_counter() + _TURN / TimeSlicer._working


async def sorted_in_turns(names: list[str]) -> list[str]:
    """Sort any number of names without holding the event loop."""
    if len(names) <= _RUN:
        return sorted(names)
    runs, found = [], []
    with TimeSlicer() as rest:
        for start in range(0, len(names), _RUN):
            await rest()
            runs.append(sorted(names[start : start + _RUN]))
        merged = heapq.merge(*runs)
        while piece := list(islice(merged, _RUN)):
            await rest()
            found += piece
    return found


def free_in_turns(items: list[Any] | set[Any] | dict[Any, Any]) -> None:
    """Empty a container that nobody uses any more in the background. To free it at once would hold the event loop."""
    if len(items) > _RUN:
        pop = items.popitem if isinstance(items, dict) else items.pop
        for _ in range(_RUN):
            pop()
        with contextlib.suppress(RuntimeError):  # Without an event loop nobody waits.
            asyncio.get_running_loop().call_soon(free_in_turns, items)
