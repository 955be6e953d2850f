# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks before a run moves the leadership. It cannot choose the successor, so every voter must be fit to lead.

The hosts are tried before the first change, and again after the run has changed them. See decision 67.
"""

from __future__ import annotations

import dataclasses
import http
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError
from ....module_utils._cluster.namespaces import commands, describe
from ....module_utils._features.status import audit, mounts, namespaces
from ....module_utils._features.status.evidence import Evidence, ServerFacts
from ....module_utils._features.status.finding import Finding
from ....module_utils._features.status.rules import CANNOT_TAKE_OVER, diagnose
from ....module_utils._host.probing import Check
from ..._plan.inventory.values import flag
from ..._plan.modules import RunModule
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from . import leader_needs, summary
from .evidence import gather, standby_setting
from .show import STATUS_TIMEOUT_S, read_cluster

WARNINGS = (*CANNOT_TAKE_OVER, "audit_device_failing", "plugin_in_doubt")
HOOKS = ("holdfast_before_host", "holdfast_after_host")


def plan_check(inputs: RunInputs, run_module: RunModule, plan: Plan) -> Plan:
    """Return the plan entries for `check_successors`, and name the namespaces that the run will seal."""
    leader = _departing_leader(inputs, plan)
    if not leader and not plan.get("removes_leader"):
        return {}
    return {**prepare_move(inputs, run_module, plan), "departing_leader": leader}


def prepare_move(inputs: RunInputs, run_module: RunModule, plan: Plan) -> Plan:
    """Warn of the namespaces that a change of leader seals, and choose the hosts that test whether they could lead."""
    evidence = _read(inputs, run_module, plan, (), "tables")
    is_denied = evidence.observed.membership_status == http.HTTPStatus.FORBIDDEN
    if evidence.observed.view is None and evidence.observed.leader and not is_denied:
        reason = f"the membership cannot be read ({evidence.observed.membership_error})"
        _warn_unchecked(inputs, [Check("whether the standbys can take over", reason)])
    if evidence.observed.view is None:  # No leader serves, so a change of leader can only help.
        return {}

    sealing = _warn_of_namespaces(inputs, plan, evidence)
    successors = [server for server in _successors(evidence) if server.name in inputs.play_hosts]
    hosts = leader_needs.hosts_to_try(inputs, evidence) if successors else []
    if any(finding.rule in CANNOT_TAKE_OVER for finding in diagnose(evidence)):  # The API shows a missed data key.
        hosts = hosts or [host for host in inputs.wanted if host in inputs.play_hosts]
    if not hosts:
        _warn_unchecked(inputs, leader_needs.untried_hosts(inputs, evidence, ()))
    changing = [*plan.get("restarting", ()), *plan.get("installing", ())]
    changed = [server.name for server in successors if server.name in changing or not server.unsealed]
    return {
        "successor_hosts": hosts,
        "retried_successors": changed if hosts and not inputs.check_mode else [],
        "audit_devices": dict(audit.devices_to_try(evidence)),
        "sealing_namespaces": sealing,
        "leader_plugins": dict(evidence.observed.plugins),
    }


def _departing_leader(inputs: RunInputs, plan: Plan) -> str:
    """Return the leader's host if the run restarts its server or takes its vote, or ""."""
    for host in plan["before"]["leaders"]:
        loses_vote = inputs.playbook.builds and plan["members"][host]["non_voter"]
        if host in inputs.play_hosts and (host in plan.get("restarting", ()) or loses_vote):
            return host
    return ""


def _successors(evidence: Evidence) -> list[ServerFacts]:
    return [server for server in evidence.servers if server.may_lead and not server.node.is_leader]


def _warn_of_namespaces(inputs: RunInputs, plan: Plan, evidence: Evidence) -> list[str]:
    """Name the namespaces that the change of leader seals, and return their paths."""
    successors = _successors(evidence)
    if successors and not any(_will_forward(inputs, plan, server) for server in successors):
        return []
    paths = namespaces.unsealed(evidence)
    if paths:
        advice = f". {namespaces.ALTERNATIVE}" if successors else ""
        inputs.warn(
            f"This run seals {describe(paths)}, because the next leader lacks the key. Afterwards, the key "
            f"holders must run {commands('unseal', paths)}{advice}"
        )
    return paths


def _will_forward(inputs: RunInputs, plan: Plan, server: ServerFacts) -> bool:
    """Return whether a standby forwards its reads when the leadership moves. It then has no key of a namespace."""
    setting = standby_setting(inputs, server.name)
    gets_setting = server.name in plan.get("restarting", ()) and not inputs.reboots
    if not server.unsealed or (gets_setting and setting):
        return setting == "true"
    return not server.probe.serves_reads


def check_successors(inputs: RunInputs, run_module: RunModule, plan: Plan) -> ModuleResult:
    """Raise RaftError if a possible successor would fail its clients, and the playbook refuses that. Otherwise warn.

    It runs before the first change, when a fault that the run may repair is only a warning. It runs again with
    `is_last` just before the leadership moves.
    """
    is_last = flag(inputs.result.get("is_last"), False)
    tried_hosts = [*plan["successor_hosts"], *(plan["retried_successors"] if is_last else ())]
    evidence = _with_planned_mounts(_read(inputs, run_module, plan, tried_hosts, "root_tables"), plan)
    findings = [finding for finding in diagnose(evidence) if finding.rule in WARNINGS]

    refused = []
    for server in _successors(evidence):
        for finding in findings:
            is_blocking = finding.server == server.name and _is_certain(evidence, finding)
            if is_blocking and (is_last or not _may_repair(inputs, plan, server, finding)):
                refused.append(finding)
    if refused and _refuses(inputs) and not inputs.use_override(overrides.TAKEOVER):
        raise RaftError(_refusal(refused, plan["departing_leader"] if is_last else ""), overrides.TAKEOVER.symptom)

    for finding in refused if is_last else findings:
        inputs.warn(f"{finding.cause}. {finding.remedy}")
    if not is_last:
        _warn_unchecked(inputs, leader_needs.untried_hosts(inputs, evidence, tried_hosts))
    return {}


def _with_planned_mounts(evidence: Evidence, plan: Plan) -> Evidence:
    """Add the plugins that `prepare_move` has found in the namespaces. Reading them again would take many requests."""
    plugins = {**plan.get("leader_plugins", {}), **evidence.observed.plugins}
    return dataclasses.replace(evidence, observed=dataclasses.replace(evidence.observed, plugins=plugins))


def warn_of_sealed_namespaces(inputs: RunInputs, run_module: RunModule, plan: Plan) -> None:
    """Name the namespaces that wait for their key holders after a change of leader."""
    for diagnosis in namespaces.namespace_sealed(_read(inputs, run_module, plan, (), "tables")):
        inputs.warn(f"Since the change of leader, {diagnosis.cause}. {diagnosis.remedy}")


def _is_certain(evidence: Evidence, finding: Finding) -> bool:
    """Return whether a server would surely fail as the leader. An audit device that was not listed may still work."""
    if finding.rule == "audit_unusable":
        return evidence.observed.audit_devices is not None
    return finding.rule in CANNOT_TAKE_OVER


def _may_repair(inputs: RunInputs, plan: Plan, server: ServerFacts, finding: Finding) -> bool:
    """Return whether the run changes a host, before the leadership moves, in a way that may remove its fault."""
    inspection = inputs.registered(server.name).inspection
    has_file_fault = finding.rule == "audit_unusable" and audit.has_failing_file(server)
    if has_file_fault and inspection.get("planned") and inputs.playbook.builds:
        return True  # The role prepares the directories of the logs.
    if finding.rule == "data_key_missing" and server.name in plan.get("may_lack_data_key", ()):
        return True
    if server.name not in plan.get("restarting", ()):
        return False
    needs_only_restart = any(command.playbook == "rolling_restart" for command in finding.commands)
    if needs_only_restart or inspection.get("changes_leader_setup"):
        return True
    if "holdfast_reboot" not in inputs.playbook.variables:
        return False
    return inputs.reboots or any(inputs.variables.text(name) for name in HOOKS)


def _refuses(inputs: RunInputs) -> bool:
    """Return whether the run is planned maintenance. Runs that repair an outage or an expiry only warn."""
    return overrides.TAKEOVER in inputs.playbook.overrides and not inputs.is_in_rebuild


def _refusal(findings: t.Sequence[Finding], waiting_leader: str) -> str:
    outcome = f"{waiting_leader} still leads, and was left as it is" if waiting_leader else "Nothing was changed"
    lines = [
        "This run would move the leadership, and cannot choose the successor:",
        *(f"{finding.cause}. {finding.remedy}" for finding in findings),
        f"{outcome}. Repair that, and run again. To accept the risk, set {overrides.TAKEOVER.setting}",
    ]
    return "\n".join(lines)


def _warn_unchecked(inputs: RunInputs, checks: t.Sequence[Check]) -> None:
    for line in summary.not_checked_lines(checks):
        inputs.warn(f"Before the leadership moves, {line}")


def _read(
    inputs: RunInputs, run_module: RunModule, plan: Plan, tried_hosts: t.Collection[str], mount_scope: mounts.Scope
) -> Evidence:
    """Return the evidence about the servers that stay, and about the leader, whose plugins its successor needs."""
    members = dict(plan["members"])
    for host, member in inputs.servers(plan.get("leaving_hosts", ())).items():
        members[host] = inputs.entry(member, member.node_id)
    urls = [member["url"] for member in members.values()]
    info = read_cluster(
        inputs, run_module, url=urls, read_metrics=False, mount_scope=mount_scope, status_timeout=STATUS_TIMEOUT_S
    )
    evidence = gather(inputs, info, {**plan, "members": members}, successors=tried_hosts)
    staying = [server for server in evidence.servers if server.name in plan["members"] or server.node.is_leader]
    return dataclasses.replace(
        evidence, nodes=[server.node for server in staying], expected=[server.expected for server in staying]
    )
