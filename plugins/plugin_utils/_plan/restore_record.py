# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's record of a restore that has not finished.

It only improves messages, so the functions that change it return warnings instead of raising errors.
"""

from __future__ import annotations

import dataclasses
import json
import math
import os
import time

from ...module_utils._base import durable
from ...module_utils._cluster.backup import names
from . import changes
from .plan import Plan
from .run_inputs import RunInputs


@dataclasses.dataclass(frozen=True)
class Attempt:
    """A restore of `snapshot` that has not finished, with the backup, the ID and the lineage from before it.

    If `needs_warning` is None, the backup decides: a restore changes nothing until it has saved that.
    With `awaits_login`, the data is restored, and the run had no token to store a snapshot of it.
    """

    snapshot: str
    backup_name: str
    cluster_id: str
    lineage: list[str]
    needs_warning: bool | None = None
    awaits_login: bool = False


def path_of(inputs: RunInputs) -> str:
    return f"{inputs.paths.snapshots}/.unfinished-restore-{names.file_safe(inputs.name)}"


def backup_of(inputs: RunInputs, attempt: Attempt) -> str:
    return os.path.join(inputs.paths.snapshots, attempt.backup_name)


def read(inputs: RunInputs) -> Attempt | None:
    try:
        with open(path_of(inputs), encoding="utf-8") as stream:
            return Attempt(**json.load(stream))
    except (OSError, ValueError, TypeError):
        return None


def age(inputs: RunInputs, attempt: Attempt) -> float:
    """Return the seconds since an attempt began, or infinity if it has saved no snapshot of the data that it replaces.

    The attempt writes that snapshot once, but may write its record again, so the earlier of the two files counts.
    """
    if not attempt.backup_name:
        return math.inf
    try:
        began = min(os.path.getmtime(path_of(inputs)), os.path.getmtime(backup_of(inputs, attempt)))
    except OSError:
        return math.inf
    return time.time() - began


def write(inputs: RunInputs, attempt: Attempt) -> list[str]:
    try:
        if _may_write(inputs):
            durable.write_note(path_of(inputs), json.dumps(dataclasses.asdict(attempt)))
    except OSError as exc:
        return [
            f"{path_of(inputs)} cannot be written: {exc.strerror}. If this restore is interrupted, note the name of "
            "its backup and repeat it, because no later run will remind you"
        ]
    return []


def remove(inputs: RunInputs) -> list[str]:
    try:
        if _may_write(inputs):
            _delete_or_empty(path_of(inputs))
    except OSError as exc:
        return [
            f"{path_of(inputs)} cannot be deleted: {exc.strerror}. Delete it, or later runs will report an unfinished "
            "restore"
        ]
    return []


def _delete_or_empty(path: str) -> None:
    try:
        durable.remove(path)
    except OSError:  # A share for backups may forbid deletions.
        durable.write_note(path, "")


def set_warning(inputs: RunInputs, needs_warning: bool) -> None:
    """Turn the warning of a recorded restore on or off, if possible."""
    if attempt := read(inputs):
        write(inputs, dataclasses.replace(attempt, needs_warning=needs_warning))


def await_login(inputs: RunInputs, needs_warning: bool) -> None:
    """Record that the data is restored, and that the next run of snapshot_schedule must store a snapshot."""
    if attempt := read(inputs):
        write(inputs, dataclasses.replace(attempt, needs_warning=needs_warning, awaits_login=True))


def is_unfinished(inputs: RunInputs) -> bool:
    """Return whether a recorded restore may have left servers with different data."""
    attempt = read(inputs)
    if attempt is None:
        return False
    if attempt.needs_warning is None:
        return os.path.isfile(backup_of(inputs, attempt))
    return attempt.needs_warning


def is_finished_by(inputs: RunInputs, plan: Plan) -> bool:
    """Return whether this run has built a new cluster, or has restarted every standby.

    A server that was down does not count, because it gets the snapshot only after it has loaded its old data.
    """
    if inputs.check_mode or "before" not in plan:
        return False
    if not plan.get("initialized", True):
        return True
    before = plan["before"]
    started = {host for change in changes.of_run(inputs, plan) for host in change.started}
    restarted = started.intersection(before["serving"])
    return bool(restarted) and set(inputs.wanted) <= restarted.union(before["leaders"])


def _may_write(inputs: RunInputs) -> bool:
    return not inputs.check_mode and os.access(inputs.paths.snapshots, os.W_OK)
