# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for a migration. The steps that change the clusters are in stages.py."""

from __future__ import annotations

from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.text import assignment
from ..._plan import jobs
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs, old_inputs
from ..restore import steps
from ..status import closing
from . import rules
from .clusters import as_restore
from .plan import MigrationPlan


def both_clusters(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> MigrationPlan:
    """Read the old cluster from the inventory. Raise RaftError if the two clusters do not allow a migration."""
    old = old_inputs(inputs)
    if error := rules.inventory_error(old, as_restore(inputs, old)):
        raise RaftError(error)
    jobs.check_home(old, run_module)
    return {"old_plan": dict(old.described()), "all_hosts": [*inputs.wanted, *old.wanted]}


def plan_token(inputs: RunInputs, run_module: RunModule, plan: MigrationPlan) -> MigrationPlan:
    """Find the token that the new cluster accepts after the move, as the playbook restore does."""
    restore_plan = steps.restore(as_restore(inputs, old_inputs(inputs)), run_module, {})
    if not restore_plan["has_token"]:
        raise RaftError(
            f"The data has moved, but {inputs.name} cannot be read with its token. Unseal it if necessary, or set "
            "holdfast_token_file"
        )
    entries: MigrationPlan = {
        "empty_cluster_id": plan.get("empty_cluster_id", ""),
        "migrated_hosts": plan.get("migrated_hosts", []),
        "was_finished": plan.get("was_finished", False),
    }
    return {**restore_plan, **entries}


def check_result(inputs: RunInputs, run_module: RunModule, plan: MigrationPlan) -> ModuleResult:
    """Run the closing check. In check mode, say how to confirm the run, which needs the same variables again."""
    next_steps = []
    if inputs.check_mode and not plan.get("was_finished"):
        confirmation = assignment("confirm", old_inputs(inputs).name)
        next_steps = [NextStep(f"repeat this run without --check, and with -e {confirmation}")]
    return closing.check_result(inputs, run_module, plan, next_steps=next_steps)
