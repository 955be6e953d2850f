# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Progress lines during a long task. Ansible itself shows nothing until a task has ended.

Ansible forks a worker while its display is locked, so no other thread of the worker can ever get that lock.
ansible-runner's callback waits for it, with a lock that all processes share. So no thread is started under
ansible-runner. Elsewhere, a worker's display only sends its messages to the main process, without that lock. That is
why `read_line` may use a connection plugin, which logs to the display.
"""

from __future__ import annotations

import contextlib
import contextvars
import os
import tempfile
import threading
import time
import typing as t

from ansible import constants

from ...module_utils._base.ephemeral import under_runner
from ...module_utils._http.bulk.meter import FILE_VARIABLE

INTERVAL_S = 10.0


def _copy_standard_error() -> int | None:
    try:
        return os.dup(2)
    except OSError:
        return None


# Ansible imports this file before it forks the workers, whose own standard streams lead nowhere since version 2.19.
_STANDARD_ERROR = _copy_standard_error()


@contextlib.contextmanager
def showing(read_line: t.Callable[[], str]) -> t.Iterator[None]:
    """Show the result of `read_line` at intervals, unless it is empty.

    It goes to standard error, because some callbacks print JSON on standard output. Under ansible-runner, nothing is
    shown, because a line could end up inside an event.
    """
    output = _STANDARD_ERROR
    if output is None or under_runner():
        yield
        return
    ended = threading.Event()
    began = time.monotonic()

    def show() -> None:
        while not ended.wait(INTERVAL_S):
            if (line := read_line()) and not ended.is_set():
                text = "".join(filter(str.isprintable, line))
                with contextlib.suppress(OSError):
                    os.write(output, f"{text} ({time.monotonic() - began:.0f} s)\n".encode())

    thread = threading.Thread(target=contextvars.copy_context().run, args=(show,), daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join(INTERVAL_S)


@contextlib.contextmanager
def showing_meters() -> t.Iterator[None]:
    """Show the progress of the bulk readers in this process, and in the modules that it runs on the controller."""
    with tempfile.NamedTemporaryFile(dir=constants.DEFAULT_LOCAL_TMP, buffering=0) as file:

        def take_line() -> str:
            file.seek(0)
            line = file.read().decode()
            file.truncate(0)
            return line

        os.environ[FILE_VARIABLE] = file.name
        try:
            with showing(take_line):
                yield
        finally:
            del os.environ[FILE_VARIABLE]
