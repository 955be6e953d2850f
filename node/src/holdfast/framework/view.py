# SPDX-License-Identifier: Apache-2.0
"""The storage interface that the backend of a mount uses."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping
from typing import Protocol, TypeVar

from holdfast.logical.response import ApiError
from holdfast.storage.types import Item, PreconditionFailed, Version

_ATTEMPTS = 5
T = TypeVar("T")


class View(Protocol):
    """The decrypted storage of one mount, with keys relative to the mount.

    The rules of `storage.types.Storage` apply. A write must list every value that it was based on as a precondition. A
    read of several related values must check afterwards that they did not change in between.
    """

    @property
    def steady(self) -> bool: ...

    async def get(self, key: str) -> Item | None: ...

    async def version(self, key: str) -> Version:
        """Return the version of `key`, or ABSENT if it does not exist."""

    def scan(self, prefix: str, after: str = "") -> AsyncIterator[list[str]]: ...

    async def list(self, prefix: str, after: str = "", limit: int = 0) -> list[str]: ...

    async def transaction(
        self, preconditions: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> Version: ...

    async def read_barrier(self) -> None:
        """Wait until subsequent reads are guaranteed to be current.

        A write request that commits nothing must call this before it reports either success or an error.
        """

    def view(self, prefix: str) -> View:
        """Return a view of the keys below `prefix`."""


async def repeated(what: str, work: Callable[[], Awaitable[T]]) -> T:
    """Run `work` and return its result, retrying on PreconditionFailed.

    Raises ApiError 409, naming `what`, if it keeps failing.
    """
    for _ in range(_ATTEMPTS):
        try:
            return await work()
        except PreconditionFailed:
            continue
    raise ApiError(409, f"{what} kept changing while it was being written; try again")
