# SPDX-License-Identifier: GPL-3.0-or-later
"""An Ansible callback that writes the duration of each task to the JSON file named in BENCH_TASKS_FILE.

It adds the requests that the run has sent from the controller.
"""

from __future__ import annotations

import json
import os
import re
import ssl
import time
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

REQUEST_LINE = re.compile(rb"[A-Z]+ (/v1/\S*) HTTP/1.1\r\n")


def _record_requests(log: Path) -> None:
    """Append the port and the target of each request to `log`, also in the workers, which are forks."""
    descriptor = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_APPEND, 0o600)
    send = ssl.SSLSocket.sendall

    def record_and_send(stream: ssl.SSLSocket, data: Any, flags: int = 0) -> None:
        if request := REQUEST_LINE.match(data):
            os.write(descriptor, b"%d %s\n" % (stream.getpeername()[1], request[1]))
        send(stream, data, flags)

    ssl.SSLSocket.sendall = record_and_send  # type: ignore[method-assign,assignment]


class CallbackModule(CallbackBase):  # type: ignore[misc]
    """A callback that prints nothing. A task lasts until the next task or play starts."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "task_times"

    def __init__(self) -> None:
        super().__init__()
        self._tasks: list[dict[str, Any]] = []
        self._running: dict[str, Any] = {}
        self._began = 0.0
        self._play = ""
        self._report = Path(os.environ["BENCH_TASKS_FILE"])
        self._requests = self._report.with_suffix(".requests")
        _record_requests(self._requests)

    def v2_playbook_on_play_start(self, play: Any) -> None:
        self._end_task()
        self._play = play.get_name().strip()

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        self._end_task()
        self._running = {"play": self._play, "name": str(task.name or task.action).strip(), "skipped": True}
        self._tasks.append(self._running)
        self._began = time.monotonic()

    def v2_playbook_on_handler_task_start(self, task: Any) -> None:
        self.v2_playbook_on_task_start(task, False)

    def v2_runner_on_ok(self, result: Any) -> None:
        self._running["skipped"] = False

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        self._running["skipped"] = False

    def v2_playbook_on_include(self, included_file: Any) -> None:
        self._running["skipped"] = False

    def v2_playbook_on_stats(self, stats: Any) -> None:
        self._end_task()
        requests = [line.split() for line in self._requests.read_text().splitlines()]
        found = {"tasks": self._tasks, "changed": sum(stats.changed.values()), "requests": requests}
        self._report.write_text(json.dumps(found))

    def _end_task(self) -> None:
        self._running["seconds"] = round(time.monotonic() - self._began, 3)
        self._running = {}
