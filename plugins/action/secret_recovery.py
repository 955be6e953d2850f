# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of secret_recovery: reads items from a snapshot on the task's host, and writes them from the controller.

The values stay in this process. A module would get them through a file.
"""

from __future__ import annotations

import contextlib
import resource
import threading
import time
import types
import typing as t

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.plugins.action import ActionBase

from ansible_collections.holdfast.raft.plugins.module_utils import _module
from ansible_collections.holdfast.raft.plugins.module_utils._config.mounts import read_table
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Forbidden, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._items import report
from ansible_collections.holdfast.raft.plugins.module_utils._items.journal import Journal
from ansible_collections.holdfast.raft.plugins.module_utils._items.live import Live
from ansible_collections.holdfast.raft.plugins.module_utils._items.names import Wanted, parse_time
from ansible_collections.holdfast.raft.plugins.module_utils._items.objects import MISSING
from ansible_collections.holdfast.raft.plugins.module_utils._items.recovery import Recovery
from ansible_collections.holdfast.raft.plugins.modules.secret_recovery import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils import _drill_inputs as inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Templated, Values, with_api_defaults
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory import vault_files
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import RunVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._sandbox_host import SandboxHost
from ansible_collections.holdfast.raft.plugins.plugin_utils._snapshot_search import Opener, Snapshot, search

PROGRESS_S = 10
MAX_SNAPSHOTS = 24


class ActionModule(ActionBase):  # type: ignore[misc]
    """Recovers holdfast_items."""

    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        result: Values = super().run(tmp, task_vars)
        self._values = task_vars or {}
        self._variables = RunVariables(Templated(self._values, self._templar.template))
        self._activity, self._has_installed, self._has_written = "", False, False
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        client = None
        try:
            if not self._variables.has("holdfast_plan"):
                raise RaftError("there is no plan of this cluster: run the playbook from its beginning")
            client = self._client_options()
            with self._showing_progress():
                return {**result, **self._recover(Live(_module.cluster_of(client)))}
        except (RaftError, OSError) as exc:
            cause = f"{exc}{_module.token_source(client)} (see docs/recover-secrets.md)" if isinstance(exc, Forbidden) else str(exc)
            outcome = "Repeat the run to recover the rest" if self._has_written else "Nothing was written"
            return {**result, "failed": True, "changed": self._has_written, "msg": f"{cause.rstrip('.')}. {outcome}"}

    def _recover(self, live: Live) -> Values:
        variables = self._variables
        wanted = Wanted.parse(variables.value("holdfast_items"), variables.text("holdfast_items_to"))
        overwrite, journal = variables.flag("holdfast_items_overwrite"), Journal(variables.value("holdfast_plan")["home"], wanted)
        read_table(live.leader)  # A wrong token fails here, before the long search.
        before = parse_time(variables.text("holdfast_items_before"))
        if journal.before and not before:
            self._display.display(f"Snapshots after that of an interrupted run are not searched. To start again, delete {journal.path}")
        chosen = self._search(list(wanted.targets), before or journal.before)
        recovery = Recovery(live, wanted, overwrite, self._report)
        recovery.compare({item: snapshot.items[item] for item, snapshot in chosen.items()}, journal.unfinished)
        lines = ["This continues an interrupted run"] if journal.before else []
        if before:
            lines.append(report.time_limit(before))
        try:
            recovery.check_permissions()
        except Forbidden as exc:
            if not self._task.check_mode:
                raise
            self._display.warning(f"a run without --check would fail: {exc}")
        if not self._task.check_mode:
            self._write(recovery, journal, max(snapshot.made for snapshot in chosen.values()) + 1)
        for item, snapshot in chosen.items():
            lines.append(f"{item} from {snapshot}")
            lines += report.item_lines(recovery.objects[item], snapshot.items[item].get("deleted", ()), overwrite)
        objects = [one for own in recovery.objects.values() for one in own]
        is_suspect = not recovery.due or any(snapshot.items[item].get("deleted") for item, snapshot in chosen.items())
        lines += report.summary(objects, overwrite, is_suspect and any(snapshot.older for snapshot in chosen.values()))
        changed = self._has_installed or any(not one.has_conflict for one in recovery.due)
        return {"changed": changed, "lines": lines, "counts": report.counts(objects)}

    def _write(self, recovery: Recovery, journal: Journal, before: int) -> None:
        if recovery.due:
            try:
                journal.begin(before, [one.name for one in recovery.due if one.state == MISSING])
            except OSError as exc:
                self._display.warning(
                    f"holdfast_home cannot be written ({exc.strerror}). If this run is interrupted, repeat it with the same snapshot"
                )
            self._has_written = True
            recovery.write()
        journal.end()

    def _search(self, items: list[str], before: int) -> dict[str, Snapshot]:
        variables = self._variables
        plan, seal = variables.value("holdfast_plan"), variables.value("holdfast_seal") or {}
        options = {
            **plan["drill"],
            "cluster_name": plan["name"],
            "schedule": None if plan["drill"]["path"] else variables.value("holdfast_snapshot_schedule"),
            "seal": seal,
            "static_seal": seal.get("static") or {},
            "timeout": variables.number("holdfast_restore_timeout", 600),
        }
        keys = [inputs.keys(self._loader, options)]
        if variables.text("holdfast_restore_shares_file"):
            current = inputs.keys(self._loader, {**options, **{name: plan["api"][name] for name in ("shares_file", "shares_command")}})
            keys += [current] if current.get("shares") and current not in keys else []
        host = SandboxHost(self, self._values, location=self.validate_argument_spec(argument_spec=SPEC)[1]["location"])
        self._has_installed = host.require("bwrap", *(["rclone"] if options["schedule"] else []), check_mode=self._task.check_mode)
        opener = Opener(host, options, keys, before)

        def open_snapshot(name: str, sought: t.Sequence[str]) -> Snapshot:
            self._report(f"Reading {name or 'the snapshot'} on {self._values['inventory_hostname']}")
            self._display.display(self._activity)
            return opener.open(name, sought)

        return search(open_snapshot, items, variables.number("holdfast_items_max_snapshots", MAX_SNAPSHOTS), self._display.warning)

    def _client_options(self) -> t.Any:
        """Return the options for the API as a module has them, with their defaults from the environment."""
        given = with_api_defaults("secret_recovery", {}, self._variables.value("holdfast_api"))
        checked = ArgumentSpecValidator({**_module.connection(), **_module.authentication()}).validate(given)
        if checked.error_messages:
            raise RaftError(checked.error_messages[0])
        vault_files.use_passwords(self._loader)
        return types.SimpleNamespace(params=checked.validated_parameters, no_log_values=set())

    def _report(self, activity: str) -> None:
        self._activity = activity

    @contextlib.contextmanager
    def _showing_progress(self) -> t.Iterator[None]:
        ended, began = threading.Event(), time.monotonic()

        def show() -> None:
            while not ended.wait(PROGRESS_S):
                self._display.display(f"{self._activity or 'Preparing'} ({time.monotonic() - began:.0f} s)")

        threading.Thread(target=show, daemon=True).start()
        try:
            yield
        finally:
            ended.set()
