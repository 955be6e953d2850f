# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The record of the probes that did not pass. No I/O."""

from __future__ import annotations

import contextlib
import typing as t

from .._base.errors import ApiError, Forbidden, MissingLibrary, NotPossible, RaftError

RATE_LIMITED = "a rate limit denies the request"


class Probes:
    """The probes that have failed, and those that were not possible, each as "what: reason"."""

    def __init__(self) -> None:
        self.failed: list[str] = []
        self.not_checked: list[str] = []

    @contextlib.contextmanager
    def attempt(self, subject: str) -> t.Iterator[None]:
        """Record any error of the block, and continue after it."""
        try:
            yield
        except (PermissionError, Forbidden, MissingLibrary, NotPossible) as exc:
            self.not_checked.append(f"{subject}: {_reason(exc)}")
        except Exception as exc:
            if is_rate_limit(exc):
                self.not_checked.append(f"{subject}: {RATE_LIMITED}")
            else:
                self.failed.append(f"{subject}: {_reason(exc)}")


def is_rate_limit(error: Exception) -> bool:
    """Return whether a quota has denied this client access, which says nothing about the cluster's health."""
    return isinstance(error, ApiError) and error.says("rate limit quota exceeded")


def _reason(error: Exception) -> str:
    """Describe an error. The message of an unexpected one is left out, because it may quote a secret."""
    if isinstance(error, OSError) and error.strerror:
        return f"{error.strerror} ({error.filename})" if error.filename else error.strerror
    if isinstance(error, Forbidden):
        path = error.url.partition("/v1/")[2].partition("?")[0]
        return f"the token may not read {path}"
    if isinstance(error, RaftError):
        return str(error)
    return f"unexpected {type(error).__name__}"
