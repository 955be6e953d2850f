# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps that add the errors in the servers' logs to a playbook's failure."""

from __future__ import annotations

import re
import typing as t

from ....module_utils._base.errors import RaftError
from ..._plan.modules import RunModule
from ..._plan.plan import Plan
from ..._plan.result import ModuleResult, PlanResult
from . import rollback

# A refusal explains itself. These failures do not, because only the server knows their cause.
UNEXPLAINED = re.compile(r"timed out|no leader|no server is active|answered 5\d\d|has not responded|log of that server")


def find_logs(plan: Plan, _run_module: RunModule, _earlier: PlanResult) -> ModuleResult:
    """Return the error (`fault`), and the hosts whose logs may explain it.

    Without `result`, it is the error of the rescued task.
    """
    results = [plan.result, *(plan.registered(host).failure for host in plan.initial_hosts)]
    messages = [str(result["msg"]) for result in results if result.get("msg")]
    error = messages[0] if messages else "The task above has failed"
    reads_logs = UNEXPLAINED.search(error) and plan.variables.flag("holdfast_status_hosts", True)
    return {"fault": error, "inspecting": list(plan.initial_hosts) if reads_logs else []}


def fail(plan: Plan, _run_module: RunModule, _earlier: PlanResult) -> ModuleResult:
    """Raise RaftError with the error that `find_logs` has returned, and with the errors in the logs.

    The controller first gets back the certificates of the servers that the change has not reached.
    """
    message = with_logs(plan, plan.result["fault"], plan.result["inspecting"])
    raise RaftError(". ".join([message, *rollback.restore_certificates(plan)]))


def with_logs(plan: Plan, message: str, inspected: t.Iterable[str]) -> str:
    """Add the errors that raft_host_info has found in the logs of the hosts `inspected` to a message."""
    hosts_by_error: dict[str, list[str]] = {}
    for host in inspected:
        for error in plan.registered(host).host_info.get("errors") or ():
            hosts_by_error.setdefault(error, []).append(host)
    quotes = [f"The log of {', '.join(names)} says: {error}" for error, names in hosts_by_error.items()]
    return ". ".join([message.rstrip("."), *quotes]) if quotes else message
