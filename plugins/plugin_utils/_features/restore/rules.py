# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbook restore before any server is contacted."""

from __future__ import annotations

import glob
import os

from ....module_utils._base import secret_files
from ....module_utils._cluster.backup.names import SnapshotName
from ..._plan import jobs
from ..._plan.inventory.values import absolute
from ..._plan.run_inputs import RunInputs
from ..._plan.validation import snapshot_given, time_error
from ..servers import version_change


def check_snapshot_file(inputs: RunInputs) -> str:
    """Refuse a restore without a snapshot file.

    In an AWX workflow, the file that an earlier job saved is the default.
    """
    if inputs.variables.text("holdfast_restore_from"):
        return check_stored_snapshot(inputs)
    path = snapshot_given(inputs) or absolute(inputs.variables.text("holdfast_result_snapshot"))
    if path and os.path.isfile(path):
        return ""
    message = "Name the file of a snapshot: -e holdfast_snapshot_file=FILE"
    if path:
        message = f"There is no file {path} on this controller; nothing was restored. {message}"
    if newest := _newest_on_controller(inputs):
        message += f". The newest here is {newest}"
    if inputs.schedule_state == "present":
        message += ". For a scheduled snapshot, use -e holdfast_restore_from=latest"
    return message


def _newest_on_controller(inputs: RunInputs) -> str:
    """Return the path of the cluster's snapshot or dump with the latest time in its name, or an empty string."""
    ending = "dump" if inputs.in_database else "snap"
    times = {}
    for path in glob.glob(f"{glob.escape(inputs.paths.snapshots)}/{glob.escape(inputs.name)}-*.{ending}"):
        name = SnapshotName.parse(os.path.basename(path), ending)
        times[path] = name.time if name else 0
    return max(times, key=lambda path: (times[path], path), default="")


def check_stored_snapshot(inputs: RunInputs) -> str:
    """Refuse a holdfast_restore_from that cannot mean a snapshot at the schedule's target."""
    wanted = inputs.variables.text("holdfast_restore_from")
    keys = inputs.variables.path("holdfast_restore_shares_file")
    if snapshot_given(inputs):
        return (
            "holdfast_restore_from and holdfast_snapshot_file both name a snapshot; nothing was restored. Set only one "
            "of them"
        )
    if not inputs.schedule:
        return (
            "holdfast_restore_from needs the target in holdfast_snapshot_schedule, which is not set. Nothing was "
            "restored"
        )
    if "/" in wanted:  # Any other mistake is refused later, with a list of the stored snapshots.
        return (
            "holdfast_restore_from must be latest, a time, the ID of a cluster or a history, or a stored name such as "
            f"{inputs.name}-1a2b3c4d-20260101T020000Z.snap, and not {wanted}. Nothing was restored. For a file on the "
            "controller, use holdfast_snapshot_file"
        )
    if keys and not os.path.exists(keys):
        return f"There is no file {keys} on this controller; nothing was restored"
    return time_error(inputs, "holdfast_restore_from")


def check_backup_lasts(inputs: RunInputs) -> str:
    """Refuse a restore in a CI job that would lose the only copy of the replaced data."""
    if inputs.variables.flag("holdfast_backup", True) and (obstacle := version_change.ci_obstacle(inputs)):
        return (
            f"Nothing was restored, because the present data is saved first: {obstacle}. To do without it, set "
            "holdfast_backup=false, or holdfast_allow_ephemeral for a throw-away cluster"
        )
    return ""


def check_restore_confirmation(inputs: RunInputs) -> str:
    """Refuse a restore if holdfast_confirm names another cluster. The confirmation itself is optional."""
    confirmed = inputs.variables.text("holdfast_confirm")
    if confirmed in ("", inputs.name):
        return ""
    return f"This is the cluster {inputs.name}, not {confirmed}; nothing was restored."


def check_key_storage(inputs: RunInputs) -> str:
    """Refuse to store the snapshot's keys on ephemeral storage. After the restore they are the only valid keys."""
    if not inputs.variables.text("holdfast_restore_shares_file"):
        return ""
    error = jobs.lost_key_error(inputs.paths.keys.shares_file, inputs.paths.old_keys)
    return f"{error}. Nothing was restored" if error else ""


def check_key_encryption(inputs: RunInputs) -> str:
    """Refuse to replace an encrypted key file by plain keys if this run could not encrypt them."""
    replacement = inputs.variables.path("holdfast_restore_shares_file")
    if not replacement or secret_files.is_encrypted(replacement):
        return ""
    error = secret_files.encryption_error(inputs.paths.keys.shares_file)
    return f"{error}. Nothing was restored" if error else ""
