# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of migration_step: runs one step of the playbook migrate on the controller."""

from __future__ import annotations

import time
import typing as t

from ansible_collections.holdfast.raft.plugins.action.cluster_plan import ActionModule as PlanAction
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules.migration_step import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Values, run_module
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration.clusters import Clusters
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration.steps import Migration
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult


class ActionModule(PlanAction):
    """Runs the step, and returns the plan for the tasks that follow it."""

    spec: t.ClassVar[Values] = SPEC

    def _run_step(self, plan: Plan, name: str, earlier: PlanResult, values: Values) -> Values:
        cleared: Values = {**earlier, "stopping": [], "starting": [], "said": [], "keys_due": False, "changed": False, "made": time.time()}
        if plan.check_mode and name != "plan":
            return cleared

        def run(module: str, tolerate: bool = False, **options: t.Any) -> Values:
            self._task.check_mode = plan.check_mode and module != "raft_snapshot"  # The report needs a temporary snapshot.
            return run_module(self, values, module, tolerate, **options)

        try:
            migration = Migration(Clusters(plan, run), earlier)
            found = getattr(migration, name)()
        except OSError as exc:
            raise RaftError(f"{exc.filename} cannot be used: {exc.strerror}. Remove the cause, and run again") from exc
        return {**cleared, **found, "changed": migration.changed}
