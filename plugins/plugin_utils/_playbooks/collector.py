# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The callback that collects a run's result from the results of its tasks. See decision 69."""

from __future__ import annotations

import dataclasses
import time
import typing as t

from ansible import context
from ansible.plugins.callback import CallbackBase

from ...module_utils._base.ephemeral import is_in_repository
from ...module_utils._base.errors import RaftError
from .._ansible.task_results import Result, error_of, is_action, is_ours, message_lines, name_of
from .._ansible.task_warnings import SHOWN_WARNINGS
from .._plan import home_files, result_file
from .._plan.result_file import Fields, Reported, RunResult

WARNING = "WARNING: "  # begins a warning in a report
STATISTICS = "holdfast_result_"


class Collector(CallbackBase):  # type: ignore[misc]
    """Writes holdfast_report_file after each task, and names the changed files of the repository at the end."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "holdfast_result"
    CALLBACK_NEEDS_ENABLED = False

    def __init__(self) -> None:
        super().__init__()
        result_file.is_collected = True
        self._begun_at = time.time()
        self._run = RunResult(check_mode=bool(context.CLIARGS.get("check")))
        self._path = ""
        self._is_our_play = False
        self._cluster = ""
        self._homes: dict[str, home_files.Home] = {}
        self._changed_tasks: dict[str, None] = {}  # the names of those that no report has described
        self._failed_items: dict[str, list[t.Mapping[str, t.Any]]] = {}  # of each host's current task
        self._reports: dict[str, Reported] = {}  # the latest about each cluster

    def v2_playbook_on_play_start(self, play: t.Any) -> None:
        self._is_our_play = is_ours(play)
        self._run.failed = True  # The command line may have another playbook.

    def v2_runner_on_ok(self, result: t.Any) -> None:
        result = Result.of(result)
        self._failed_items.pop(result.host, None)
        self._note(result)
        self._write()

    def v2_runner_item_on_failed(self, result: t.Any) -> None:
        result = Result.of(result)
        self._failed_items.setdefault(result.host, []).append(result.values)

    def v2_runner_on_failed(self, result: t.Any, ignore_errors: bool = False) -> None:
        self._note_failure(Result.of(result), ignore_errors)

    def v2_runner_on_unreachable(self, result: t.Any) -> None:
        result = Result.of(result)
        self._note_failure(result, result.task.ignore_unreachable)

    def v2_playbook_on_stats(self, stats: t.Any) -> None:
        self._run.failed = any(stats.failures.values()) or any(stats.dark.values())
        if not self._run.failed:
            self._run.errors = []  # They were rescued.
        for name, value in stats.custom.get("_run", {}).items():
            if name.startswith(STATISTICS):
                self._run.results[name.removeprefix(STATISTICS)] = value
        if self._run.check_mode:
            self._run.results.pop("snapshot", None)  # It was not saved.
        self._run.files = [path for home in self._homes.values() for path in home.changed_files()]
        for line in home_files.describe(self._run.files):
            self._display.display(line, stderr=True)  # Another callback may write JSON to the standard output.
        self._write()

    def _note_failure(self, result: Result, is_ignored: bool) -> None:
        self._note(result)
        for failed in self._failed_items.pop(result.host, [result.values]):
            if not is_ignored:
                self._run.add_error(error_of(failed), result.host, name_of(result.task))
        self._write()

    def _note(self, result: Result) -> None:
        """Add the result of a task of our playbooks."""
        if not self._is_our_play:
            return
        values = result.values
        warnings = [*result.warnings, *values.get(SHOWN_WARNINGS, ())]
        if is_action(result.task, "debug"):
            lines = [line for item in result.items for line in message_lines(item)]
            warnings += [line.removeprefix(WARNING) for line in lines if line.startswith(WARNING)]
        self._run.warnings = list(dict.fromkeys([*self._run.warnings, *warnings]))
        if values.get("changed"):
            self._changed_tasks[name_of(result.task)] = None
        if result.task.action == "holdfast.raft.cluster_plan":
            self._note_step(values)
        elif result.task.action == "holdfast.raft.api_objects":
            self._run.written += values.get("written", ())
            self._run.deleted += values.get("deleted", ())
            if "drift" in values:
                self._run.drift = [*(self._run.drift or ()), *values["drift"]]

    def _note_step(self, values: t.Mapping[str, t.Any]) -> None:
        if begun := values.get("begun"):
            self._path = begun["report_file"] or self._path
            self._cluster = begun["cluster"]
            self._run.playbooks.append(begun["playbook"])
            for home in begun["homes"]:
                if home not in self._homes and is_in_repository(home):
                    self._homes[home] = home_files.Home(home, self._begun_at)
        reported: Reported = values.get("reported", {})
        self._reports.setdefault(self._cluster, {}).update(reported)
        if "changes" in reported:
            self._run.changes += reported["changes"]
            self._run.changed = self._run.changed or bool(self._changed_tasks)
            self._changed_tasks = {}

    def _latest(self, key: t.Literal["findings", "not_checked", "next"]) -> list[Fields]:
        """Return these entries of each cluster's latest report."""
        entries = []
        for cluster, reported in self._reports.items():
            entries += [{"cluster": cluster, **entry} for entry in reported.get(key, ())]
        return entries

    def _write(self) -> None:
        """Write what is known so far, because the run may be killed."""
        if not self._path:
            return
        changes = [*self._run.changes, *self._changed_tasks]
        is_diagnosed = any("findings" in reported for reported in self._reports.values())
        current = dataclasses.replace(
            self._run,
            changed=self._run.changed or bool(changes),
            changes=changes,
            findings=self._latest("findings") if is_diagnosed else None,
            not_checked=self._latest("not_checked"),
            next=self._latest("next"),
        )
        try:
            current.write(self._path)
        except RaftError as exc:
            self._display.warning(str(exc))
