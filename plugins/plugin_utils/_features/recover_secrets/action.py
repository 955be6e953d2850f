# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The decisions of secret_recovery's action: which snapshots are searched, and what is written."""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._base.errors import Forbidden
from ....module_utils._base.text import shortened
from ....module_utils._features.configure.mounts import read_table
from ....module_utils._features.recover_secrets import report
from ....module_utils._features.recover_secrets.journal import Journal
from ....module_utils._features.recover_secrets.live import LiveCluster
from ....module_utils._features.recover_secrets.names import Wanted
from ....module_utils._features.recover_secrets.objects import DELETED, FAILED, MISSING, Recoverable
from ....module_utils._features.recover_secrets.recovery import Recovery
from ..._actions.controller import Values
from ..._ansible.result_channel import warning_line
from ..._plan.inventory.values import RunVariables
from ..drill import inputs
from . import rules
from .snapshot_search import Snapshot

MAX_FAILED_NAMES = 10


@dataclasses.dataclass
class RecoveryTask:
    """One run.

    `search` takes the items and a time limit. `display` is Ansible's.
    """

    variables: RunVariables
    check_mode: bool
    search: t.Callable[[list[str], int], dict[str, Snapshot]]
    display: t.Any
    _has_written: bool = False

    def recover(self, live: LiveCluster) -> Values:
        """Recover holdfast_items, and return the task's result."""
        variables = self.variables
        wanted = Wanted.parse(variables.value("holdfast_items"), variables.text("holdfast_items_to"))
        overwrite = variables.flag("holdfast_items_overwrite")
        journal = Journal(variables.value("holdfast_plan")["home"], wanted)
        read_table(live.leader)  # A wrong token fails here, before the long search.
        before = rules.time_limit(variables)
        if journal.before and not before:
            self.display.display(
                f"Snapshots after that of an interrupted run are not searched. To start again, delete {journal.path}"
            )
        chosen = self.search(list(wanted.targets), before or journal.before)
        recovery = Recovery(live, wanted, overwrite)
        recovery.compare({item: snapshot.items[item] for item, snapshot in chosen.items()}, journal.unfinished)
        lines = ["This continues an interrupted run"] if journal.before else []
        if before:
            lines.append(report.time_limit(before))
        try:
            recovery.check_permissions()
        except Forbidden as exc:
            if not self.check_mode:
                raise
            self.display.warning(f"a run without --check would fail: {exc}")
        if not self.check_mode:
            self._write(recovery, journal, max(snapshot.made for snapshot in chosen.values()) + 1)
        objects = []
        for item, snapshot in chosen.items():
            objects += recovery.objects[item]
            lines += _item_report(item, snapshot, recovery.objects[item], overwrite)
        lines += report.summary(objects, overwrite)
        lines += map(warning_line, next(iter(chosen.values())).history_warnings)
        is_partly_written = any(entry.is_begun or entry.misstored for entry in objects)
        changed = is_partly_written or any(not entry.has_conflict for entry in recovery.due)
        result = {"changed": changed, "lines": lines, "counts": report.counts(objects)}
        if failed_names := [entry.name for entry in objects if entry.state == FAILED]:
            message = (
                f"{shortened(failed_names, MAX_FAILED_NAMES)} cannot be recovered, which does not affect the rest. "
                "Correct the causes above, or set holdfast_items_before or holdfast_items_to"
            )
            result.update(failed=True, msg="\n".join([*lines, message]))  # No later task shows the report.
        return result

    def _write(self, recovery: Recovery, journal: Journal, before: int) -> None:
        due = recovery.due
        if due:
            try:
                journal.begin(before, [entry.name for entry in due if entry.state in (MISSING, DELETED)])
            except OSError as exc:
                self.display.warning(
                    f"{journal.path} in holdfast_home cannot be written ({exc.strerror}). If this run is interrupted, "
                    "repeat it with the same snapshot"
                )
            self._has_written = True
            recovery.write()
        for objects in recovery.objects.values():
            for entry in objects:
                if entry.state == FAILED and (entry.is_begun or entry.name in journal.unfinished):
                    return  # A repeated run needs the record to complete this secret.
        journal.end()

    def failure(self, exc: Exception, token_source: str) -> Values:
        """Return the task's result after an error."""
        cause = f"{exc}{token_source} (see docs/operate/recover-secrets.md)" if isinstance(exc, Forbidden) else str(exc)
        outcome = "Repeat the run to recover the rest" if self._has_written else "Nothing was written"
        return {"failed": True, "changed": self._has_written, "msg": f"{cause.rstrip('.')}. {outcome}"}


def _item_report(item: str, snapshot: Snapshot, objects: t.Sequence[Recoverable], overwrite: bool) -> list[str]:
    """Return the lines for one item. No snapshot shows whether it has all of a folder."""
    lines = [f"{item} from {snapshot}"]
    lines += report.item_lines(objects, snapshot.items[item].get("deleted", ()), overwrite)
    has_lost_value = any(entry.has_value and (entry.is_due(overwrite) or entry.obstacle) for entry in objects)
    if snapshot.older and (item.endswith("/") or not has_lost_value):
        lines.append(report.older_snapshots_hint(item, snapshot.made))
    return lines


def search_inputs(variables: RunVariables, loader: t.Any) -> tuple[Values, list[Values]]:
    """Return the options for opening snapshots, and the sets of keys to try."""
    plan = variables.value("holdfast_plan")
    seal = variables.value("holdfast_seal") or {}
    options = {
        **plan["drill"],
        "cluster_name": plan["name"],
        "schedule": None if plan["drill"]["path"] else variables.value("holdfast_snapshot_schedule"),
        "seal": seal,
        "static_seal": seal.get("static") or {},
        "timeout": variables.number("holdfast_restore_timeout", 600),
    }
    keys = [inputs.keys(loader, options)]
    if variables.text("holdfast_restore_shares_file"):
        current_sources = {name: plan["api"][name] for name in ("shares_file", "shares_command")}
        current_keys = inputs.keys(loader, {**options, **current_sources})
        if current_keys.get("shares") and current_keys not in keys:
            keys.append(current_keys)
    return options, keys
