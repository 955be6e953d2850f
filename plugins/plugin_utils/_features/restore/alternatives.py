# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The commands that restore a snapshot by its name: the chosen one, or one that `latest` has passed over."""

from __future__ import annotations

import os
import typing as t

from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.text import playbook_arguments
from ..._plan import command_line
from ..._plan.run_inputs import RunInputs

# The variables that a dry run has for the sake of its real run. Other printed commands leave them out.
OF_ONE_RESTORE = (
    "restore_shares_file",
    "take_over",
    "convert",
    "leave_behind",
    "leave_sealed",
    "backup",
    "restore_timeout",
    "override",
)


def real_run(inputs: RunInputs, snapshot: str, **variables: str) -> NextStep:
    """Return the command that does what this dry run has shown, with exactly that snapshot."""
    for name in OF_ONE_RESTORE:
        value = inputs.variables.value(f"holdfast_{name}")
        if value not in (None, "", []):
            variables[name] = ",".join(map(str, value)) if isinstance(value, list) else str(value)
    return NextStep(_command(inputs, inputs.playbook.name, snapshot, variables))


def describe(inputs: RunInputs, passed_over: t.Mapping[str, str], playbook: str, **variables: str) -> list[str]:
    """Add to each note the command that takes its snapshot, which is a name at the target or a controller's path."""
    warnings = []
    for snapshot, note in passed_over.items():
        command = _command(inputs, playbook, snapshot, variables)
        warnings.append(f"{note}. If clients have used the other side: {command}")
    return warnings


def _command(inputs: RunInputs, playbook: str, snapshot: str, variables: t.Mapping[str, str]) -> str:
    source = {"snapshot_file" if os.path.isabs(snapshot) else "restore_from": snapshot}
    return command_line.for_this_inventory(playbook_arguments(playbook, **variables, **source), inputs.variables)
