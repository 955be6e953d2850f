# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Action plugin of raft_drill: gathers the keys and files on the controller, and sends them with the drill's program to the host."""

from __future__ import annotations

import contextlib
import dataclasses
import os

from ansible.plugins.action import ActionBase

from ansible_collections.holdfast.raft.plugins.module_utils._backup.schedule import Schedule
from ansible_collections.holdfast.raft.plugins.module_utils._drill.report import FAILED, REFUSED, Report
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._snapshot.archive import as_saved
from ansible_collections.holdfast.raft.plugins.modules.raft_drill import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils import _drill_inputs as inputs
from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Templated, Values
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.values import RunVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._sandbox_host import SandboxHost


class ActionModule(ActionBase):  # type: ignore[misc]
    """Runs a drill on the task's host. Every failure comes with a report."""

    def run(self, tmp: str | None = None, task_vars: Values | None = None) -> Values:
        result: Values = {**super().run(tmp, task_vars), "changed": False}
        values, sources = task_vars or {}, [["path", "schedule"]]
        _result, options = self.validate_argument_spec(argument_spec=SPEC, required_one_of=sources, mutually_exclusive=sources)
        report = Report(host=values["inventory_hostname"])
        try:
            host = SandboxHost(self, values, **{name: options[name] for name in ("location", "python", "package")})
            packages = host.lacks("bwrap", *(["rclone"] if options["schedule"] else []))
            result["changed"] = bool(packages)
            if self._task.check_mode:
                return {**result, "skipped": True, "msg": "no snapshot is restored in check mode"}
            for package in packages:
                host.install(package)
            self._drill(options, host, report, RunVariables(Templated(values, self._templar.template)))
        except (RaftError, OSError) as exc:
            report.verdict, report.reason = REFUSED if isinstance(exc, Refused) else FAILED, str(exc)
        return {
            **result,
            "failed": not report.is_good,
            "msg": report.summary,
            "report": dataclasses.asdict(report),
            "lines": report.lines(),
        }

    def _drill(self, options: Values, host: SandboxHost, report: Report, variables: RunVariables) -> None:
        """Run the drill's program on the host, and complete `report` with its result."""
        schedule = Schedule.parse(options["schedule"]) if options["schedule"] else None
        path, selection = ("", None) if schedule else inputs.local_snapshot(options)
        package, warnings = inputs.new_version(options, host.server, variables)
        with as_saved(path) if path else contextlib.nullcontext("") as snapshot:
            found = host.run(
                snapshot,
                package,
                cluster=options["cluster_name"],
                snapshot=os.path.basename(path) or options["snapshot"],
                timeout=options["timeout"],
                running=options["cluster_id"],
                package=os.path.basename(package),
                schedule=dataclasses.asdict(schedule) if schedule else None,
                seal={kind: block for kind, block in options["seal"].items() if kind != "static"},
                **inputs.keys(self._loader, options),
            )
        vars(report).update(found, host=report.host, source=found["source"] or os.path.dirname(path))
        report.warnings += [*warnings, *(selection.warnings if selection else ())]
        if selection and report.is_good:
            selection.check_not_rebuilt(report.counts.get("secrets"))
