# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The changes that the running module has made so far, so that a failure reports them.

The list belongs to the process, which runs one module. It therefore survives an exception that is replaced by another.
"""

from __future__ import annotations

import typing as t

from . import symptoms
from .errors import RaftError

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
    return {**result, **symptoms.as_result([*error.symptoms, *symptoms.of_connections(error)])}


def failure(message: str, **details: t.Any) -> dict[str, t.Any]:
    """Return the arguments of `fail_json`, with the changes that were made before the error."""
    changes = list(dict.fromkeys(_changes))
    if not changes:
        return {**details, "msg": message}
    listed = ", ".join(changes[:MAX_LISTED])
    if len(changes) > MAX_LISTED:
        listed += f" and {len(changes) - MAX_LISTED} more"
    return {**details, "changed": True, "msg": f"{message}; completed before the error: {listed}"}
