# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The changes that the running module has made so far, so that a failure reports them.

The list belongs to the process, which runs one module. It therefore survives an exception that is replaced by another.
"""

from __future__ import annotations

import os
import traceback
import typing as t

from . import symptoms
from .errors import RaftError

MAX_FRAMES = 4
MAX_LISTED = 12

_changes: list[str] = []


def reset() -> None:
    """Start a module's run without changes and connections."""
    _changes.clear()
    symptoms.forget_connections()


def record(change: str) -> None:
    """Note a change that has just been made. The text must not contain a secret."""
    _changes.append(change)


def failure_of(error: RaftError, note: str = "") -> dict[str, t.Any]:
    """Return the arguments of `fail_json` for an error, with its details and symptoms. `note` ends the message."""
    result = failure(str(error), **error.details)
    result["msg"] += note
    return {**result, **symptoms.as_result(symptoms.with_connections(error.symptoms))}


def crash_of(error: Exception) -> dict[str, t.Any]:
    """Return the arguments of `fail_json` for an unexpected exception. `fail_json` masks the secrets in them."""
    frames = traceback.extract_tb(error.__traceback__)[-MAX_FRAMES:]
    places = ", ".join(f"{os.path.basename(frame.filename)}:{frame.lineno}" for frame in frames)
    message = f"the module crashed with {type(error).__name__}: {error} (at {places}). Please report that as a bug"
    return failure(message, exception=traceback.format_exc())


def failure(message: str, **details: t.Any) -> dict[str, t.Any]:
    """Return the arguments of `fail_json`, with the changes that were made before the error."""
    changes = list(dict.fromkeys(_changes))
    if not changes:
        return {**details, "msg": message}
    listed = ", ".join(changes[:MAX_LISTED])
    if len(changes) > MAX_LISTED:
        listed += f" and {len(changes) - MAX_LISTED} more"
    return {**details, "changed": True, "msg": f"{message}; completed before the error: {listed}"}
