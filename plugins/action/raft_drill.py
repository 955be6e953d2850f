# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of raft_drill: sends the controller's keys and files to the host, with the drill's program."""

from __future__ import annotations

import functools

from ..modules.raft_drill import SPEC
from ..plugin_utils._actions.controller import Action, Templated, Values
from ..plugin_utils._features.drill.action import run_drill
from ..plugin_utils._features.drill.sandbox_host import SandboxHost
from ..plugin_utils._plan.inventory.values import RunVariables


class ActionModule(Action):
    """Runs a drill on the task's host. Every failure comes with a report."""

    def _run(self, task_vars: Values) -> Values:
        sources = [["path", "schedule"]]
        _result, options = self.validate_argument_spec(
            argument_spec=SPEC, required_one_of=sources, mutually_exclusive=sources
        )
        host_options = {name: options[name] for name in ("location", "python", "package")}
        connect = functools.partial(SandboxHost, self, task_vars, **host_options)
        variables = RunVariables(Templated(task_vars, self._templar.template))
        name = task_vars["inventory_hostname"]
        return run_drill(options, name, connect, variables, self._loader, self._task.check_mode)
