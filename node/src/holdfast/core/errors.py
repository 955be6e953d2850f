# SPDX-License-Identifier: Apache-2.0
"""The refusals of a server that cannot serve, and what errors from below mean to a client (reference/api.md: HTTP contract)."""

from __future__ import annotations

from collections.abc import Callable

from holdfast.logical.response import ApiError, StandbyError
from holdfast.seals.types import SealError
from holdfast.storage.types import (
    EntryTooLarge,
    MembershipRefused,
    NoSpace,
    NotLeader,
    OutcomeUnknown,
    PreconditionFailed,
    StorageError,
    Unavailable,
)


def sealed() -> ApiError:
    """503: the node holds no keys (or is not initialised)."""
    return ApiError(503, "Vault is sealed")


def removed() -> ApiError:
    """503: this server is no member any more."""
    return ApiError(
        503, "this server has been removed from its cluster; stop it, wipe its data directory, start it and join again"
    )


# What an error of storage means to a client: its status, and the text where it is not the error's own. This is the only
# place; after OutcomeUnknown a write may have taken effect, the others have changed nothing.
_UNKNOWN = "the outcome of this request is unknown; check the result before retrying: "
_TABLE: tuple[tuple[type[StorageError], int, Callable[[StorageError], str]], ...] = (
    (OutcomeUnknown, 500, lambda error: f"{_UNKNOWN}{error}"),
    (
        PreconditionFailed,
        409,
        lambda error: "the data was changed by another request; retry",
    ),  # keys are internal names
    (EntryTooLarge, 413, str),
    (NoSpace, 507, str),
    (Unavailable, 503, str),
    (MembershipRefused, 400, str),
    (StorageError, 500, str),
)


def translate(error: Exception) -> Exception:
    """The client's view of an error of the layers below; anything unknown comes back unchanged.

    StandbyError means that another node has to answer.
    """
    if isinstance(error, NotLeader):
        return StandbyError()
    if isinstance(error, SealError):
        return ApiError(503, f"the seal of this cluster cannot be used now: {error}")
    for kind, status, text in _TABLE:
        if isinstance(error, kind):
            return ApiError(status, text(error))
    return error
