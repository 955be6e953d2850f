# SPDX-License-Identifier: Apache-2.0
"""A marker for writes that free space, which are allowed even when the storage is nearly full.

Deletions and revocations are marked where they are made, because the stored data does not reveal them. A deletion may,
for example, just add a few bytes to an existing record.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from functools import wraps
from typing import ParamSpec, TypeVar

_P = ParamSpec("_P")
_R = TypeVar("_R")
_marked: ContextVar[bool] = ContextVar("makes_room", default=False)


def frees_space(action: Callable[_P, Awaitable[_R]]) -> Callable[_P, Awaitable[_R]]:
    """Decorate a coroutine function whose transactions may use the reserved disk space.

    Use it for deletions, revocations and counting the uses of a token.
    """

    @wraps(action)
    async def marked(*args: _P.args, **kwargs: _P.kwargs) -> _R:
        before = _marked.set(True)
        try:
            return await action(*args, **kwargs)
        finally:
            _marked.reset(before)

    return marked


def is_freeing_space() -> bool:
    """Return whether the caller is running inside a function decorated with `frees_space`."""
    return _marked.get()
