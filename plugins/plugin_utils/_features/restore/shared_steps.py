# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of every playbook that restores a snapshot."""

from __future__ import annotations

from ..._plan.playbook import Stage, Step
from ..._plan.run_inputs import RunInputs
from . import standbys

STEPS: dict[str, Step[RunInputs]] = {
    "preview_reseal": Step(standbys.preview_reseal, explains_errors=False),
    "reseal_standbys": Step(standbys.reseal_standbys, explains_errors=False),
    "wait_for_standby": Step(standbys.wait_for_standby, explains_errors=False),
    "warn_of_standbys": Step(standbys.warn_of_standbys),
    "plan_standby_restarts": Step(standbys.plan_standby_restarts, Stage.REVISE),
}
