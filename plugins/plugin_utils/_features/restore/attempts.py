# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The record of an unfinished restore. It lets a repeated run name the backup of the original state."""

from __future__ import annotations

import dataclasses
import json
import os
import time

from ....module_utils._base import durable
from ....module_utils._cluster.backup import history, names
from ....module_utils._cluster.snapshot.saving import backup_path
from ..._plan.modules import RunModule
from ..._plan.plan import Plan
from ..._plan.result import ModuleResult, PlanResult
from ..snapshot import histories
from ..status import closing

LIFETIME_S = 86400  # A later restore is no repetition, because clients have used the cluster since.


@dataclasses.dataclass(frozen=True)
class Attempt:
    """A restore of `snapshot` that has not finished, with the backup, the ID and the lineage from before it."""

    snapshot: str
    backup_name: str
    cluster_id: str
    lineage: list[str]


def begin_restore(plan: Plan, run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Choose the backup's name, and note it unless an earlier attempt at this restore has saved a backup."""
    cluster_id = earlier["source"]["cluster_id"]
    directory = plan.paths.snapshots
    backup_name = os.path.basename(backup_path(directory, "dump" if plan.in_database else "snap"))
    lineage = histories.recorded(run_module) if cluster_id and not plan.in_database else ()
    first = _unfinished(plan, earlier)
    attempt = first or Attempt(_snapshot(earlier), backup_name, cluster_id, list(lineage))

    saves_backup = (earlier["backup"] or plan.in_database) and not plan.check_mode
    summary = ""
    if first:
        summary = f"an earlier run of this restore has not finished. The state before it is in {backup_of(plan, first)}"
    elif saves_backup and os.access(directory, os.W_OK):
        durable.write(_path(plan), json.dumps(dataclasses.asdict(attempt)).encode())
        summary = f"if the snapshot passes its checks, any present data is first saved as {backup_of(plan, attempt)}"
    return {
        "backup_name": backup_name,
        "summary": summary,
        "history": {"cluster_id": attempt.cluster_id, "lineage": attempt.lineage},
    }


def forget_attempt(plan: Plan, _run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Forget this run's attempt, whose backup is named in `result`, because it has failed before any change."""
    attempt = _unfinished(plan, earlier)
    if attempt and attempt.backup_name == plan.result["backup_name"]:
        durable.remove(_path(plan))
    return {}


def first_backup(plan: Plan, earlier: PlanResult) -> str:
    """Return the path of the backup from before the first attempt at this restore, or an empty string."""
    attempt = _unfinished(plan, earlier)
    return backup_of(plan, attempt) if attempt else ""


def backup_of(plan: Plan, attempt: Attempt) -> str:
    return os.path.join(plan.paths.snapshots, attempt.backup_name)


def keep_history(plan: Plan, run_module: RunModule, _earlier: PlanResult) -> ModuleResult:
    """Give the restored data the history in `result`, which the cluster had before.

    Another cluster's data is a copy of that cluster, as after a rebuild, and gets a new `history`.
    """
    old_id = plan.result["cluster_id"]
    if plan.check_mode or plan.in_database or not old_id:
        return {"history": ""}
    new_id = histories.running_cluster_id(run_module)
    if new_id and new_id != old_id:
        history_id = plan.variables.text("_hf_history") or history.new_id(time.time())
        return {**histories.start(plan, run_module, history_id), "history": history_id}
    if new_id and plan.result["lineage"]:
        # If the token may not do this, the jobs do it: they remember the history too.
        run_module("snapshot_history", tolerate=True, remembered=plan.result["lineage"])
    return {"history": ""}


def check_result(plan: Plan, run_module: RunModule, earlier: PlanResult) -> ModuleResult:
    """Run the closing check. Once that has passed, a later restore of the same snapshot is no repetition."""
    result = closing.check_result(plan, run_module, earlier)
    if not plan.check_mode and os.access(plan.paths.snapshots, os.W_OK):
        durable.remove(_path(plan))
    return result


def _snapshot(earlier: PlanResult) -> str:
    """Return the snapshot as the operator has named it. `latest` may mean another file in a repeated run."""
    return earlier["source"]["snapshot"] or earlier["restored_file"]


def _path(plan: Plan) -> str:
    return f"{plan.paths.snapshots}/.unfinished-restore-{names.file_safe(plan.name)}"


def _unfinished(plan: Plan, earlier: PlanResult) -> Attempt | None:
    """Return the unfinished attempt at this restore, if it has saved its backup. Until then, it changed nothing."""
    try:
        with open(_path(plan), encoding="utf-8") as stream:
            attempt = Attempt(**json.load(stream))
            age = time.time() - os.fstat(stream.fileno()).st_mtime
    except (FileNotFoundError, NotADirectoryError, ValueError, TypeError):
        return None
    if age < LIFETIME_S and attempt.snapshot == _snapshot(earlier) and os.path.isfile(backup_of(plan, attempt)):
        return attempt
    return None
