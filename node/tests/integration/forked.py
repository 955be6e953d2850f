# SPDX-License-Identifier: Apache-2.0
"""holdfast processes that are forked from one interpreter, which has imported the code (preloaded.py).

Importing takes about a second of CPU time, which is more than the rest of most tests. A forked process differs from a
new one in how it starts and exits, so tests of those use the fixture `new_interpreters`.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import multiprocessing
import os
import signal
import subprocess
import threading
from collections.abc import Sequence
from multiprocessing import connection, forkserver
from pathlib import Path
from unittest import mock

_PRELOADED = f"{__package__}.preloaded"  # The collection's tests import this package under another name.
_CONTEXT = multiprocessing.get_context("forkserver")
_LOCK = threading.Lock()  # An exit status can be read only once, and starting a process polls all others.
_STARTUP_VARIABLES = ("PYTHON", "LD_", "LC_", "LANG", "TZ")


def can_fork(environment: dict[str, str], usual_environment: dict[str, str]) -> bool:
    """Return whether two environments agree in all that takes effect only in a new interpreter."""
    differences = environment.items() ^ usual_environment.items()
    return not any(name.startswith(_STARTUP_VARIABLES) for name, _ in differences)


def _run(arguments: list[str], environment: dict[str, str], streams: Sequence[Path]) -> None:
    importlib.import_module(_PRELOADED).run(arguments, environment, streams)


class ForkedProcess:
    """A process with the methods of `subprocess.Popen`. `streams` has the files for stdin, stdout and stderr."""

    def __init__(self, arguments: Sequence[str], environment: dict[str, str], streams: Sequence[Path]) -> None:
        self.args = [os.fsdecode(argument) for argument in arguments]
        self._process = _CONTEXT.Process(target=_run, args=(self.args, environment, streams), daemon=True)
        with _LOCK:
            _start_fork_server(environment["PYTHONPATH"])
            self._process.start()
        self.pid = self._process.pid

    @property
    def returncode(self) -> int | None:
        return self.poll()

    def poll(self) -> int | None:
        with _LOCK:
            return self._process.exitcode

    def wait(self, timeout: float | None = None) -> int:
        if not connection.wait([self._process.sentinel], timeout):
            raise subprocess.TimeoutExpired(self.args, timeout)
        return self.returncode

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


@functools.cache
def _start_fork_server(python_path: str) -> None:
    _CONTEXT.set_forkserver_preload([_PRELOADED, __name__])
    with mock.patch.dict(os.environ, PYTHONPATH=python_path):  # Older Pythons do not pass sys.path on.
        forkserver.ensure_running()
