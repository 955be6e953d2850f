# SPDX-License-Identifier: Apache-2.0
"""Protection of the keys in a server's memory against other processes and swapping (docs/reference/security.md)."""

from __future__ import annotations

import ctypes
import logging
import resource

from holdfast.barrier import memory
from holdfast.node import NodeError

_PR_SET_DUMPABLE = 4


def protect(disable_mlock: bool | None, logger: logging.Logger) -> str:
    """Disable core dumps and debugging by users other than root, and lock the memory of keys against swapping.

    Return a log message that says whether the memory is locked. If `disable_mlock` is True, skip the locking and return
    "". If the locking fails, raise NodeError when `disable_mlock` is False, and continue when it is None.
    """
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    if ctypes.CDLL(None).prctl(_PR_SET_DUMPABLE, 0, 0, 0, 0):
        logger.warning("other programs of this user can read the memory of the server")
    if disable_mlock:
        return ""
    try:
        memory.lock()
    except memory.MemoryLockError as error:
        if disable_mlock is False:
            raise NodeError(
                f"the memory of keys cannot be locked ({error.strerror}), and disable_mlock = false asks for it: raise "
                "the limit for locked memory (ulimit -l, LimitMEMLOCK in systemd), or leave disable_mlock out"
            ) from None
        return f"keys may be swapped out: their memory cannot be locked ({error.strerror})"
    return "the memory of keys is locked; other secrets can reach swap unless the unit or the host forbids that"
