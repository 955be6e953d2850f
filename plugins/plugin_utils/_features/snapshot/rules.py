# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbooks snapshot and snapshot_schedule before any server is contacted."""

from __future__ import annotations

from ..._plan.run_inputs import RunInputs


def check_schedule_is_set(inputs: RunInputs) -> str:
    """Refuse snapshot_schedule without a schedule. It would report success for a misplaced variable."""
    if inputs.schedule_state:
        return ""
    return (
        f"holdfast_snapshot_schedule is not set for the group {inputs.group}. Set it, or set it to false to remove the "
        "timers"
    )
