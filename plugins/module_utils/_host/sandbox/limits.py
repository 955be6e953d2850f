# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rule that tells a limit of the host, which refuses a drill, from a failure, which casts doubt on the snapshot."""

from __future__ import annotations

import re
import signal

from ..._base.errors import RaftError, Refused

# A shell and bubblewrap report a signal as 128 plus its number. 126 and 127 mean that a program cannot be run.
SIGNALS = (signal.SIGKILL, signal.SIGSYS, signal.SIGXCPU)
STATUSES = {126, 127}
STATUSES.update(-number for number in SIGNALS)
STATUSES.update(128 + number for number in SIGNALS)
MESSAGES = re.compile(
    "no space left on device|cannot allocate memory|out of memory|MemoryError|too many open files|file too large"
    "|PermissionError|operation not permitted|read-only file system"
    "|can't start new thread|failed to create new OS thread|pthread_create failed",
    re.IGNORECASE,
)


def error_for(message: str, status: int | None = None) -> RaftError:
    """Return the error for a program's failure: Refused if its message or exit status shows a limit of the host."""
    if status in STATUSES or MESSAGES.search(message):
        return Refused(
            f"{message}. This is a limit of the host, not a fault of the snapshot. Lift it, or set holdfast_drill_host"
        )
    return RaftError(message)


def early_end(program: str, status: int, errors: str) -> RaftError:
    """Return the error for a program that ended without a result."""
    reason = "".join(errors.strip().splitlines()[-1:]) or "it was killed, possibly for lack of memory"
    return error_for(f"{program} ended early: {reason}", status)
