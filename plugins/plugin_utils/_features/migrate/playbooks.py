# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook migrate."""

from __future__ import annotations

from ..._plan import validation, written_paths
from ..._plan.playbook import Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..restore import steps as restore
from ..restore.playbooks import RESTORE
from . import changes, steps

MIGRATE = Playbook[RunInputs](
    "migrate",
    variables=(
        "holdfast_audit",
        "holdfast_restore_timeout",
        "holdfast_leave_behind",
        "holdfast_migrate_from",
        "holdfast_back",
        "holdfast_confirm",
    ),
    includes=(RESTORE,),
    rules=(validation.check_schedule,),
    has_limit_rule=True,
    steps={
        "read": Step(steps.both_clusters, Stage.READ),
        "report_restore": Step(restore.report_restore),
        "plan_token": Step(steps.plan_token, Stage.REVISE),
        "check_result": Step(steps.check_result),
    },
    written_paths=written_paths.of_migration,
    proves_keys=True,
    changes=changes.of_migration,
)
