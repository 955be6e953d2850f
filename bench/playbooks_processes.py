# SPDX-License-Identifier: Apache-2.0
"""Control of all processes that the playbook benchmark starts, including daemons such as servers and SSH masters."""

from __future__ import annotations

import contextlib
import ctypes
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@contextlib.contextmanager
def killing_descendants() -> Iterator[None]:
    """Make this process the parent of its orphaned descendants, and kill all its descendants at the end."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "this process cannot adopt the servers that it starts")
    try:
        yield
    finally:
        # A second Ctrl-C must not interrupt this.
        handlers = {number: signal.signal(number, signal.SIG_IGN) for number in INTERRUPTS}
        while children := _children():  # The children of a killed child are found in the next pass.
            for pid in children:
                os.kill(pid, signal.SIGKILL)
            for pid in children:
                os.waitpid(pid, 0)
        for number, handler in handlers.items():
            signal.signal(number, handler)


def wait(process: subprocess.Popen[bytes]) -> int:
    """Return the exit status of `process`. Meanwhile, reap adopted processes, which would otherwise seem to run on."""
    while True:
        pid, status = os.wait()
        if pid == process.pid:
            process.returncode = os.waitstatus_to_exitcode(status)
            return process.returncode


def _children() -> list[int]:
    found = []
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):  # The process has ended.
            if int(Path("/proc", pid, "stat").read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                found.append(int(pid))
    return found
