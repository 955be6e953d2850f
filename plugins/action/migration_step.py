# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of migration_step: runs one step of the playbook migrate on the controller."""

from __future__ import annotations

import copy
import functools
import typing as t

from ..modules.migration_step import SPEC
from ..plugin_utils._actions.controller import Values, run_for_step
from ..plugin_utils._actions.progress import showing_meters
from ..plugin_utils._features.drill.sandbox_host import SandboxHost
from ..plugin_utils._features.migrate import action as migration
from ..plugin_utils._features.migrate.clusters import Clusters
from ..plugin_utils._features.migrate.plan import MigrationPlan
from ..plugin_utils._plan.connection import RunModule, Target
from ..plugin_utils._plan.plan import Plan
from ..plugin_utils._plan.run_inputs import RunInputs
from .cluster_plan import ActionModule as PlanAction


class ActionModule(PlanAction):
    """Runs the step, and returns the plan for the tasks that follow it."""

    spec: t.ClassVar[Values] = SPEC
    begins_playbooks = False

    def _run(self, task_vars: Values) -> Values:
        # The steps move this action to the controller. Its copy keeps the connection to the task's host.
        self._open_copy = functools.partial(_open_copy, copy.copy(self), task_vars)
        return super()._run(task_vars)

    def _run_step(self, inputs: RunInputs, name: str, plan: Plan, values: Values) -> Values:
        def run(module: Target, tolerate: bool = False, **options: t.Any) -> t.Any:
            self._task.check_mode = migration.in_check_mode(inputs, module)
            return run_for_step(self, values, module, tolerate, **options)

        with showing_meters():
            return migration.run_step(
                inputs, name, t.cast(MigrationPlan, plan), t.cast(RunModule, run), self._open_copy
            )


def _open_copy(action: ActionModule, task_vars: Values, clusters: Clusters, snapshot: str, task: Values) -> Values:
    host = SandboxHost(action, task_vars, location=action._task.args.get("location") or {})
    return migration.open_copy(host, task_vars["inventory_hostname"], action._loader, clusters, snapshot, task)
