# SPDX-License-Identifier: GPL-3.0-or-later
"""An Ansible callback that writes the duration of each task to the JSON file named in BENCH_TASKS_FILE."""

from __future__ import annotations

import json
import os
import time
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase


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
        found = {"tasks": self._tasks, "changed": sum(stats.changed.values())}
        Path(os.environ["BENCH_TASKS_FILE"]).write_text(json.dumps(found))

    def _end_task(self) -> None:
        self._running["seconds"] = round(time.monotonic() - self._began, 3)
        self._running = {}
