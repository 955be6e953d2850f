# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The callback that collects a run's result from its tasks. See decision 69."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ansible.errors import AnsibleError
from ansible.plugins.callback import CallbackBase
from ansible.template import Templar

from ...module_utils._base.ephemeral import is_in_repository
from ...module_utils._base.errors import RaftError
from .._ansible import run_state
from .._ansible.result_channel import CHANNEL
from .._ansible.task_results import Result, error_of, is_ours, name_of
from .._plan import home_files, result_file
from .._plan.inventory.values import absolute
from .._plan.result_file import Fields, Reported, RunResult

STATISTICS = "holdfast_result_"


class Collector(CallbackBase):  # type: ignore[misc]
    """Writes holdfast_report_file after each task, and names the changed files of the repository at the end."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "holdfast_result"
    CALLBACK_NEEDS_ENABLED = False

    def __init__(self) -> None:
        super().__init__()
        CHANNEL.open()
        self._files_left = len(run_state.cli_option("args") or ())  # of the command line
        self._run = RunResult(check_mode=bool(run_state.cli_option("check")))
        self._path = ""
        self._is_our_play = False
        self._cluster = ""
        self._homes: dict[str, home_files.Home] = {}
        self._changed_tasks: dict[str, None] = {}  # the names of those that no report has described
        self._failed_items: dict[str, list[t.Mapping[str, t.Any]]] = {}  # of each host's current task
        self._reports: dict[str, Reported] = {}  # the latest about each cluster
        self._summary_warnings: dict[int, list[str]] = {}  # of each playbook's latest summary, by its number

    def v2_playbook_on_start(self, playbook: t.Any) -> None:
        """Replace the earlier result now, because our first task may never run."""
        self._files_left -= 1
        self._path = self._path or _named_path(playbook)
        self._write()

    def v2_playbook_on_play_start(self, play: t.Any) -> None:
        self._receive()
        self._is_our_play = is_ours(play)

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
        self._receive()
        has_failed = any(stats.failures.values()) or any(stats.dark.values())
        self._run.failed = has_failed or self._files_left > 0
        if not has_failed:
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
        """Add what a task has sent, and for a task of our playbooks also Ansible's warnings and its change."""
        if self._is_our_play:
            self._run.warnings += result.warnings
            if result.is_changed:
                self._changed_tasks[name_of(result.task)] = None
        self._receive()

    def _receive(self) -> None:
        for kind, data in CHANNEL.receive():
            if kind == "begun":
                self._note_beginning(data)
            elif kind == "reported":
                self._note_report(data)
            elif kind == "warning":
                self._run.warnings.append(data)
            elif kind == "summary_warnings":
                self._summary_warnings[len(self._run.playbooks)] = data
            elif kind == "objects" and self._is_our_play:
                self._note_objects(data)

    def _note_beginning(self, begun: Fields) -> None:
        self._path = begun["report_file"] or self._path
        self._cluster = begun["cluster"]
        self._run.playbooks.append(begun["playbook"])
        for home in begun["homes"]:
            if home not in self._homes and is_in_repository(home):
                self._homes[home] = home_files.Home(home, result_file.STARTED_AT)

    def _note_report(self, reported: Reported) -> None:
        self._reports.setdefault(self._cluster, {}).update(reported)
        if "changes" in reported:
            self._run.changes += reported["changes"]
            self._run.changed = self._run.changed or bool(self._changed_tasks)
            self._changed_tasks = {}

    def _note_objects(self, objects: Fields) -> None:
        self._run.written += objects.get("written", ())
        self._run.deleted += objects.get("deleted", ())
        if "drift" in objects:
            self._run.drift = [*(self._run.drift or ()), *objects["drift"]]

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
        warnings = list(self._run.warnings)
        for summary_warnings in self._summary_warnings.values():
            warnings += summary_warnings
        current = dataclasses.replace(
            self._run,
            changed=self._run.changed or bool(changes),
            changes=changes,
            warnings=list(dict.fromkeys(warnings)),
            findings=self._latest("findings") if is_diagnosed else None,
            not_checked=self._latest("not_checked"),
            next=self._latest("next"),
        )
        try:
            current.write(self._path)
        except RaftError as exc:
            self._display.warning(str(exc))


def _named_path(playbook: t.Any) -> str:
    """Return the path that the command line or an import names, or "" if only a task can evaluate it."""
    for play in filter(is_ours, playbook.get_plays()):
        variables = {**play.get_vars(), **run_state.variable_manager(play).extra_vars}
        if result_file.VARIABLE in variables:
            with contextlib.suppress(AnsibleError):
                templar = Templar(playbook.get_loader(), variables)
                return absolute(str(templar.template(variables[result_file.VARIABLE]) or ""))
    return ""
