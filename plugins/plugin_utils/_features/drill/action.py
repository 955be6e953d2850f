# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The decisions of raft_drill's action."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError, Refused
from ....module_utils._base.products import HOLDFAST
from ....module_utils._cluster.backup.schedule import Schedule
from ....module_utils._cluster.snapshot.archive import as_saved
from ....module_utils._features.drill.report import FAILED, REFUSED, Report
from ..._actions.controller import Values
from ..._ansible.result_channel import warning_line
from ..._ansible.versions import skipped_result
from ..._plan.inventory.overrides import overridden_checks
from ..._plan.inventory.values import RunVariables
from . import inputs
from .sandbox_host import SandboxHost


def run_drill(
    options: Values,
    host_name: str,
    connect: t.Callable[[], SandboxHost],
    variables: RunVariables,
    loader: t.Any,
    check_mode: bool,
) -> Values:
    """Run a drill, and return the task's result. Every failure comes with a report."""
    result: Values = {"changed": False}
    report = Report(host=host_name)
    try:
        host = connect()
        packages = host.lacks("bwrap")
        if options["schedule"]:
            packages += host.lacks("rclone")
        result["changed"] = bool(packages)
        if check_mode:
            return {**result, **skipped_result("no snapshot is restored in check mode")}
        for package in packages:
            host.install(package)
        _drill(options, host, report, variables, loader)
    except (RaftError, OSError) as exc:
        report.verdict = REFUSED if isinstance(exc, Refused) else FAILED
        report.reason = str(exc)
    return {
        **result,
        "failed": not report.is_good,
        "msg": report.summary,
        "report": dataclasses.asdict(report),
        "lines": [*report.lines(), *map(warning_line, report.warnings)],
    }


def _drill(options: Values, host: SandboxHost, report: Report, variables: RunVariables, loader: t.Any) -> None:
    """Run the drill's program on the host, and complete `report` with its result."""
    schedule = Schedule.parse(options["schedule"]) if options["schedule"] else None
    path = ""
    selection = None
    if not schedule:
        path, selection = inputs.local_snapshot(options)
    package, warnings = inputs.new_version(options, host.server, variables)
    new_plugins: Values = {}
    plugin_files: list[str] = []
    if package and host.server["product"] != HOLDFAST.name:
        new_plugins, plugin_files = inputs.new_plugins(variables, host.server["processor"], options["archive_cache"])
    saved_file = as_saved(path) if path else contextlib.nullcontext("")
    with saved_file as snapshot:
        host_report = host.run(
            snapshot,
            package,
            plugin_files,
            cluster=options["cluster_name"],
            snapshot=os.path.basename(path) or options["snapshot"],
            timeout=options["timeout"],
            running=options["cluster_id"],
            lineage=options["lineage"],
            elsewhere=options["elsewhere"],
            package=os.path.basename(package),
            accepts_possible=bool(package) and overrides.POSSIBLE_DIFFERENCES.name in overridden_checks(variables),
            accepts_differences=bool(package) and overrides.DIFFERENCES.name in overridden_checks(variables),
            new_plugins=new_plugins,
            empty_host_plugins=inputs.plugin_file_names(variables),
            schedule=dataclasses.asdict(schedule) if schedule else None,
            seal={kind: block for kind, block in options["seal"].items() if kind != "static"},
            **inputs.keys(loader, options),
        )
    vars(report).update(host_report, host=report.host, source=host_report["source"] or os.path.dirname(path))
    report.warnings += warnings
    if selection:
        report.warnings += selection.warnings
    if selection and report.is_good:
        selection.check_not_empty(report.counts.get("secrets"))
