# SPDX-License-Identifier: GPL-3.0-or-later
"""A playbook run that is killed at a chosen task."""

from __future__ import annotations

import os
import signal
import subprocess
import typing as t

from tools.local_cluster import LocalCluster, PlayFailed


class Run(t.NamedTuple):
    """The output of a run, and whether it was killed before its end."""

    output: str
    killed: bool


def killed_at(
    cluster: LocalCluster, task: str, playbook: str, *arguments: str, nodes: int = 3, after: str = ""
) -> bool:
    """Run a playbook, and kill it and its workers when it reaches `task` and then prints a line containing `after`.

    Return False if the playbook finished instead, because a module that survived the previous kill had already done
    that part.
    """
    reached = False

    def is_due(line: str) -> bool:
        nonlocal reached
        reached = reached or (line.startswith("TASK [") and task in line)
        return reached and after in line

    return run_until(cluster, cluster.command(playbook, *arguments, nodes=nodes), is_due).killed


class TaskCountdown:
    """A condition for `run_until`, which holds at the start of the task that follows `count` others.

    Skipped tasks do not count, nor do those before the first change, where a kill would leave nothing to resume.
    """

    def __init__(self, count: int) -> None:
        self.remaining = count
        self.task = ""
        self._has_changed = False
        self._task_counts = False

    def __call__(self, line: str) -> bool:
        if line.startswith("changed: "):
            self._has_changed = True
        if line.startswith(("ok: ", "changed: ")):
            self._task_counts = self._has_changed
        if line.startswith("TASK [") and self._task_counts:
            self._task_counts = False
            self.remaining -= 1
            self.task = line.removeprefix("TASK [").rpartition("]")[0]
        return self.remaining == 0


def run_until(cluster: LocalCluster, command: list[str], is_due: t.Callable[[str], bool] | None = None) -> Run:
    """Run a playbook's command, and kill it at the first line for which `is_due`. Raise PlayFailed if it fails."""
    process = subprocess.Popen(
        command,
        env={**cluster.environment, "PYTHONUNBUFFERED": "1"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        stdin=subprocess.DEVNULL,
        text=True,
        start_new_session=True,
    )
    output = []
    assert process.stdout is not None
    for line in process.stdout:
        output.append(line)
        if is_due and is_due(line):
            os.killpg(process.pid, signal.SIGKILL)
            break
    process.stdout.close()
    status = process.wait()
    if status not in (0, -signal.SIGKILL):
        raise PlayFailed(f"{' '.join(command)}\n{''.join(output)}")
    return Run("".join(output), killed=status != 0)
