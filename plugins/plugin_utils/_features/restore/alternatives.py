# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The warnings of the snapshots that `latest` has passed over."""

from __future__ import annotations

import os
import typing as t

from ....module_utils._base.text import playbook_arguments
from ..._plan import command_line
from ..._plan.run_inputs import RunInputs


def describe(inputs: RunInputs, passed_over: t.Mapping[str, str], playbook: str, **variables: str) -> list[str]:
    """Add to each note the command that takes its snapshot, which is a name at the target or a controller's path."""
    warnings = []
    for snapshot, note in passed_over.items():
        source = {"snapshot_file" if os.path.isabs(snapshot) else "restore_from": snapshot}
        command = command_line.for_this_inventory(playbook_arguments(playbook, **variables, **source), inputs.variables)
        warnings.append(f"{note}. If clients have used the other side: {command}")
    return warnings
