# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declarations of the playbooks snapshot and snapshot_schedule."""

from __future__ import annotations

from ....module_utils._base import overrides
from ..._plan import written_paths
from ..._plan.playbook import Lock, Playbook, Repair, Stage, Step
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import SCHEDULE_RULES
from . import after_restore, changes, job_tokens, rules, steps

SNAPSHOT = Playbook[RunInputs](
    "snapshot",
    lock=Lock.IN_AWX,
    variables=(
        "holdfast_allow_ephemeral",
        "holdfast_postgresql_controller_url",
        "holdfast_snapshot_file",
        "holdfast_snapshot_keep",
    ),
    overrides=(overrides.OVERWRITE_FILE,),
    policies=("snapshot",),
    steps={"plan": Step(steps.snapshot, Stage.PLAN), "report_snapshot": Step(steps.report_snapshot)},
    first_step="plan",
    written_paths=written_paths.of_snapshot,
    sends_secrets=False,
)
SNAPSHOT_SCHEDULE = Playbook[RunInputs](
    "snapshot_schedule",
    variables=("holdfast_snapshot_schedule",),
    rules=(rules.check_schedule_is_set, *SCHEDULE_RULES),
    steps={
        "check_token": Step(job_tokens.check_schedule),
        "find_restore": Step(after_restore.find_restore),
        "finish_restore": Step(after_restore.finish_restore),
    },
    changes=changes.of_schedule,
    repairs=Repair.FILES,
    closes_with_token=False,
)
