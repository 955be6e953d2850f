# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps with which the playbook adopt replaces the units of another tool, or restores them. See decision 60."""

from __future__ import annotations

import dataclasses
import os
import re
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.products import version_numbers
from ....module_utils._base.results import Adoption, Difference
from ....module_utils._base.symptoms import UNREACHED
from ....module_utils._base.text import grouped, playbook_arguments
from ....module_utils._cluster import audit
from ....module_utils._features.status.rules import diagnose
from ....module_utils._features.status.state import ClusterState
from ..._plan import command_line
from ..._plan.modules import RunModule, membership_symptoms, raft_info
from ..._plan.plan import ModuleResult, Plan
from ..._plan.run_inputs import RunInputs
from ..servers import build, restarts, version_change
from ..snapshot import steps
from ..status import closing, summary
from ..status.evidence import gather
from .plan import AdoptionPlan

# With another value, a server would lose its data, its keys or its place in the cluster. Nobody can accept these.
IDENTITY = re.compile(r"cluster_addr|seal\..*|storage\.raft\.(path|node_id)|unit\.(User|Group)")
ADDRESS = re.compile(r"api_addr|listener\..*\.(address|cluster_address|tls_disable)")
QUORUM_WITHOUT_PAUSE = 3
ADVICE = (
    "stop running the role or script that installed these servers. Their old configuration is no longer read",
    "do not purge their package: that can delete the account, the certificates and the data",
)


class NewInventory(t.NamedTuple):
    """The facts of the new inventory that must suit the cluster. `audit` has each host's holdfast_audit."""

    node_ids: set[str]
    versions: set[str]
    audit: dict[str, t.Any]


def read(inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> AdoptionPlan:
    """Choose the task: writing the inventory, adopting the servers, or undoing that."""
    if inputs.service:
        return {"adoption": ""}
    return {"adoption": _direction(inputs)}


def _direction(inputs: RunInputs) -> str:
    return "undo" if inputs.variables.flag("holdfast_undo_adoption") else "adopt"


def adopt(inputs: RunInputs, run_module: RunModule, plan: AdoptionPlan) -> AdoptionPlan:
    """Plan a build that switches the units. Raise RaftError with every reason against it."""
    direction = _direction(inputs)
    reports = {host: inputs.registered(host).inspection["adoption"] for host in inputs.wanted}
    switching = [host for host in inputs.wanted if inputs.registered(host).inspection["restart"]]
    is_finished = all(report["stage"] in ("adopted", "managed") for report in reports.values())
    has_begun = any(report["stage"] in ("adopted", "switching") for report in reports.values())
    accepted = inputs.variables.names("holdfast_accept_differences")
    info = raft_info(run_module)

    errors = []
    notes = []
    for host, report in reports.items():
        host_errors, host_notes = judge(report, direction, accepted)
        errors += [(host, error) for error in host_errors]
        notes += [(host, note) for note in host_notes]
        if report["outdated"] and not is_finished:
            errors.append((host, "it was adopted with other settings. Restore the inventory, or undo the adoption"))
    reasons = _lines_by_message(errors)
    problems = []
    if direction == "adopt" and not is_finished:
        node_ids = {member.node_id for member in inputs.members.values()}
        wanted = {inputs.registered(host).inspection["server"].partition(" ")[2] for host in inputs.wanted}
        devices = {host: inputs.hostvars[host].get("holdfast_audit") or [] for host in inputs.wanted}
        reasons += cluster_errors(inputs, run_module, info, NewInventory(node_ids, wanted, devices), has_begun)
        problems = [] if has_begun else status_errors(inputs, info)
    if reasons or problems:
        symptoms = [overrides.STATUS_PROBLEMS.symptom, UNREACHED] if problems else membership_symptoms(info)
        raise RaftError("\n".join(["Nothing was changed, because of:", *reasons, *problems]), *symptoms)

    build_plan = build.grow(inputs, run_module, plan)
    if build_plan["postponed_restarts"]:
        raise RaftError("An adoption restarts the servers, and holdfast_restart is false. Nothing was changed")
    build_plan["dead_mounts"] = restarts.dead_mounts(info)
    warnings = [*build_plan["warnings"], *_lines_by_message(notes)]
    if switching and sum(member.voter for member in info.members) < QUORUM_WITHOUT_PAUSE:
        warnings.append("The cluster has fewer than three voters, so it serves no requests during a restart")
    entries: AdoptionPlan = {"adoption": direction}
    if direction == "undo":
        returned = [host for host, report in reports.items() if report["stage"] != "managed"]
        return {
            **build_plan,
            **entries,
            "restoring_units": returned,
            "enables_audit": False,
            "ends_unsealed": False,
            "warnings": warnings,
        }
    if switching and any(member.url.startswith("http:") for member in inputs.members.values()):
        warnings.append("The servers' API has no TLS, so tokens and unseal keys cross the network unencrypted")
    if switching and not has_begun:
        path = steps.rollback_path(inputs, run_module, "adoption")
        obstacle = version_change.ci_obstacle(inputs)
        build_plan["rollback_snapshot"] = {"path": path, "versions": "", "obstacle": obstacle, "is_required": True}
        build_plan["saving_first"] = switching[:1]
    return {**build_plan, **entries, "warnings": warnings}


def judge(report: Adoption, direction: str, accepted: t.Collection[str]) -> tuple[list[str], list[str]]:
    """Return the reasons against switching one server, and the changes that are allowed."""
    errors = list(report["obstacles"])
    notes = []
    for difference in report["differences"]:
        name = difference["name"]
        text = _describe(difference)
        is_accepted = any(name == other or name.startswith(f"{other}.") for other in accepted)
        if IDENTITY.fullmatch(name) or (direction == "adopt" and name.startswith("audit.")):
            errors.append(f"{text}, and it must stay")
        elif is_accepted or (direction == "undo" and not ADDRESS.fullmatch(name)):
            notes.append(text)
        else:
            errors.append(f"{text}. Keep it in the inventory, or name it in holdfast_accept_differences")
    return errors, notes


def _describe(difference: Difference) -> str:
    if difference["old"] == difference["new"]:  # Neither value is shown.
        return f"{difference['name']} would change"
    return f"{difference['name']} would change from {difference['old']} to {difference['new']}"


def _lines_by_message(messages: t.Iterable[tuple[str, str]]) -> list[str]:
    """Return one line for each message, with all the hosts that it applies to."""
    return [f"{', '.join(hosts)}: {message}" for message, hosts in grouped(messages).items()]


def cluster_errors(
    inputs: RunInputs, run_module: RunModule, info: ClusterState, inventory: NewInventory, has_begun: bool
) -> list[str]:
    """Return the reasons against an adoption that the API shows. One that has begun may have left a server sealed."""
    if not info.members:
        reason = info.membership_error or "no server is active"
        return [] if has_begun else [f"the members cannot be read: {reason}. Run the playbook status"]
    errors = []
    if missing := [member.node_id for member in info.members if member.node_id not in inventory.node_ids]:
        errors.append(f"the inventory lacks the members {', '.join(missing)}. Add their hosts, or remove them")
    versions = {node.version for node in info.nodes if node.version}
    wanted = inventory.versions
    if len({version_numbers(version) for version in versions | wanted}) > 1:
        errors.append(
            f"the servers run {', '.join(sorted(versions))}, and holdfast_release is {', '.join(sorted(wanted))}. An "
            "adoption keeps the version"
        )
    errors += _audit_errors(inventory.audit, run_module("audit_devices", devices=[])["present"])
    if not has_begun:
        errors += _key_errors(inputs, run_module)
    return errors


def _audit_errors(devices_by_host: t.Mapping[str, t.Any], enabled_devices: audit.Table) -> list[str]:
    """Return an error for each audit log that our unit would not let a leader write."""
    errors = []
    for host, devices in devices_by_host.items():
        wanted_devices = audit.devices_in(devices)
        directories = {device.directory for device in wanted_devices}
        for path, listing in enabled_devices.items():
            device = audit.Device.listed(path, listing)
            if device.file and not os.path.isabs(device.file):
                errors.append((host, f"the audit device {path} has a relative path. Replace that device"))
            elif device.directory and device.directory not in directories:
                entry = audit.entry(path, listing, declare=False)
                errors.append((host, f"holdfast_audit lacks the audit device {path}. Add {entry}"))
    return _lines_by_message(errors)


def _key_errors(inputs: RunInputs, run_module: RunModule) -> list[str]:
    """Return an error unless the stored keys are proven, or the servers need none from this controller."""
    if inputs.leave_sealed:
        return []
    proofs = run_module("raft_keys_info")
    shares = proofs["shares"]
    if shares["status"] == "wrong":
        return [f"the keys in {inputs.paths.keys.place} are not this cluster's. Put the valid ones there"]
    if shares["status"] != "proven" and proofs["seal_type"] == "shamir":
        return [f"the unseal keys are not proven: {shares['reason']}. Check holdfast_shares_file"]
    return []


def status_errors(inputs: RunInputs, info: ClusterState) -> list[str]:
    """Return the problems that the playbook status would report for the old servers."""
    if not info.members or inputs.use_override(overrides.STATUS_PROBLEMS):
        return []
    diagnosing = dataclasses.replace(inputs, playbook=dataclasses.replace(inputs.playbook, diagnoses=True))
    problems = summary.problems(diagnose(gather(diagnosing, info, inputs.described())))
    causes = [problem.cause for problem in problems if problem.rule != "adoption_unfinished"]
    errors = [f"{cause}. The playbook status, with the old inventory, has the remedy" for cause in causes]
    if errors:
        errors[-1] += f". To adopt the servers as they are, set {overrides.STATUS_PROBLEMS.setting}"
    return errors


def require_snapshot(inputs: RunInputs, _run_module: RunModule, plan: AdoptionPlan) -> ModuleResult:
    """Return a line that names the snapshot from before the adoption. Raise RaftError if it was not saved."""
    path = plan["rollback_snapshot"]["path"]
    obstacle = plan["rollback_snapshot"]["obstacle"]
    if inputs.check_mode and not obstacle:
        return {"line": "a snapshot would be saved first"}
    if not os.path.isfile(path):
        reason = obstacle or str(inputs.result.get("msg") or "no file was written").rstrip(".")
        raise RaftError(f"No server was adopted, because the snapshot was not saved: {reason}")
    return {"line": f"this snapshot was saved first: {path}"}


def check_result(inputs: RunInputs, run_module: RunModule, plan: AdoptionPlan) -> ModuleResult:
    """Run the closing check, and add what the operator still has to do to its report."""
    next_steps = []
    if plan["adoption"] == "undo":
        notes = _notes_of_undo(inputs, plan)
    elif not plan["restarting"]:
        notes = ["all servers are adopted already. The playbook build applies changes of the inventory", *ADVICE]
    elif inputs.check_mode:
        has_differences = any(inputs.registered(host).inspection["adoption"]["differences"] for host in inputs.wanted)
        notes = ["only the accepted settings change" if has_differences else "no setting changes"]
        variables = {"confirm": inputs.name}
        if accepted := inputs.variables.names("holdfast_accept_differences"):
            variables["accept_differences"] = ",".join(accepted)
        arguments = playbook_arguments("adopt", **variables)
        next_steps = [NextStep(command_line.for_this_inventory(arguments, inputs.variables))]
    else:
        notes = list(ADVICE)
    return closing.check_result(inputs, run_module, plan, notes, next_steps)


def _notes_of_undo(inputs: RunInputs, plan: AdoptionPlan) -> list[str]:
    notes = []
    if managed := [host for host in inputs.wanted if host not in plan["restoring_units"]]:
        notes.append(f"added after the adoption, and still managed: {', '.join(managed)}")
    if not inputs.check_mode:
        notes.append("use the old inventory again, with holdfast_service")
    return notes
