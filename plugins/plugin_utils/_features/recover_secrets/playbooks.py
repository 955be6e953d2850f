# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook recover_secrets."""

from __future__ import annotations

from ..._plan import validation
from ..._plan.playbook import Home, Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..drill import steps as drill
from ..drill.playbooks import DRILL
from ..drill.rules import check_drill
from . import changes, rules, steps

RECOVER_SECRETS = Playbook[RunInputs](
    "recover_secrets",
    home=Home.OWN_OR_EMPTY,
    variables=(
        "holdfast_items",
        "holdfast_items_overwrite",
        "holdfast_items_to",
        "holdfast_items_before",
        "holdfast_items_max_snapshots",
    ),
    includes=(DRILL,),
    rules=(rules.check_items, check_drill, validation.check_schedule),
    steps={"read": Step(drill.read_recovery, Stage.READ), "plan": Step(steps.plan_recovery, Stage.PLAN)},
    sends_secrets=False,
    changes=changes.of_secret_recovery,
)
