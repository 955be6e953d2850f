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
  - Shows one line for each play, the output of M(ansible.builtin.debug) tasks, differences with C(--diff), and failures.
  - The C(make) targets in a checkout use this callback unless C(VERBOSE=1) is set.
requirements:
  - Set as C(stdout_callback), or in the environment as C(ANSIBLE_STDOUT_CALLBACK=holdfast.raft.brief).
"""

import typing as t

from ansible.plugins.callback import CallbackBase


class CallbackModule(CallbackBase):
    """A callback that writes brief output to the terminal in Ansible's colours."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "holdfast.raft.brief"

    def __init__(self) -> None:
        super().__init__()
        self._announced = ""

    def v2_playbook_on_play_start(self, play: t.Any) -> None:
        """Remember the play's name. It is printed with the first task, so that plays without hosts print nothing."""
        self._announced = play.get_name().strip()

    def v2_playbook_on_task_start(self, task: t.Any, is_conditional: bool) -> None:
        if self._announced:
            self._display.display(f"- {self._announced}", color="green")
            self._announced = ""

    def v2_runner_on_ok(self, result: t.Any) -> None:
        if result._task.action in ("debug", "ansible.builtin.debug") and "msg" in result._result:
            said = result._result["msg"]
            for line in said if isinstance(said, list) else str(said).splitlines():
                self._display.display(str(line))

    def v2_on_file_diff(self, result: t.Any) -> None:
        found = result._result.get("diff")
        if found and result._result.get("changed"):
            self._display.display(self._get_diff(found))

    def v2_runner_on_failed(self, result: t.Any, ignore_errors: bool = False) -> None:
        if not ignore_errors:
            self._failed("failed", result)

    def v2_runner_on_unreachable(self, result: t.Any) -> None:
        self._failed("cannot be reached", result)

    def v2_runner_item_on_failed(self, result: t.Any) -> None:
        self._failed("failed", result)

    def _failed(self, what: str, result: t.Any) -> None:
        found = result._result
        text = found.get("msg") or found.get("censored") or "no reason was given"
        more = [str(found[name]).strip() for name in ("module_stderr", "stderr") if str(found.get(name) or "").strip()]
        self._display.display(f"{result._host.get_name()}: {result._task.get_name().strip()}: {what}", color="red")
        self._display.display("\n".join([str(text), *more]), color="red")
