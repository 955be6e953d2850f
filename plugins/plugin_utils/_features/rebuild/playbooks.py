# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook rebuild."""

from __future__ import annotations

from ....module_utils._base import overrides
from ..._plan import validation, written_paths
from ..._plan.playbook import Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..restore.playbooks import RESTORE
from ..restore.steps import find_holder
from ..servers.playbooks import BUILD, BUILD_RULES
from ..status.playbooks import STATUS
from . import steps

REBUILD = Playbook[RunInputs](
    "rebuild",
    variables=("holdfast_snapshot_file", "holdfast_restore_from", "holdfast_take_over", "holdfast_confirm"),
    includes=(BUILD, RESTORE, STATUS),
    overrides=(overrides.SNAPSHOT_SEAL, overrides.MISSING_PLUGINS, overrides.OLDER_VERSION),
    rules=(steps.check_rebuild, steps.check_source, *BUILD_RULES, validation.check_token_password),
    has_limit_rule=True,
    policies=("members", "status"),
    steps={
        "plan": Step(steps.choose_snapshot, Stage.PLAN),
        "find_holder": Step(find_holder),
        "plan_phases": Step(steps.plan_phases, Stage.REVISE),
        "check_empty": Step(steps.check_empty),
        "start_history": Step(steps.start_history),
    },
    written_paths=written_paths.of_new_cluster,
    needs_one_leader=False,
)
