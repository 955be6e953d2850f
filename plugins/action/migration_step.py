# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of migration_step: runs one step of the playbook migrate on the controller."""

from __future__ import annotations

import copy
import functools
import os
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.action.cluster_plan import ActionModule as PlanAction
from ansible_collections.holdfast.raft.plugins.module_utils._drill.report import FAILED, PASSED
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.modules.migration_step import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils import _drill_inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Values, run_module
from ansible_collections.holdfast.raft.plugins.plugin_utils._migration.clusters import Clusters
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._sandbox_host import SandboxHost
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps.migrate_stages import Migration

WRITING_TEMPORARY_FILES = ("raft_snapshot", "migration_convert", "migration_proof")  # The report needs them in check mode too.


class ActionModule(PlanAction):
    """Runs the step, and returns the plan for the tasks that follow it."""

    spec: t.ClassVar[Values] = SPEC

    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        # The steps move this action to the controller. Its copy keeps the connection to the task's host.
        self._open_copy = functools.partial(_open_copy, copy.copy(self), task_vars or {})
        return super().run(tmp, task_vars)

    def _run_step(self, plan: Plan, name: str, earlier: PlanResult, values: Values) -> Values:
        lists: Values = {key: [] for key in ("stopping", "starting", "rejoining", "said")}
        cleared: Values = {**earlier, **lists, "keys_due": False, "changed": False, "made": time.time()}
        if plan.check_mode and name != "plan":
            return cleared

        def run(module: str, tolerate: bool = False, **options: t.Any) -> Values:
            self._task.check_mode = plan.check_mode and module not in WRITING_TEMPORARY_FILES
            return run_module(self, values, module, tolerate, **options)

        migration = Migration(Clusters(plan, run), earlier, self._open_copy)
        found = getattr(migration, name)()
        return {**cleared, **found, **migration.plays(), "changed": migration.changed}


def _open_copy(action: ActionModule, task_vars: Values, clusters: Clusters, snapshot: str, task: Values) -> Values:
    """Open a snapshot in a sandbox on the task's host, and return the inventory of that copy. Raise Refused if that is impossible here."""
    new, name = clusters.new, task_vars["inventory_hostname"]
    host = SandboxHost(action, task_vars, location=action._task.args.get("location") or {})
    host.require("bwrap", check_mode=new.check_mode)
    sources = {
        "shares_file": clusters.keys,
        "shares_command": [],
        "static_seal": (new.variables.value("holdfast_seal") or {}).get("static") or {},
        "seal_key_files": [new.paths.seal_key, new.paths.previous_seal_key],
    }
    found = host.run(
        snapshot,
        cluster=new.name,
        snapshot=os.path.basename(snapshot),
        timeout=new.variables.number("holdfast_restore_timeout", 600),
        inside="_migration.copy",
        task=task,
        **_drill_inputs.keys(action._loader, sources),
    )
    if found["verdict"] != PASSED:
        raise (RaftError if found["verdict"] == FAILED else Refused)(f"on {name}, {found['reason']}")
    return dict(found["result"])
