# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The order of the checks around a planning step."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._ephemeral import in_execution_environment
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import installed, jobs
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan, RunModule
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import step

PLANNING_STEPS = ("read", "plan", "verify")  # These steps return a new plan. The other steps use the existing one.
WITHOUT_READ_STEP = ("snapshot", "status", "upgrade")


def is_first_step(playbook: str, name: str, earlier: PlanResult) -> bool:
    """Return whether a step begins its playbook. The earlier plan may be from another import of the same playbook."""
    if name == "read" or (name == "plan" and playbook in WITHOUT_READ_STEP):
        return True
    return name in PLANNING_STEPS and earlier.get("playbook") != playbook


def run_step(
    plan: Plan,
    name: str,
    earlier: PlanResult,
    run_module: RunModule,
    generated: t.Collection[str] = (),
    unseen_settings: str = "",
) -> dict[str, t.Any]:
    """Run a step with its checks, and return its result. Raise RaftError if the playbook must stop.

    `generated` has the files that the inventory's lookups have created. `unseen_settings` describes the user's settings
    that this playbook does not get.
    """
    if name in ("read", "plan"):
        # This comes first, because describing the servers also templates the variables that this playbook does not use.
        jobs.check_generated(plan, run_module, generated)
        if plan.playbook not in jobs.NOT_APPLYING:
            installed.check_generated(plan, generated)
        jobs.check_home(plan, run_module)
    # Later steps do not validate again, because the run itself changes the files that are checked.
    if is_first_step(plan.playbook, name, earlier):
        if error := first_error(plan):
            raise RaftError(error)
        installed.check(plan, installed.written_by_playbook(plan))
    if (plan.playbook, name) == ("build", "plan"):
        _check_new_cluster(plan, run_module, unseen_settings)

    function = step(plan.playbook, name)
    result = dict(function(plan, run_module, earlier)) if function else {}

    if name == "plan" and result.get("seal_key_due"):
        installed.check(plan, [plan.seal_key])
    if name == "plan" and in_execution_environment():
        jobs.check_planned_keys(plan, t.cast(PlanResult, result))
        jobs.mark_new_home(plan, run_module, t.cast(PlanResult, result))
    if name == "show" and not result["key_fault"]:
        jobs.mark_home(plan, run_module)
    if name in PLANNING_STEPS:
        return {"versions": earlier.get("versions", []), **plan.described(), **result}
    return result


def _check_new_cluster(plan: Plan, run_module: RunModule, unseen_settings: str) -> None:
    """Raise RaftError for the mistakes that stop a new cluster, and of which an existing one is only warned."""
    if unseen_settings:
        error = f"{unseen_settings}. A new cluster is not built without them, so nothing was changed"
    else:
        error = installed.write_error(plan, installed.written_for_new_cluster(plan))
    if error and not jobs.cluster_exists(plan, run_module):
        raise RaftError(error)
