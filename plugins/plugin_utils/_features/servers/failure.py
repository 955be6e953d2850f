# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps that add the errors in the servers' logs to a playbook's failure."""

from __future__ import annotations

import typing as t

from ....module_utils._base import server_texts, symptoms
from ....module_utils._base.errors import RaftError
from ....module_utils._base.text import playbook_arguments
from ....module_utils._features.status.finding import Finding
from ....module_utils._features.status.rules import diagnose
from ..._actions import lost_host
from ..._plan import addresses, command_line
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..status import leaders
from ..status.evidence import gather
from ..status.show import read_cluster
from . import rollback
from .plan import BuildPlan

# A refusal explains itself. These failures do not, because only the server knows their cause.
UNEXPLAINED = ("timed_out", "server_fault")


def find_logs(inputs: RunInputs, _run_module: RunModule, plan: Plan) -> ModuleResult:
    """Return the error (`fault`), and the hosts whose logs may explain it.

    Without `result`, it is the error of the rescued task.
    """
    results = [inputs.result, *_failures(inputs)]
    messages = [str(result["msg"]) for result in results if result.get("msg")]
    error = messages[0] if messages else "The task above has failed"
    # Outside a rescue, the error is that of a restore, a migration or a configuration that the servers did not take.
    is_unexplained = not any(_failures(inputs)) or symptoms.subjects(rescued_symptoms(inputs), *UNEXPLAINED)
    reads_logs = is_unexplained and inputs.variables.flag("holdfast_status_hosts", True)
    return {"fault": error, "inspecting": _suspects(inputs, plan, results) if reads_logs else []}


def _failures(inputs: RunInputs) -> list[t.Mapping[str, t.Any]]:
    return [inputs.registered(host).failure for host in inputs.initial_hosts]


def rescued_symptoms(inputs: RunInputs) -> list[symptoms.Symptom]:
    """Return the symptoms of the task that is being rescued, on whichever host it has failed."""
    return [symptom for failure in _failures(inputs) for symptom in symptoms.of_result(failure)]


def _suspects(inputs: RunInputs, plan: Plan, results: t.Sequence[t.Mapping[str, t.Any]]) -> list[str]:
    """Return the hosts whose logs are read. The log of a working server cannot explain why another does not respond."""
    urls = [url for result in results for url in result.get("not_answering", ())]
    silent_hosts = [host for host, member in plan.get("members", {}).items() if member["url"] in urls]
    return [host for host in inputs.initial_hosts if host in silent_hosts] or list(inputs.initial_hosts)


def fail(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> ModuleResult:
    """Raise RaftError with the error that `find_logs` has returned, and with the errors in the logs.

    The controller first gets back the certificates of the servers that the change has not reached.
    """
    message = with_logs(inputs, inputs.result["fault"], inputs.result["inspecting"])
    notes = rollback.restore_certificates(inputs)
    notes += _describe_lockouts(inputs, run_module, plan)
    notes += _describe_key_holders(inputs, run_module, plan)
    # Each of these ends with a command.
    notes += (
        _describe_lost_hosts(inputs)
        or _describe_new_addresses(inputs)
        or _describe_unfinished_joins(inputs, run_module, plan)
    )
    explained = [symptom for symptom in rescued_symptoms(inputs) if symptom == symptoms.EXPLAINED]
    raise RaftError(". ".join([message, *notes]), symptoms.ADVISED, *explained)


def _describe_new_addresses(inputs: RunInputs) -> list[str]:
    """Return the remedy if the failed task has rejected a certificate that lacks a new API address."""
    is_rejection = symptoms.subjects(rescued_symptoms(inputs), "other_name")
    advice = addresses.api_change_advice(inputs) if is_rejection else ""
    return [advice] if advice else []


def _describe_key_holders(inputs: RunInputs, run_module: RunModule, plan: BuildPlan) -> list[str]:
    """Return the remedy for restarts that have stopped while a server waits for the key holders."""
    if not inputs.leave_sealed or not plan.get("restarting"):
        return []
    try:
        nodes = leaders.read_nodes(inputs, run_module, inputs.members)
    except RaftError:
        return []  # This must not replace the run's own error.
    sealed = [host for host, node in nodes.items() if node.reachable and node.initialized and node.sealed]
    if not sealed:
        return []
    return [
        f"The key holders have yet to unseal {', '.join(sealed)}, with the playbook unseal. To give them more time in "
        "the next run, raise holdfast_wait_timeout"
    ]


def _describe_lost_hosts(inputs: RunInputs) -> list[str]:
    """Return the remedy for the hosts that were lost while the run used only their servers' API."""
    hosts = ",".join(host for host in inputs.result["inspecting"] if inputs.registered(host).host_info.get("is_lost"))
    if not hosts or inputs.playbook.name not in lost_host.PLAYBOOKS:
        return []
    return [f"The login to {hosts} fails too", lost_host.remedy(hosts, inputs.variables)]


def _describe_lockouts(inputs: RunInputs, run_module: RunModule, plan: Plan) -> list[str]:
    """Return the cause and the remedy for each member that the logs show to be locked out."""
    logs = [inputs.registered(host).host_info.get("log") or () for host in inputs.result["inspecting"]]
    if not any(server_texts.UNKNOWN_CLUSTER_KEY in line for log in logs for line in log):
        return []
    lockouts = _findings(inputs, run_module, plan, "locked_out")
    return [f"{finding.cause}. {finding.remedy}. The playbook status prints the commands" for finding in lockouts]


def _describe_unfinished_joins(inputs: RunInputs, run_module: RunModule, plan: Plan) -> list[str]:
    """Return the cause and the way out for the servers that stay sealed because they never received the data."""
    if symptoms.STAYS_SEALED not in rescued_symptoms(inputs):
        return []
    findings = _findings(inputs, run_module, plan, "unfinished_join")
    if not findings:
        return []
    causes = [finding.cause for finding in findings]
    if inputs.service:
        return [*causes, "The playbook status prints the commands"]
    hosts = [finding.server for finding in findings]
    leaves_one_of_many = len(hosts) > 1 and len(inputs.members) - len(hosts) == 1
    confirmation = {"confirm": inputs.name} if leaves_one_of_many else {}
    removal = playbook_arguments("shrink", remove=",".join(hosts), **confirmation)
    commands = command_line.in_sequence([removal, "grow"], inputs.variables)
    return [*causes, f"Unless opening that port is enough, correct the inventory, and join it without data: {commands}"]


def _findings(inputs: RunInputs, run_module: RunModule, plan: Plan, rule: str) -> list[Finding]:
    """Return what one rule of the playbook status finds now."""
    try:
        info = read_cluster(inputs, run_module, read_metrics=False)
    except RaftError:
        return []  # This must not replace the run's own error.
    return [finding for finding in diagnose(gather(inputs, info, plan, with_reports=True)) if finding.rule == rule]


def with_logs(inputs: RunInputs, message: str, inspected: t.Iterable[str]) -> str:
    """Add the errors that raft_host_info has found in the logs of the hosts `inspected` to a message."""
    hosts_by_error: dict[str, list[str]] = {}
    for host in inspected:
        for error in inputs.registered(host).host_info.get("errors") or ():
            hosts_by_error.setdefault(error, []).append(host)
    quotes = [f"The log of {', '.join(names)} says: {error}" for error, names in hosts_by_error.items()]
    return ". ".join([message.rstrip("."), *quotes]) if quotes else message
