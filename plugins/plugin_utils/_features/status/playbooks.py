# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook status."""

from __future__ import annotations

from ..._plan import validation, zones
from ..._plan.playbook import Home, Lock, Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from . import steps

STATUS = Playbook[RunInputs](
    "status",
    lock=Lock.NEVER,
    home=Home.ANY,
    variables=(
        "holdfast_data_dir",
        "holdfast_snapshot_schedule",
        "holdfast_status_fail",
        "holdfast_status_preview",
        "holdfast_certificate_days",
    ),
    rules=(validation.check_schedule, zones.check_active_zone),
    policies=("status",),
    steps={"plan": Step(steps.status, Stage.PLAN)},
    first_step="plan",
    sends_secrets=False,
    diagnoses=True,
    needs_one_leader=False,
)
