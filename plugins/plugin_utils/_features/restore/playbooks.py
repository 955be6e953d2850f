# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declaration of the playbook restore."""

from __future__ import annotations

from ....module_utils._base import overrides
from ..._plan import validation, written_paths, zones
from ..._plan.playbook import Playbook, Stage, Step
from ..._plan.run_inputs import RunInputs
from . import aftermath, attempts, changes, mounts, rules, steps

RESTORE = Playbook[RunInputs](
    "restore",
    variables=(
        "holdfast_allow_ephemeral",
        "holdfast_plugins",
        "holdfast_seal",
        "holdfast_audit",
        "holdfast_postgresql_controller_url",
        "holdfast_leave_sealed",
        "holdfast_snapshot_file",
        "holdfast_snapshot_schedule",
        "holdfast_restore_from",
        "holdfast_restore_shares_file",
        "holdfast_take_over",
        "holdfast_restore_timeout",
        "holdfast_backup",
        "holdfast_convert",
        "holdfast_leave_behind",
        "holdfast_confirm",
    ),
    overrides=(overrides.NEWER_TOKEN, overrides.MISSING_KEYS, overrides.MISSING_PLUGINS, overrides.OLDER_VERSION),
    rules=(
        validation.check_in_service,
        zones.check_active_zone,
        rules.check_snapshot_file,
        rules.check_restore_confirmation,
        rules.check_backup_lasts,
        rules.check_key_storage,
        rules.check_key_encryption,
        validation.check_schedule,
    ),
    policies=("restore",),
    steps={
        "plan": Step(steps.plan_start, Stage.PLAN),
        "find_holder": Step(steps.find_holder),
        "plan_repair": Step(steps.plan_repair, Stage.REVISE),
        "plan_report": Step(steps.plan_report, Stage.REVISE),
        "report_restore": Step(steps.report_restore),
        "begin_restore": Step(attempts.begin_restore),
        "forget_attempt": Step(attempts.forget_attempt),
        "keep_history": Step(attempts.keep_history),
        "require_token": Step(steps.require_token, Stage.REVISE),
        "confirm_mounts": Step(mounts.confirm_mounts),
        "check_result": Step(attempts.check_result),
    },
    written_paths=written_paths.of_restore,
    proves_keys=True,
    changes=changes.of_restore,
    explain_error=aftermath.with_outcome,
)
