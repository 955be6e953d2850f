# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook drill."""

from __future__ import annotations

from ....module_utils._base import overrides
from ..._plan import validation
from ..._plan.inventory.variables import RELEASE_VARIABLES
from ..._plan.playbook import Home, Lock, Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from . import rules, steps

DRILL = Playbook[RunInputs](
    "drill",
    lock=Lock.IN_AWX,
    home=Home.OWN_OR_EMPTY,
    overrides=(overrides.DIFFERENCES, overrides.POSSIBLE_DIFFERENCES),
    variables=(
        *RELEASE_VARIABLES,
        "holdfast_node_archive",
        "holdfast_seal",
        "holdfast_extras",
        "holdfast_plugins",
        "holdfast_snapshot_file",
        "holdfast_snapshot_schedule",
        "holdfast_restore_shares_file",
        "holdfast_restore_timeout",
        "holdfast_drill_host",
        "holdfast_drill_from",
    ),
    rules=(rules.check_drill, validation.check_schedule),
    steps={"read": Step(steps.read_drill, Stage.READ), "plan": Step(steps.plan_drill, Stage.PLAN)},
    sends_secrets=False,
    needs_one_leader=False,
)
