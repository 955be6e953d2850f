# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The result of raft_host_info for a host that cannot be inspected. No I/O."""

from __future__ import annotations

import errno
import os

from ....module_utils._host.probing import Check, Probes
from ..._actions.controller import Values
from ..._ansible.task_results import module_output

MAX_ERROR_LENGTH = 200
TRACEBACK = "Traceback (most recent call last)"
CRASHES = (TRACEBACK, "Unable to compile", "Could not find imported module")
SYSTEM_ERRORS = {
    errno.ENOSPC: "No space left on device",
    errno.EIO: "Input/output error",
    errno.ENOMEM: "Cannot allocate memory",
}
KILLED = (*range(-64, 0), *range(129, 193))  # the exit statuses after a signal, without and with a shell


def without_failure(module_result: Values) -> Values:
    """Return the module's result, with a failure turned into the return value `error`."""
    if not module_result.get("failed"):
        return module_result
    reason = module_output(module_result) or str(module_result.get("msg") or "no reason was given")
    output = " ".join(str(module_result.get(name)) for name in ("module_stderr", "module_stdout", "msg"))
    has_crashed = module_result.get("rc") in KILLED or _shows_crash(output)
    if TRACEBACK in reason:
        reason = reason.strip().splitlines()[-1]
    error = " ".join(reason.split())[:MAX_ERROR_LENGTH]
    check = Check("the host", error, kind="host")
    probes = Probes()
    if has_crashed:
        probes.failed.append(check)
    else:
        probes.not_checked.append(check)
    return {"changed": False, "error": error, **probes.as_result()}


def _shows_crash(output: str) -> bool:
    """Return whether the output of a failed task shows a crash, or a system error.

    Python prints an error's number. Other programs print only its text, in English or in the controller's language,
    which SSH passes on.
    """
    phrases = list(CRASHES)
    for code, english_text in SYSTEM_ERRORS.items():
        phrases += [f"[Errno {code}]", english_text, os.strerror(code)]
    return any(phrase in output for phrase in phrases)
