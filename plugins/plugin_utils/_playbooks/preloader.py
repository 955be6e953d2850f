# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The callback that imports a run's feature in Ansible's main process. See decision 35."""

from __future__ import annotations

import contextlib
import gc
import sys
import typing as t

from ansible.plugins.callback import CallbackBase

PLAN_ACTION = "holdfast.raft.cluster_plan"
NODE_ACTION = "ansible_collections.holdfast.raft.plugins.action.holdfast_node"


class Preloader(CallbackBase):  # type: ignore[misc]
    """Imports the code of a task before its worker starts, so that all later workers inherit it."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "holdfast_preload"
    CALLBACK_NEEDS_ENABLED = False

    _playbook_name = ""
    _module_count = 0

    def v2_playbook_on_task_start(self, task: t.Any, is_conditional: bool) -> None:
        # The imports would fail on an old ansible-core, which the first of our plays has refused by now.
        # pylint: disable=import-outside-toplevel
        if task.action == PLAN_ACTION:
            self._preload_step(task)
        elif task.action.startswith("holdfast.raft."):
            from .._ansible.preloading import preload_module

            preload_module(task.action)
        else:
            return
        if len(sys.modules) > self._module_count:
            self._module_count = len(sys.modules)
            gc.freeze()  # The garbage collector would visit the new modules again and again, also at the exit.

    def _preload_step(self, task: t.Any) -> None:
        # pylint: disable=import-outside-toplevel
        from ...module_utils._base.errors import RaftError
        from .._ansible.preloading import import_after_next_fork, import_pending
        from .declarations import FEATURES, find_playbook, find_step

        # The arguments are not templated yet. A task without a name continues the latest playbook.
        planned_playbook = task.get_play().get_vars().get("_hf_playbook")
        if planned_playbook:  # steps/plan.yml goes on to inspect the hosts.
            import_after_next_fork(NODE_ACTION)
        for name in (planned_playbook, task.args.get("playbook")):
            if str(name) in FEATURES:
                self._playbook_name = str(name)
        step = task.args.get("step", "read")
        with contextlib.suppress(RaftError):  # The task reports an unknown name.
            find_step(find_playbook(self._playbook_name), step)
        if step != "read":  # The other steps call the servers themselves.
            import_pending()
