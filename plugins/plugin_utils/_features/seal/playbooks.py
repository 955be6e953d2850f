# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declarations of the playbooks seal and unseal."""

from __future__ import annotations

from ..._plan import validation
from ..._plan.playbook import Home, Lock, Playbook, Repair, Stage, Step
from ..._plan.run_inputs import RunInputs
from . import changes, report, steps

SEAL = Playbook[RunInputs](
    "seal",
    lock=Lock.NEVER,
    home=Home.ANY,
    policies=("seal",),
    steps={"read": Step(steps.warn_of_new_leader, Stage.READ), "report_seal": Step(report.report_seal)},
    sends_secrets=False,
    needs_one_leader=False,
)
UNSEAL = Playbook[RunInputs](
    "unseal",
    lock=Lock.NEVER,
    home=Home.OWN_OR_EMPTY,
    variables=("holdfast_partial",),
    rules=(validation.check_in_service,),
    steps={
        "read": Step(steps.plan_unseal, Stage.READ),
        "check_result": Step(steps.check_unseal),
    },
    sends_secrets=False,
    needs_one_leader=False,
    changes=changes.of_unseal,
    repairs=Repair.SERVERS,
    closes_with_token=False,
)
