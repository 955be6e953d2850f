# SPDX-License-Identifier: Apache-2.0
"""Errors of a server that cannot serve requests, and the mapping of internal errors to API errors.

The manual has the details (reference/api.md: HTTP contract).
"""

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
    """Return the 503 error of a server that is sealed or not initialised."""
    return ApiError(503, "Vault is sealed")


def removed() -> ApiError:
    """Return the 503 error of a server that has been removed from its cluster."""
    return ApiError(
        503, "this server has been removed from its cluster; stop it, wipe its data directory, start it and join again"
    )


# The only mapping of storage errors to an HTTP status and a message. After OutcomeUnknown the write may have taken
# effect. After the other errors nothing has changed.
_UNKNOWN = "the outcome of this request is unknown; check the result before retrying: "
_STORAGE_ERRORS: tuple[tuple[type[StorageError], int, Callable[[StorageError], str]], ...] = (
    (OutcomeUnknown, 500, lambda error: f"{_UNKNOWN}{error}"),
    (
        PreconditionFailed,
        409,
        lambda error: "the data was changed by another request; retry",
    ),  # The error's own message would reveal internal storage keys.
    (EntryTooLarge, 413, str),
    (NoSpace, 507, str),
    (Unavailable, 503, str),
    (MembershipRefused, 400, str),
    (StorageError, 500, str),
)


def translate(error: Exception) -> Exception:
    """Convert a storage or seal error to the error that the client gets. Return any other error unchanged.

    A StandbyError means that another server has to handle the request.
    """
    if isinstance(error, NotLeader):
        return StandbyError()
    if isinstance(error, SealError):
        return ApiError(503, f"the seal of this cluster cannot be used now: {error}")
    for kind, status, text in _STORAGE_ERRORS:
        if isinstance(error, kind):
            return ApiError(status, text(error))
    return error
