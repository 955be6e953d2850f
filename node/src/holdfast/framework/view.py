# SPDX-License-Identifier: Apache-2.0
"""What a mount sees of the storage."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping
from typing import Protocol, TypeVar

from holdfast.logical.response import ApiError
from holdfast.storage.types import Item, PreconditionFailed, Version

_ATTEMPTS = 5
T = TypeVar("T")


class View(Protocol):
    """The plaintext storage of one mount; keys are relative to it. As storage.types.Storage, whose rules hold: what is decided on
    what was read goes into the preconditions, and what belongs together is looked at again after it was read."""

    @property
    def steady(self) -> bool: ...

    async def get(self, key: str) -> Item | None: ...

    async def version(self, key: str) -> Version:
        """The version of `key`, ABSENT when there is none."""

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]: ...

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]: ...

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version: ...

    async def read_barrier(self) -> None:
        """What `get` shows afterwards is current. A write that commits nothing has to ask, before it says so or refuses."""

    def view(self, prefix: str) -> View:
        """The part of this view below `prefix`."""


async def repeated(what: str, work: Callable[[], Awaitable[T]]) -> T:
    """The result of `work`, which begins again when a precondition has failed. Raises ApiError 409 when they keep failing."""
    for _ in range(_ATTEMPTS):
        try:
            return await work()
        except PreconditionFailed:
            continue
    raise ApiError(409, f"{what} kept changing while it was being written; try again")
