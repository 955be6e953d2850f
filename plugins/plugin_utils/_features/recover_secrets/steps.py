# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The plan for a recovery of secrets."""

from __future__ import annotations

from ..._plan.modules import RunModule
from ..._plan.run_inputs import RunInputs
from ..drill.plan import DrillPlan
from ..drill.steps import plan_sandbox
from .rules import time_limit


def plan_recovery(inputs: RunInputs, run_module: RunModule, plan: DrillPlan) -> DrillPlan:
    """Plan the recovery of items. A snapshot that the workflow has just saved would lack a deleted secret."""
    before = time_limit(inputs.variables)
    return plan_sandbox(inputs, run_module, plan, workflow_snapshot="", before=before)
