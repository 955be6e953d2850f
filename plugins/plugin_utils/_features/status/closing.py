# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The closing check of a playbook that changes a cluster. It collects the facts for verdict.py, and reports."""

from __future__ import annotations

import time
import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import NextStep, new_steps, printed
from ....module_utils._base.waiter import Waiter
from ....module_utils._cluster import namespaces
from ....module_utils._cluster.models import Node
from ....module_utils._cluster.split_brain import rival_leaders
from ....module_utils._features.status.availability import outage
from ....module_utils._features.status.evidence import Evidence
from ....module_utils._features.status.rules import diagnose
from ..._ansible.result_channel import warning_line
from ..._plan import restore_record
from ..._plan.changes import describe, descriptions, left_to_do, of_run, summary_of, timeout_error
from ..._plan.modules import ANONYMOUS, RunModule, raft_info
from ..._plan.plan import ModuleResult, Options, Plan
from ..._plan.playbook import Change, Repair
from ..._plan.run_inputs import RunInputs, old_inputs
from . import seal_migration, verdict
from .evidence import gather
from .show import POLL_INTERVAL_S, STATUS_TIMEOUT_S, as_message, read_cluster, refreshed

# The rules of the diagnosis that find an unsealed server which does not get the leader's log.
CUT_OFF = ("other_cluster", "removed", "not_joined", "old_address", "no_log")
# The statuses of a leader that does not serve; 0 means no response. One that denies a request does serve.
FAILED_STATUSES = (0, 500, 502, 503, 504)


def plan_check(inputs: RunInputs, nodes: t.Mapping[str, Node]) -> Plan:
    """Return the plan entries for the closing check. `nodes` has each host's status before the first change."""
    wanted = {host: node for host, node in nodes.items() if host in inputs.wanted}
    play_hosts = [host for host in inputs.wanted if host in inputs.play_hosts]
    seal = seal_migration.state_of(wanted.values())
    return {
        "run_hosts": play_hosts or list(inputs.play_hosts),  # --limit may name only a host that leaves.
        "before": {
            "leaders": [host for host, node in wanted.items() if node.is_leader],
            "has_retired_leader": any(node.is_leader for host, node in nodes.items() if host not in wanted),
            "sealed": [host for host, node in wanted.items() if node.initialized and node.sealed],
            "unsealed": [host for host, node in wanted.items() if not node.sealed],
            "serving": [host for host, node in wanted.items() if not _status_error(host, node)],
            "seal_type": seal.seal_type or seal_migration.configured_seal(inputs),
            "seal_migrates": seal.migrates,
        },
    }


def check_result(
    inputs: RunInputs,
    run_module: RunModule,
    plan: Plan,
    notes: t.Sequence[str] = (),
    next_steps: t.Sequence[NextStep] = (),
) -> ModuleResult:
    """Wait until the run has succeeded, and return its report. Raise RaftError if it never does.

    The report has the changes, the `notes`, the cluster's state, and the commands in `next_steps`.
    """
    if "before" not in plan:
        raise RaftError(
            f"The plan of {inputs.playbook.name} has no changes to check. Run the playbook from its beginning"
        )
    changes = of_run(inputs, plan)
    run = _describe_run(inputs, plan, changes)
    state_lines = [] if run.is_exempt else _wait(inputs, run_module, plan, run, changes)
    if restore_record.is_unfinished(inputs) and restore_record.is_finished_by(inputs, plan):
        restore_record.set_warning(inputs, False)

    summary = summary_of(inputs, plan)
    if not run.is_exempt:
        summary = refreshed(inputs, run_module, plan, summary)
    fingerprints = summary.get("fingerprints", [])
    if "rotating" in plan:  # A rekey has printed its reminders already.
        fingerprints = inputs.registered(inputs.play_hosts[0]).key_proof.get("fingerprints", [])
    if summary:
        state_lines = summary["summary"].splitlines() if isinstance(summary["summary"], str) else summary["summary"]
    if summary.get("shell") and not any(change.description for change in changes):
        changes.append(Change(f"updated {summary['shell_file']}"))
    lines = describe(inputs, changes, follows_forecast=bool(plan.get("predicted_members")))
    if failed_hosts := [host for host in inputs.initial_hosts if host not in inputs.play_hosts]:
        lines.append(f"this run has failed on {', '.join(failed_hosts)}: see the error above")
    lines += map(warning_line, inputs.variables.value("_hf_closing_warnings") or ())
    if plan.get("sealing_namespaces") and not summary and not inputs.check_mode:
        lines.append(warning_line(f"the change of leader has sealed {namespaces.describe(plan['sealing_namespaces'])}"))
    lines += [*notes, *state_lines]
    shown = summary.get("reported", {})
    shown_steps = [NextStep(**fields) for fields in shown.get("next", ())]
    steps = [*new_steps(left_to_do(inputs, changes), shown_steps), *next_steps]
    if steps and not shown_steps:
        lines.append("next:")
    lines += printed(steps)
    reported = {**shown, "changes": descriptions(changes), "next": [step._asdict() for step in (*shown_steps, *steps)]}
    return {"summary": as_message(lines), "fingerprints": fingerprints, "reported": reported}


def _wait(
    inputs: RunInputs, run_module: RunModule, plan: Plan, run: verdict.Run, changes: t.Sequence[Change]
) -> list[str]:
    """Wait for a state in which the run has succeeded, and describe it. Raise RaftError if none comes."""
    waiter = Waiter(0)
    if inputs.registered(inputs.play_hosts[0]).summary.get("timed_out_at", 0) < plan["made_at"]:
        waiter = Waiter(inputs.wait_timeout)
    sends_token = inputs.playbook.closes_with_token
    if inputs.old_group and inputs.variables.flag("holdfast_back"):
        inputs = old_inputs(inputs)
        plan = t.cast(Plan, plan["old_plan"])
        sends_token = False

    # The first attempt does not wait for a dead host. The later ones give a slow server its full time.
    options: Options = {
        "probe": sends_token and bool(run.started or run.updated),
        "read_metrics": sends_token and _may_have_missed_a_restore(inputs, plan, run),
        "status_timeout": STATUS_TIMEOUT_S,
    }
    while True:
        state = _read_state(inputs, run_module, plan, sends_token, options)
        errors = verdict.find_errors(run, state)
        if not errors:
            return _state_lines(inputs.name, state)
        if options["status_timeout"] is None and not waiter.left():
            raise timeout_error(inputs.name, errors, changes)
        options["status_timeout"] = None
        time.sleep(POLL_INTERVAL_S)


def _state_lines(cluster: str, state: verdict.State) -> list[str]:
    """Describe the cluster for a playbook that has no summary. Health is left out, as the token may not read it."""
    if state.leader_error:
        heading = f"cluster {cluster} is not in service"
    else:
        heading = f"cluster {cluster} is in service, leader: {state.leader}"
    return [heading, *state.not_serving.values()]


def _may_have_missed_a_restore(inputs: RunInputs, plan: Plan, run: verdict.Run) -> bool:
    """Return whether the run has brought back a server that may keep old policies and transit keys in memory.

    OpenBao does that if it was down during a restore. Only the full diagnosis compares those with the leader's.
    """
    may_be_openbao = bool(inputs.release or inputs.service)
    returned = [host for host in run.started if host not in plan["before"]["serving"]]
    return may_be_openbao and bool(run.leaders_before) and bool(returned)


def _describe_run(inputs: RunInputs, plan: Plan, changes: t.Sequence[Change]) -> verdict.Run:
    playbook = inputs.playbook
    before = plan["before"]
    started: set[str] = set()
    updated: set[str] = set()
    for change in changes:
        started.update(change.started)
        updated.update(change.updated)
    gives_one_key = "holdfast_partial" in playbook.variables and inputs.variables.flag("holdfast_partial")
    has_key_holders = "holdfast_leave_sealed" in playbook.variables and plan["leave_sealed"]
    outcome = inputs.registered(inputs.play_hosts[0]).outcome
    return verdict.Run(
        hosts=plan["run_hosts"],
        started=started,
        updated=updated.intersection(before["serving"]),
        leaders_before=before["leaders"],
        check_mode=inputs.check_mode,
        unused_database="restored_file" in plan and bool(outcome.get("unused_database")),
        leaves_sealed=gives_one_key or has_key_holders,
        is_partial=_is_partial(inputs, plan),
        only_files=playbook.repairs is Repair.FILES,
    )


def _is_partial(inputs: RunInputs, plan: Plan) -> bool:
    """Return whether the run is a repair that cannot bring a quorum of voters back by itself."""
    if inputs.playbook.repairs is not Repair.SERVERS:
        return inputs.playbook.repairs is Repair.FILES
    voters = [host for host, member in plan["members"].items() if not member["non_voter"]]
    repaired = [host for host in voters if host in plan["run_hosts"] and host not in plan.get("postponed_restarts", ())]
    return len(repaired) <= len(voters) / 2


def _read_state(
    inputs: RunInputs, run_module: RunModule, plan: Plan, sends_token: bool, options: Options
) -> verdict.State:
    options = {**options, "url": plan["api"]["url"]}
    try:
        if sends_token:
            info = read_cluster(inputs, run_module, **options)
        else:
            info = raft_info(run_module, **options, **ANONYMOUS)
    except RaftError as exc:
        return verdict.State(leader_error=f"its state cannot be read ({exc})")
    return describe_state(gather(inputs, info, plan))


def describe_state(evidence: Evidence) -> verdict.State:
    """Return the part of a diagnosis that decides the result of a run."""
    findings = diagnose(evidence)
    not_serving = {}
    for server in evidence.servers:
        if error := _status_error(server.name, server.node):
            not_serving[server.name] = error
        elif server.fails_clients:
            not_serving[server.name] = f"{server.name} fails its clients: {server.fails_clients}"
    rivals = rival_leaders(evidence.nodes)
    unsealed_voters = [server for server in evidence.voters if server.unsealed and not evidence.is_foreign(server)]
    return verdict.State(
        rival_leaders=[server.name for server in evidence.servers if server.node in rivals],
        leader=next((server.name for server in evidence.servers if server.node.is_leader), evidence.observed.leader),
        leader_error=_leader_error(evidence, not_serving.values()),
        quorum_unsealed=len(unsealed_voters) >= evidence.quorum,
        sealed=[server.name for server in evidence.servers if server.node.reachable and server.node.sealed],
        not_serving=not_serving,
        cut_off={finding.server: finding.cause for finding in findings if finding.rule in CUT_OFF},
    )


def _leader_error(evidence: Evidence, server_errors: t.Iterable[str]) -> str:
    """Return why no leader serves requests, or an empty string."""
    observed = evidence.observed
    if cause := outage(evidence):
        return cause
    if not observed.leader:
        return "; ".join(["this controller finds no leader", *server_errors])
    if observed.view is None and observed.membership_status in FAILED_STATUSES:
        return f"the leader does not serve a read ({observed.membership_error})"
    return ""


def _status_error(host: str, node: Node) -> str:
    """Return why a server with this status serves no client, or an empty string."""
    if not node.reachable:
        return f"{host} does not respond ({node.error})"
    if node.removed:
        return f"{host} has been removed from the cluster"
    if not node.initialized:
        return f"{host} is not initialised"
    if node.sealed:
        return f"{host} is sealed"
    if node.lacks_data_key:
        return f"{host} has missed a new data key, and needs a restart"
    if node.ha_enabled and not (node.is_leader or node.leader_address):
        return f"{host} knows no leader"
    return ""
