# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbooks configure and policies before any server is contacted."""

from __future__ import annotations

from ....module_utils._base.errors import RaftError
from ....module_utils._features.configure import entries, misplaced, pruning
from ....module_utils._features.configure.ignored import Ignored
from ..._plan.run_inputs import RunInputs


def check_config(inputs: RunInputs) -> str:
    """Refuse an invalid holdfast_config, or an invalid list of paths for it."""
    if not inputs.applies_config:
        return ""
    variable = "holdfast_config"
    try:
        for entry in entries.parse(inputs.variables.value(variable) or []):
            if entry.is_mount:
                misplaced.check_mount(entry)
        variable = "holdfast_config_drift_ignore"
        Ignored.parse(inputs.variables.names(variable))
        variable = "holdfast_config_prune"
        paths = pruning.parse(inputs.variables.names(variable))
    except RaftError as exc:
        return f"Nothing was changed, because {variable} is invalid: {exc}"
    if paths and not inputs.variables.has_list("holdfast_config"):
        return (
            f"holdfast_config is not set, so holdfast_config_prune would delete everything below {', '.join(paths)}. "
            "Nothing was changed. If you want that, set holdfast_config to []"
        )
    return ""


def check_config_is_set(inputs: RunInputs) -> str:
    """Refuse configure without a configuration. It would report success for a misplaced variable."""
    if inputs.variables.has_list("holdfast_config"):
        return ""
    return (
        f"holdfast_config is not set for the group {inputs.group}, so there is nothing to apply; "
        "see docs/use/configure.md"
    )
