# SPDX-License-Identifier: Apache-2.0
"""What makes room may use the last of it: a storage that is nearly full refuses writes, but not deletions and revocations.

They are marked where they are made, for the stored data do not tell: a deletion may be a few bytes more in a record that stays.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from functools import wraps
from typing import ParamSpec, TypeVar

_P = ParamSpec("_P")
_R = TypeVar("_R")
_marked: ContextVar[bool] = ContextVar("makes_room", default=False)


def makes_room(action: Callable[_P, Awaitable[_R]]) -> Callable[_P, Awaitable[_R]]:
    """A decorator: the transactions of this coroutine function are deletions, revocations, or uses of a token."""

    @wraps(action)
    async def marked(*args: _P.args, **kwargs: _P.kwargs) -> _R:
        before = _marked.set(True)
        try:
            return await action(*args, **kwargs)
        finally:
            _marked.reset(before)

    return marked


def making_room() -> bool:
    """Whether the running transaction is marked so."""
    return _marked.get()
