# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps with which snapshot_schedule finishes a restore that has stopped for a new login."""

from __future__ import annotations

import dataclasses

from ..._plan import restore_record
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs


def find_restore(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Return whether the restored data still needs its snapshot."""
    attempt = restore_record.read(inputs)
    return {"awaits_snapshot": bool(attempt and attempt.awaits_login)}


def finish_restore(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Forget the restore, unless its standbys still need a restart."""
    attempt = restore_record.read(inputs)
    if attempt and attempt.needs_warning:
        return {"warnings": restore_record.write(inputs, dataclasses.replace(attempt, awaits_login=False))}
    return {"warnings": restore_record.remove(inputs)}
