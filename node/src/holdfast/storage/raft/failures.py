# SPDX-License-Identifier: Apache-2.0
"""Translation of consensus errors into storage errors."""

from __future__ import annotations

from collections.abc import Awaitable
from typing import TypeVar

from holdfast.consensus import types as t
from holdfast.storage.types import MembershipRefused, NoSpace, NotLeader, OutcomeUnknown, StorageError

T = TypeVar("T")


_KINDS: tuple[tuple[type[t.ConsensusError], type[StorageError]], ...] = (
    (t.NotLeaderError, NotLeader),
    (t.UnknownOutcomeError, OutcomeUnknown),
    (t.NoSpaceError, NoSpace),
    (t.RefusedError, MembershipRefused),
)


def translate(error: t.ConsensusError) -> StorageError:
    """Return the StorageError that corresponds to a ConsensusError."""
    kind = next((storage for consensus, storage in _KINDS if isinstance(error, consensus)), StorageError)
    return kind(str(error))


async def translated(work: Awaitable[T]) -> T:
    """Await `work` and return its result, translating any ConsensusError into a StorageError."""
    try:
        return await work
    except t.ConsensusError as error:
        raise translate(error) from None
