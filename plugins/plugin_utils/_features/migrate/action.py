# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The decisions of migration_step's action."""

from __future__ import annotations

import os
import time
import typing as t

from ....module_utils._base.errors import RaftError, Refused
from ....module_utils._features.drill.report import FAILED, PASSED
from ..._actions.controller import Values
from ..._plan.connection import Target
from ..._plan.modules import RunModule
from ..._plan.run_inputs import RunInputs
from ..drill import inputs as drill_inputs
from ..drill.sandbox_host import SandboxHost
from .clusters import Clusters
from .plan import MigrationPlan
from .stages import Migration
from .trial import OpenCopy

# The report needs them in check mode too.
WRITING_TEMPORARY_FILES = ("raft_snapshot", "migration_proof")


def in_check_mode(inputs: RunInputs, module: Target) -> bool:
    """Return whether a step runs this module in check mode."""
    return inputs.check_mode and module not in WRITING_TEMPORARY_FILES


def run_step(inputs: RunInputs, name: str, plan: MigrationPlan, run: RunModule, opener: OpenCopy) -> Values:
    """Run a step, and return the plan for the tasks that follow it, without the orders of the previous step."""
    lists: Values = {key: [] for key in ("stopping", "starting", "rejoining", "summary")}
    cleared: Values = {**plan, **lists, "keys_due": False, "changed": False, "made_at": time.time()}
    if inputs.check_mode and name != "plan":
        return cleared

    migration = Migration(Clusters(inputs, run), plan, opener)
    if name == "plan":
        cleared["was_finished"] = migration.is_finished
    step_result = getattr(migration, name)()
    return {**cleared, **step_result, **migration.plays(), "changed": migration.changed}


def open_copy(host: SandboxHost, name: str, loader: t.Any, clusters: Clusters, snapshot: str, task: Values) -> Values:
    """Open a snapshot in a sandbox on the host `name`, and return its inventory. Raise Refused if that host cannot."""
    new = clusters.new
    host.require("bwrap", check_mode=new.check_mode)
    sources = {
        "shares_file": clusters.keys,
        "shares_command": [],
        "static_seal": (new.variables.value("holdfast_seal") or {}).get("static") or {},
        "seal_key_files": [new.paths.seal_key, new.paths.previous_seal_key],
    }
    report = host.run(
        snapshot,
        cluster=new.name,
        snapshot=os.path.basename(snapshot),
        timeout=new.variables.number("holdfast_restore_timeout", 600),
        inside="_features.migrate.copy",
        task=task,
        **drill_inputs.keys(loader, sources),
    )
    if report["verdict"] == FAILED:
        raise RaftError(f"on {name}, {report['reason']}")
    if report["verdict"] != PASSED:
        raise Refused(f"on {name}, {report['reason']}")
    return dict(report["result"])
