# SPDX-License-Identifier: Apache-2.0
"""The errors of the Raft layer as those of storage."""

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
    """The same error as one of storage."""
    kind = next((storage for consensus, storage in _KINDS if isinstance(error, consensus)), StorageError)
    return kind(str(error))


async def translated(work: Awaitable[T]) -> T:
    """The result of `work`, with its ConsensusErrors as StorageErrors."""
    try:
        return await work
    except t.ConsensusError as error:
        raise translate(error) from None
