# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A stdout callback that prints a few lines for a successful run, and the error for a failed one."""

from __future__ import annotations

DOCUMENTATION = r"""
name: brief
type: stdout
short_description: Show only the plays of a run, its messages and its failures
version_added: 0.2.0
author:
  - The holdfast developers (@holdfast)
description:
  - Shows one line for each play, the output of M(ansible.builtin.debug) tasks, warnings and failures. The text of an
    error is shown once, even if several hosts or tasks report it.
  - Names a task that has been running for a while, and the hosts that have started it but not finished. A delegated
    task is shown as C(HOST -> DELEGATE).
  - A play whose tasks are all skipped is not shown.
  - In your own plays, it names each task that changes something, and ends the run with a recap.
  - With C(--check), it names the tasks that would change something. With C(--diff), it shows the differences.
  - The C(make) targets in a checkout use this callback unless C(VERBOSE=1) is set.
requirements:
  - Set as C(stdout_callback), or in the environment as C(ANSIBLE_STDOUT_CALLBACK=holdfast.raft.brief).
options:
  progress_seconds:
    description: Seconds that a task may run without output before it is named. Reminders for the same task take twice
      as long. With V(0), there are none.
    type: float
    default: 15
    version_added: 0.3.0
    env:
      - name: HOLDFAST_PROGRESS_SECONDS
    ini:
      - section: callback_holdfast_brief
        key: progress_seconds
  show_custom_stats:
    description: Print the values of M(ansible.builtin.set_stats) at the end, as JSON.
    type: bool
    default: false
    version_added: 0.10.0
    env:
      - name: ANSIBLE_SHOW_CUSTOM_STATS
    ini:
      - section: defaults
        key: show_custom_stats
"""

import json
import re
import sys
import threading
import time
import typing as t

from ansible.errors import AnsibleError
from ansible.plugins.callback import CallbackBase
from ansible.template import Templar

from ..plugin_utils._ansible import run_state
from ..plugin_utils._ansible.task_results import Result, error_of, is_action, is_ours, message_lines, name_of

POLL_INTERVAL_S = 0.2
SKIPPING_S = 2.0  # A task that takes longer is not being skipped.
REPEATS_PROBLEMS = "_hf_repeats_problems"  # a variable of an assertion whose error the summary has just printed
VARIABLE = re.compile(r"\{\{\s*[\w.\[\]'\"]+\s*\}\}")
UNKNOWN_DELEGATE = "another host"
# The collection's other modules call the API, or work on the controller.
HOST_MODULES = (
    "adoption_info",
    "firewall_rules",
    "holdfast_node",
    "holdfast_pki",
    "port_check",
    "program_check",
    "raft_data",
    "raft_drill",
    "raft_host_info",
    "secret_recovery",
    "snapshot_fetch",
    "snapshot_job",
    "snapshot_list",
)


class RunningTask(t.NamedTuple):
    """A task's name, and the time when its first host started it."""

    name: str
    started_at: float


class Wait(t.NamedTuple):
    """A result that has not arrived. `label` names the host, and its delegate if it has one."""

    task: RunningTask
    label: str


class CallbackModule(CallbackBase):
    """A callback that writes brief output to the terminal in Ansible's colours."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "holdfast.raft.brief"

    def __init__(self) -> None:
        super().__init__()
        self._play: t.Any = None  # until its first task starts
        self._heading = ""  # of a play that has not done anything yet
        self._output = threading.RLock()
        self._waits: dict[str, Wait] = {}  # by host, which runs one task at a time
        self._latest_task: RunningTask | None = None
        self._last_output = time.monotonic()
        self._errors: set[str] = set()
        self._failed_items: dict[str, list[t.Mapping[str, t.Any]]] = {}  # of each host's current task
        self._predicted_task = ""
        self._is_our_play = True
        self._has_users_tasks = False
        self._ended = threading.Event()

    def v2_playbook_on_start(self, playbook: t.Any) -> None:
        """Start the thread that reports progress. Ansible calls no callback while a task runs."""
        self._ended.set()
        self._ended = threading.Event()
        threading.Thread(
            target=self._report_progress, args=(self.get_option("progress_seconds"), self._ended), daemon=True
        ).start()

    def v2_playbook_on_stats(self, stats: t.Any) -> None:
        self._ended.set()
        self._heading = ""
        if self._has_users_tasks:
            for host in sorted(stats.processed):
                counts = stats.summarize(host)
                self._print(f"{host}: {' '.join(f'{name}={count}' for name, count in counts.items())}")
        if stats.custom and self.get_option("show_custom_stats"):
            self._print(json.dumps(stats.custom, indent=2, sort_keys=True, default=str))

    def v2_playbook_on_play_start(self, play: t.Any) -> None:
        """Remember the play.

        Its name is printed once a task does some work, so that a play with nothing to do prints nothing.
        """
        self._waits = {}  # First, so that the progress thread stops naming the previous play's task.
        self._latest_task = None
        self._play = play
        self._is_our_play = is_ours(play)
        self._heading = ""

    def v2_runner_on_start(self, host: t.Any, task: t.Any) -> None:
        """Note the play's heading, with the host if it runs on one at a time, and the task for the progress lines."""
        if play := self._play:
            heading = f"- {play.get_name().strip()}"
            if play.serial in (1, [1]):
                heading += f": {host.get_name()}"
            self._play = None
            self._heading = heading
        self._has_users_tasks = self._has_users_tasks or not self._is_our_play
        self._failed_items.pop(host.get_name(), None)
        self._latest_task = self._running_task(name_of(task))
        if not is_action(task, "pause"):  # It may be waiting at a prompt.
            self._waits[host.get_name()] = Wait(self._latest_task, _label(host, task))

    def v2_runner_on_skipped(self, result: t.Any) -> None:
        self._finish(result)

    def v2_runner_on_ok(self, result: t.Any) -> None:
        result = self._finish(result)
        if not _is_closing_check(result.task):  # The summary stays at the end of a successful run.
            self._announce()
        self._handle_warnings(result.values)
        if is_action(result.task, "debug"):
            for item in result.items:
                self._print_message(item, result.task.args.get("var"))
        elif result.task.check_mode and result.values.get("changed") and self._predicted_task != result.task._uuid:
            self._predicted_task = result.task._uuid
            self._print(f"  would change: {name_of(result.task)}", "yellow")
        elif not result.task.check_mode and result.values.get("changed") and not self._is_our_play:
            self._print(f"  changed: {result.host}: {name_of(result.task)}", "yellow")

    def v2_on_file_diff(self, result: t.Any) -> None:
        result = Result.of(result)
        for item in result.items:
            if item.get("changed") and item.get("diff") and (text := self._get_diff(item["diff"])):
                self._print(f"{result.host}: {name_of(result.task)}:\n{text}")

    def v2_runner_item_on_failed(self, result: t.Any) -> None:
        """Remember a failed item. Newer versions of ansible-core do not mark it in the result of the whole loop."""
        result = Result.of(result)
        self._failed_items.setdefault(result.host, []).append(result.values)

    def v2_runner_on_failed(self, result: t.Any, ignore_errors: bool = False) -> None:
        result = self._finish(result)
        self._handle_warnings(result.values)
        if not ignore_errors:
            self._print_failure("failed", result)

    def v2_runner_on_unreachable(self, result: t.Any) -> None:
        result = self._finish(result)
        if not result.task.ignore_unreachable:
            self._print_failure("cannot be reached", result)

    def _running_task(self, name: str) -> RunningTask:
        """Return the task with this name that other hosts have started, or else one that starts now."""
        if self._latest_task and self._latest_task.name == name:
            return self._latest_task
        for wait in self._waits.values():  # With the strategy free, hosts run different tasks.
            if wait.task.name == name:
                return wait.task
        return RunningTask(name, time.monotonic())

    def _finish(self, final_result: t.Any) -> Result:
        """Stop waiting for the host of a task's final result, and read that result."""
        result = Result.of(final_result)
        self._waits.pop(result.host, None)
        return result

    def _print_message(self, item: t.Mapping[str, t.Any], variable: t.Any) -> None:
        """Print the message or the variable of a debug task."""
        if "msg" in item and not variable:
            for line in message_lines(item):
                self._print(line)
        elif isinstance(variable, str) and variable in item:
            self._print(f"{variable}: {item[variable]}")

    def _print_failure(self, outcome: str, result: Result) -> None:
        """Print the host and the task, and each error that has not been printed yet."""
        failed = self._failed_items.pop(result.host, [result.values])
        errors = [text for text in dict.fromkeys(map(error_of, failed)) if text not in self._errors]
        # A later task may add the errors in the servers' logs.
        printed_prefixes = [known.rstrip(".") + ". " for known in self._errors]
        self._errors.update(errors)
        errors = [_without_prefix(text, printed_prefixes) for text in errors]
        heading = f"{result.host}: {name_of(result.task)}: {outcome}"
        if not errors:
            self._print(f"{heading}, with the same error", "red")
        elif REPEATS_PROBLEMS in result.task.vars and "assertion" in result.values:
            self._print(f"{heading}, because of the problems above", "red")
        else:
            self._print("\n".join([heading, *errors]), "red")

    def _report_progress(self, seconds: float, ended: threading.Event) -> None:
        """Name the running tasks whenever one has run for `seconds` without output, until `ended` is set."""
        reported = None
        while not ended.wait(POLL_INTERVAL_S):
            labels: dict[RunningTask, list[str]] = {}
            for wait in self._waits.copy().values():  # Ansible's thread changes the original.
                labels.setdefault(wait.task, []).append(wait.label)
            if not labels:
                continue
            oldest = min(labels, key=lambda task: task.started_at)
            now = time.monotonic()
            if now - oldest.started_at >= SKIPPING_S:
                self._announce()
            silence = now - max(self._last_output, oldest.started_at)
            allowed_silence = 2 * seconds if oldest == reported else seconds
            if seconds > 0 and silence >= allowed_silence:
                reported = oldest
                for task, hosts in labels.items():
                    duration = now - task.started_at
                    self._print(f"  running: {task.name} ({duration:.0f} s), waiting for {', '.join(hosts)}")

    def _print(self, text: str, color: str | None = None) -> None:
        with self._output:
            self._announce()
            self._last_output = time.monotonic()
            self._display.display(text, color=color)
            sys.stdout.flush()  # Ansible does not flush, so a log or a pipe would get the line much later.

    def _announce(self) -> None:
        """Print the name of the play, unless that has happened."""
        with self._output:
            heading = self._heading
            self._heading = ""
            if heading:
                self._print(heading, "green")


def _label(host: t.Any, task: t.Any) -> str:
    """Return the name of a host, followed by that of the host to which it delegates the task.

    A task that calls the API once for all hosts does not wait for the one that Ansible has chosen.
    """
    collection, _dot, module = str(task.action).rpartition(".")
    if task.run_once is True and not task.delegate_to and collection == "holdfast.raft" and module not in HOST_MODULES:
        return "the cluster"
    name = str(host.get_name())
    delegate = _delegate(host, task) if task.delegate_to else name
    return name if delegate == name else f"{name} -> {delegate}"


def _delegate(host: t.Any, task: t.Any) -> str:
    """Return the host to which a task is delegated. Ansible reports it only with the result.

    Only a plain variable is evaluated, because an expression may have side effects, or another value each time.
    """
    if "{" not in task.delegate_to:
        return str(task.delegate_to)
    if not VARIABLE.fullmatch(task.delegate_to):
        return UNKNOWN_DELEGATE
    try:
        variables = run_state.variable_manager(task).get_vars(play=task.get_play(), host=host, task=task)
        return str(Templar(loader=task.get_loader(), variables=variables).template(task.delegate_to))
    except AnsibleError:  # For example, it depends on a loop's item.
        return UNKNOWN_DELEGATE


def _is_closing_check(task: t.Any) -> bool:
    return bool(task.action == "holdfast.raft.cluster_plan" and task.args.get("step") == "check_result")


def _without_prefix(text: str, prefixes: t.Iterable[str]) -> str:
    for prefix in prefixes:
        if text.startswith(prefix):
            return text[len(prefix) :]
    return text
