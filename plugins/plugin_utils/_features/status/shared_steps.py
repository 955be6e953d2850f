# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of every playbook that read the inventory, and report the state and the result."""

from __future__ import annotations

from ..._plan.modules import RunModule
from ..._plan.plan import Plan
from ..._plan.playbook import Stage, Step
from ..._plan.run_inputs import RunInputs
from . import closing, reminders, show, successors


def _add_nothing(_inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> Plan:
    return {}


STEPS: dict[str, Step[RunInputs]] = {
    "read": Step(_add_nothing, Stage.READ),
    "check_successors": Step(successors.check_successors),
    "show": Step(show.show_and_record),
    "check_result": Step(closing.check_result),
    "record_reminders": Step(reminders.record),
}
