# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbooks clean and decommission before any server is contacted."""

from __future__ import annotations

import os

from ....module_utils._base.text import assignment
from ..._plan import jobs
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given


def check_old_keys_directory(inputs: RunInputs) -> str:
    """Refuse to keep the keys of old snapshots in a job, or in holdfast_state_dir, which goes with the cluster."""
    paths = inputs.paths
    if jobs.persists(paths.keys.shares_file) or jobs.persists(paths.seal_key):
        if error := jobs.lost_key_error(paths.old_keys):
            return f"{error}. Nothing was changed"
    if not paths.state or not f"{paths.old_keys}/".startswith(f"{paths.state}/"):
        return ""
    return (
        f"{paths.old_keys} would go with holdfast_state_dir; nothing was changed. Move it, and name it in "
        "holdfast_old_keys_dir"
    )


def check_clean_confirmation(inputs: RunInputs) -> str:
    """Refuse to delete a cluster's data unless holdfast_clean is its name. An inventory of test clusters may set it."""
    if inputs.variables.text("holdfast_clean") == inputs.name:
        return ""
    confirmation = assignment("clean", inputs.name)
    return f"All data of the cluster {inputs.name} would be lost; to confirm, set {confirmation}"


def check_decommission_confirmation(inputs: RunInputs) -> str:
    """Refuse to decommission a cluster unless holdfast_confirm is its name."""
    risk = f"The cluster {inputs.name} would be gone for good; nothing was changed."
    return inputs.confirmation_error(risk, dry_run_needs_it=True)


def check_snapshot_directory(inputs: RunInputs) -> str:
    """Refuse to remove a cluster whose snapshots would be deleted with holdfast_state_dir."""
    paths = inputs.paths
    if not paths.state:
        return ""
    directories = set()
    if os.path.exists(paths.snapshots):
        directories.add(paths.snapshots)
    if inputs.variables.flag("holdfast_backup", True):
        snapshot_file = snapshot_given(inputs)
        directories.add(os.path.dirname(snapshot_file) if snapshot_file else paths.snapshots)
    lost = [f"{path}/" for path in sorted(directories) if f"{path}/".startswith(f"{paths.state}/")]
    if not lost:
        return ""
    return (
        f"The snapshots in {' and '.join(lost)} would go with holdfast_state_dir, which is removed as a whole; nothing "
        "was changed. Move them, and name another place with holdfast_snapshot_dir"
    )
