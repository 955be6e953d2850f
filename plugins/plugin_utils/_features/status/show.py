# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step that reads the cluster's state and builds the summary."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import glob
import os
import shutil
import time
import typing as t

from ansible import constants
from ansible.errors import AnsibleError

from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import NextStep, printed
from ....module_utils._base.products import HOLDFAST, KINDS, Product
from ....module_utils._base.waiter import Waiter
from ....module_utils._cluster.raft.standbys import HEALTH_LAG_S
from ....module_utils._features.status import audit
from ....module_utils._features.status.availability import outage
from ....module_utils._features.status.evidence import Evidence
from ....module_utils._features.status.finding import Finding, Shell
from ....module_utils._features.status.reading import has_newer_format
from ....module_utils._features.status.rules import diagnose
from ....module_utils._features.status.state import ClusterState
from ....module_utils._host.probing import Check
from ....module_utils._http.proxy.connect import has_routes
from ..._actions.controller import HOME_KEY, with_api_defaults
from ..._ansible.result_channel import CHANNEL
from ..._plan import changes, command_line, jobs, restore_record, shell_file
from ..._plan.inventory.values import Variables, flag
from ..._plan.modules import ANONYMOUS, RunModule, cluster_id_of, raft_info
from ..._plan.plan import ModuleResult, Options, Plan
from ..._plan.result_file import Reported
from ..._plan.run_inputs import RunInputs
from . import key_summary, leader_needs, reminders, seal_migration, summary
from .evidence import gather, missing_files, needed_files, uninspected, unread_elections, unread_snapshots
from .plan import StatusPlan

STATUS_TIMEOUT_S = 1.5  # A dead host must not delay the playbook status for long.
POLL_INTERVAL_S = 0.5
# The rules that rely only on autopilot, which is wrong for some seconds after a restore or a restart.
LAGGING_RULES = ("unhealthy", "dead_member", "low_tolerance")
# The keys of the result of `show` that make one of the following tasks run.
NEED_TASKS = ("log_hosts", "successor_hosts", "shell", "ends_run", "key_fault", "has_new_seal")


def show_and_record(inputs: RunInputs, run_module: RunModule, plan: StatusPlan) -> ModuleResult:
    """Return the result of `show`, and record the servers in the cluster's home unless that has wrong keys."""
    result, info = show(inputs, run_module, plan)
    if not result["key_fault"]:
        is_new = not plan.get("initialized", True)
        joined_hosts = plan.get("new_members", ())
        with_data = [member.url for host, member in inputs.members.items() if host not in joined_hosts]
        jobs.record_members(inputs, run_module, is_new, plan.get("wiped_urls", ()), with_data, info.nodes)
    return result


@CHANNEL.summarising()
def show(inputs: RunInputs, run_module: RunModule, plan: StatusPlan) -> tuple[ModuleResult, ClusterState]:
    """Return the step's result, and the state that it describes.

    The result has the `summary`, any errors, and the new content of the shell file (`shell`) if it has to change.
    The closing check prints the summary after the run's changes, and adds the commands that are not in `reported`.
    With `ends_run`, no closing check follows.

    The playbook repeats this step after it has read the logs of `log_hosts`, or has let `successor_hosts` try their
    audit devices and plugins. In the second case, `info` saves another reading of the cluster's state.
    """
    info = _known_state(inputs, plan) or _serving(inputs, run_module, plan)
    return _summarize(inputs, run_module, plan, info), info


def _summarize(inputs: RunInputs, run_module: RunModule, plan: StatusPlan, info: ClusterState) -> ModuleResult:
    # After a removal, the shell file may name a host that has left.
    has_shell = os.path.isfile(inputs.paths.environment)
    writes_shell = inputs.playbook.builds or (inputs.playbook.removes_servers and has_shell)
    has_logs = flag(inputs.result.get("has_logs"), False)
    tried_hosts = inputs.result.get("tried_hosts", [])
    evidence = gather(inputs, info, plan, with_reports=has_logs, successors=tried_hosts)
    commands = _commands(inputs, plan)
    product = KINDS.get(evidence.product, HOLDFAST)
    shell = ""
    if writes_shell and not inputs.check_mode:
        shell_file.link_command(inputs.paths.home, _program(inputs, product))
        shell = _shell(inputs, plan, product)
    keys, key_error = report_keys(inputs, run_module, info, _keeps_keys(inputs, plan, info))
    if key_error and inputs.playbook.explain_error:
        key_error = inputs.playbook.explain_error(inputs, plan, key_error)
    due = reminders.Reminders([], []) if inputs.playbook.diagnoses else due_reminders(inputs, info)
    keys += due.lines
    run = run_facts(inputs, plan, wrote_shell=bool(shell or inputs.result.get("wrote_shell")))
    if summary.upgraded(info, run) and not run.finished and not outage(evidence):
        with contextlib.suppress(RaftError):  # Without an answer, the report suggests finishing the upgrade.
            run = dataclasses.replace(run, finished=not run_module(has_newer_format))
    unchecked = _unchecked(inputs, plan, evidence, tried_hosts)
    if inputs.playbook.diagnoses:
        keys = []  # The playbook status gives no advice on backups.
    run_changes = changes.of_run(inputs, plan)
    run = dataclasses.replace(
        run,
        keys=keys,
        not_checked=unchecked,
        left_to_do=changes.left_to_do(inputs, run_changes),
        client=_client(inputs, product),
        program=product.program,
    )
    findings = diagnose(evidence) if summary.is_built(info, run) else []
    if inputs.check_mode:
        findings = [finding for finding in findings if not _is_planned(finding, plan)]
    if _awaits_shrink(inputs, plan, evidence):
        findings = [finding for finding in findings if finding.rule != "unknown_member"]
        shrink = NextStep(commands.playbook("shrink"), "to remove the retired servers")
        run = dataclasses.replace(run, left_to_do=[*run.left_to_do, shrink])
    problems = summary.problems(findings)
    next_steps = summary.next_steps(info, run, findings, commands)
    if inputs.playbook.creates_cluster and not summary.is_built(info, run) and command_line.is_imported_dry_run():
        # A direct call would lack the variables of the import.
        next_steps = [NextStep("repeat this command without --check")]
    lines = summary.lines(info, run, evidence, findings)
    if next_steps:
        lines += ["next:", *printed(next_steps)]
    fails = bool(key_error or plan.get("removal_error") or plan.get("standby_error"))
    if fails:
        lines = [*changes.describe(inputs, run_changes), *lines]
    if inputs.variables.flag("_hf_shown"):
        lines = [*summary.not_checked_lines(unchecked), *_new_findings(inputs, findings, commands)]
    successor_hosts = []
    if _checks_successors(inputs, plan, evidence):
        successor_hosts = leader_needs.hosts_to_try(inputs, evidence)
    seal = seal_migration.state_of(evidence.nodes)
    reported: Reported = {
        "findings": [finding.as_dict(commands) for finding in findings],
        "not_checked": [{"subject": check.subject, "of": check.of, "reason": check.reason} for check in unchecked],
        "next": [step._asdict() for step in next_steps],
    }
    result: ModuleResult = {
        "made_at": time.time(),
        "summary": as_message(lines),
        "reported": reported,
        "ends_run": fails or inputs.playbook.diagnoses,
        "fingerprints": due.fingerprints if summary.is_built(info, run) else [],
        "seal_type": seal.seal_type,
        "seal_migrates": seal.migrates,
        "has_new_seal": seal_migration.has_ended(inputs, plan, seal),
        "findings": reported["findings"],
        "has_logs": has_logs,
        "log_hosts": hosts_to_inspect(inputs, evidence, findings),
        "tried_hosts": tried_hosts,
        "successor_hosts": successor_hosts,
        "audit_devices": dict(audit.devices_to_try(evidence)),
        "fault": "",
        "key_fault": key_error,
        "shell": shell,
        "shell_file": inputs.paths.environment,
    }
    result["needs_no_tasks"] = not plan.get("checks_policies") and not any(result[key] for key in NEED_TASKS)
    if successor_hosts and not result["log_hosts"] and not tried_hosts:
        result["info"] = dataclasses.asdict(info)
    if not plan.get("nothing_due") and outage(evidence):
        result["timed_out_at"] = time.time()  # The closing check does not wait a second time.
    if problems:
        causes = "; ".join(problem.cause for problem in problems)
        advice = f". {next_steps[0].as_sentence()}" if next_steps else ""
        result["fault"] = f"cluster {inputs.name}: {causes}{advice}"
    if info.initialized:
        result["ansible_stats"] = _workflow_stats(info)
    return result


def _unchecked(inputs: RunInputs, plan: StatusPlan, evidence: Evidence, tried_hosts: t.Collection[str]) -> list[Check]:
    """Return the checks that were not possible. Only the playbook status lists all of them."""
    if inputs.playbook.diagnoses:
        return [
            *evidence.observed.not_checked,
            *unread_snapshots(evidence),
            *unread_elections(evidence),
            *(Check(**fields) for fields in plan.get("unproven_keys", ())),
            *uninspected(inputs, evidence),
            *leader_needs.unread_devices(evidence),
        ]
    checks = []
    if _checks_successors(inputs, plan, evidence):
        checks += leader_needs.unchecked(inputs, evidence, tried_hosts)
        checks += leader_needs.unread_seals(evidence)
    return [*checks, *leader_needs.unread_returned(inputs)]


def _known_state(inputs: RunInputs, plan: StatusPlan) -> ClusterState | None:
    """Return the cluster's state if this run has read it since its last change. Reading it again is slow."""
    if plan.get("nothing_due"):
        return ClusterState.from_dict(plan["info"])
    if inputs.result.get("tried_hosts"):  # The step is repeated only to add what those hosts have found.
        fields = inputs.registered(inputs.play_hosts[0]).summary.get("info")
        return ClusterState.from_dict(fields) if fields else None
    return None


def refreshed(inputs: RunInputs, run_module: RunModule, plan: Plan, shown: Variables) -> Variables:
    """Repeat `show` if its result `shown` has problems, which may have passed by now. Otherwise return that result.

    Raise RaftError if the stored keys are wrong. The first `show` could not try them if there was no leader yet.
    """
    if not shown.get("fault"):
        return shown
    try:
        info = read_cluster(inputs, run_module, read_metrics=False)
    except RaftError:  # The run has succeeded, and must print its report.
        return shown
    current_plan = t.cast(StatusPlan, {**plan, "nothing_due": True})
    reports = {
        "has_logs": shown["has_logs"],
        "tried_hosts": shown.get("tried_hosts", []),
        "wrote_shell": bool(shown["shell"]),
    }
    with CHANNEL.summarising():
        current = _summarize(dataclasses.replace(inputs, result=reports), run_module, current_plan, info)
    if current["key_fault"]:
        raise RaftError(current["key_fault"])
    return {**current, "shell": shown["shell"]}  # The playbook has written the shell file in between.


def _checks_successors(inputs: RunInputs, plan: Plan, evidence: Evidence) -> bool:
    """Return whether the hosts should try their audit devices and plugins for this summary.

    The playbook status has done that already, and a rebuild ends with that playbook.
    """
    if inputs.playbook.diagnoses or inputs.variables.has("_hf_replaced"):
        return False
    changes_nothing = bool(plan.get("nothing_due")) and not plan.get("restarting")
    return not changes_nothing or leader_needs.has_needs_outside_build(inputs, evidence)


def hosts_to_inspect(inputs: RunInputs, evidence: Evidence, findings: t.Sequence[Finding]) -> list[str]:
    """Return the hosts whose logs would show that a member is locked out. The playbook status has read them already."""
    if inputs.playbook.diagnoses or evidence.product == HOLDFAST.name:
        return []
    behind = [finding.server for finding in findings if finding.rule == "no_log"]
    if not behind or not inputs.variables.flag("holdfast_status_hosts", True):
        return []
    return [server.name for server in evidence.servers if server.name in behind or server.node.is_leader]


def as_message(lines: list[str]) -> str | list[str]:
    """Return lines as the message of a debug task.

    The YAML result format folds long list items, which would break the commands. A single string is left intact.
    """
    result_format = constants.config.get_config_value("result_format", plugin_type="callback", plugin_name="default")
    return "\n".join(lines) if result_format == "yaml" else lines


def _is_planned(finding: Finding, plan: Plan) -> bool:
    """Return whether a finding only says that check mode has not joined or removed the servers."""
    if finding.server in (*plan.get("new_members", ()), *plan.get("predicted_members", ())):
        return True
    return finding.rule == "unknown_member" and bool(plan.get("leaving"))


def _awaits_shrink(inputs: RunInputs, plan: Plan, evidence: Evidence) -> bool:
    """Return whether a build has left retired members to the playbook shrink, and there are no other unknown ones."""
    unknown = {member.node_id for member in evidence.unmatched}
    return inputs.playbook.builds and bool(unknown) and unknown <= set(plan.get("retired_ids", ()))


def _new_findings(inputs: RunInputs, findings: t.Sequence[Finding], commands: Shell) -> list[str]:
    """Describe the findings of the diagnosis after a rebuild, without those that the rebuild's summary has shown."""
    shown = [finding["cause"] for finding in inputs.registered(inputs.play_hosts[0]).summary.get("findings", ())]
    new_findings = [finding for finding in findings if finding.cause not in shown]
    lines = summary.finding_lines(new_findings)
    if next_steps := commands.steps(new_findings):
        lines += ["next:", *printed(next_steps)]
    return lines or ["the full diagnosis, as in the playbook status, finds nothing else"]


def _serving(inputs: RunInputs, run_module: RunModule, plan: Plan) -> ClusterState:
    """Wait until the cluster serves requests, and return its state. Do not wait if too few servers are unsealed.

    Raise RaftError after the timeout, unless the closing check follows and reports it.
    """
    for _round in Waiter(inputs.wait_timeout).rounds(POLL_INTERVAL_S):
        info = read_cluster(inputs, run_module, read_metrics=False)
        cause = "" if inputs.check_mode else outage(gather(inputs, info, plan))
        if not cause:
            return _with_settled_health(inputs, run_module, plan, info)
    if flag(inputs.result.get("check_follows"), False):
        return info
    raise changes.timeout_error(inputs.name, [cause], changes.of_run(inputs, plan))


def _with_settled_health(inputs: RunInputs, run_module: RunModule, plan: Plan, info: ClusterState) -> ClusterState:
    """Return `info`, or a later state if autopilot or a seal migration may still lag behind this run's changes."""

    def is_settled(state: ClusterState) -> bool:
        evidence = gather(inputs, state, plan)
        is_migrating = any(node.is_leader and node.migrates for node in evidence.nodes)
        return not is_migrating and not any(finding.rule in LAGGING_RULES for finding in diagnose(evidence))

    if inputs.check_mode or is_settled(info):
        return info
    has_changed = any(change.started or change.updated for change in changes.of_run(inputs, plan))
    if not has_changed and not restore_record.is_unfinished(inputs):
        return info
    for _round in Waiter(min(HEALTH_LAG_S, inputs.wait_timeout)).rounds(POLL_INTERVAL_S):
        info = read_cluster(inputs, run_module, read_metrics=False)
        if is_settled(info):
            break
    return info


def _commands(inputs: RunInputs, plan: Plan) -> Shell:
    """Return the way to run playbooks and modules on this cluster, with the options of the current run."""
    api = {name: value for name, value in plan["api"].items() if value and name != HOME_KEY}

    def module_options(module: str, arguments: t.Mapping[str, t.Any]) -> Options:
        trust = {"leader_ca_cert_file": api["ca_cert"]} if module == "raft_join" and "ca_cert" in api else {}
        return {**with_api_defaults(module, arguments, api), **trust}

    playbook = functools.partial(command_line.for_this_inventory, variables=inputs.variables)
    return Shell(playbook, module_options, command_line.ad_hoc(inputs.variables, has_routes()))


def stored_keys(inputs: RunInputs) -> key_summary.StoredKeys:
    paths = inputs.paths
    has_shares = paths.keys.shares_command or os.path.isfile(paths.keys.shares_file)
    old_key_files = glob.glob(f"{glob.escape(paths.old_keys)}/*")
    return key_summary.StoredKeys(
        shares=paths.keys.place if has_shares else "",
        seal_key=_existing_file(inputs.seal_key),
        previous_seal_key=_existing_file(inputs.previous_seal_key),
        unused_seal_key="" if inputs.seal_key else _existing_file(paths.seal_key),
        ca_key=_existing_file(f"{paths.certificates.directory}/ca.key"),
        old_keys=paths.old_keys if old_key_files else "",
        next_ca_key=_existing_file(f"{paths.certificates.directory}/ca-next.key"),
        host_certificates=_host_certificates(inputs),
    )


def _host_certificates(inputs: RunInputs) -> list[tuple[str, str]]:
    """Return each host with the certificate and key that exist only there, as after an adoption."""
    hosts_and_files = []
    for host in inputs.own_certificates:
        listener = inputs.hostvars[host]["holdfast_node_listener_settings"]
        if files := [str(listener[name]) for name in ("tls_cert_file", "tls_key_file") if listener.get(name)]:
            hosts_and_files.append((host, " and ".join(files)))
    return hosts_and_files


def _existing_file(path: str) -> str:
    return path if os.path.isfile(path) else ""


def seal_key_options(stored: key_summary.StoredKeys) -> Options:
    return {"seal_key_file": stored.seal_key or None, "previous_seal_key_file": stored.previous_seal_key or None}


def _seal_type(info: ClusterState) -> str:
    return next((node.seal_type for node in info.nodes if node.initialized and node.seal_type), "")


def due_reminders(inputs: RunInputs, info: ClusterState, has_new_keys: bool = False) -> reminders.Reminders:
    backups = key_summary.backups(stored_keys(inputs), _seal_type(info))
    return reminders.find_due(inputs, backups, cluster_id_of(info.nodes), has_new_keys)


def _keeps_keys(inputs: RunInputs, plan: Plan, info: ClusterState) -> bool:
    """Return whether the run is a build that has left the keys of an existing cluster as they were."""
    if not inputs.playbook.builds or not plan.get("initialized") or inputs.variables.flag("_hf_rebuilt"):
        return False
    return not seal_migration.has_ended(inputs, plan, seal_migration.state_of(info.nodes))


def report_keys(
    inputs: RunInputs, run_module: RunModule, info: ClusterState, keeps_keys: bool = False
) -> tuple[list[str], str]:
    """Return the lines about keys, and the error for wrong ones. Playbooks that can change the keys prove them."""
    stored = stored_keys(inputs)
    lines = []
    if inputs.playbook.builds and not any(node.migrates for node in info.nodes):
        lines += key_summary.after_migration(inputs.disabled_seals, _seal_type(info))
    if not inputs.playbook.proves_keys or inputs.check_mode or not info.initialized:
        return lines, ""
    proofs = {"failed": True, "msg": "the cluster has no leader, or its CA is not here"}
    # The leader may be outside the group, such as a retired host.
    has_leader = any(node.is_leader for node in info.nodes) or info.observed.leader
    if has_leader and inputs.paths.certificates.known:
        proofs = run_module("raft_keys_info", tolerate=True, **seal_key_options(stored))
    verdict, error = key_summary.verdict(stored, proofs, inputs.leave_sealed, keeps_keys)
    return [*verdict, *lines], error


def read_cluster(inputs: RunInputs, run_module: RunModule, **options: t.Any) -> ClusterState:
    """Read the cluster's state. Without the CA the servers cannot be verified, so no token is sent."""
    if inputs.paths.certificates.known:
        return raft_info(run_module, **options)
    return raft_info(run_module, **{**options, **ANONYMOUS})


def run_facts(inputs: RunInputs, plan: Plan, wrote_shell: bool = False) -> summary.Run:
    """Collect the facts about this run for its summary.

    `wrote_shell` is true if the run writes or changes the shell file.
    """
    api = plan["api"]
    outdated = [*plan.get("postponed_restarts", ()), *plan.get("restarting", ())]
    finishes_upgrade = inputs.playbook.upgrades and inputs.variables.flag("holdfast_finish_upgrade")
    return summary.Run(
        name=inputs.name,
        diagnoses=inputs.playbook.diagnoses,
        needed=needed_files(api),
        missing=missing_files(api),
        token_apart=(api["token_file"], api["token_command"]) != (api["shares_file"], api["shares_command"]),
        has_keys=os.path.isfile(inputs.paths.keys.shares_file),
        newborn=not plan.get("initialized", True),
        has_stale_standbys=bool(plan.get("standby_error")),
        check_mode=inputs.check_mode,
        # With holdfast_restart=false, these wait for the rolling_restart playbook.
        waiting=[host for host in outdated if inputs.registered(host).inspection.get("restart")],
        service=inputs.service,
        environment=inputs.paths.environment if wrote_shell and not command_line.is_awx_job(inputs.variables) else "",
        before=plan.get("versions", ()),
        planned_versions=plan.get("new_versions", ()),
        # OpenBao and Vault cannot roll back once the new version has been leader.
        finished=finishes_upgrade or bool(inputs.release or inputs.service),
        ui=inputs.playbook.shows_ui and _has_ui(inputs),
    )


def _has_ui(inputs: RunInputs) -> bool:
    """Return whether the inventory turns the web UI on.

    Settings that can be evaluated only for a running host count as no.
    """
    try:
        return (inputs.variables.value("holdfast_node_settings") or {}).get("ui") in (True, "true")
    except (AnsibleError, AttributeError):
        return False


def _client(inputs: RunInputs, product: Product) -> str:
    """Return the product's command if this machine has it, or an empty string.

    For holdfast, bao and vault also serve.
    """
    if os.path.isfile(_program(inputs, product)):
        return product.program
    clients = KINDS.values() if product == HOLDFAST else [product]
    for client in clients:
        if shutil.which(client.program):
            return client.program
    return ""


def _program(inputs: RunInputs, product: Product) -> str:
    """Return the path that the product's command has if the playbooks have installed it on this machine."""
    return f"{inputs.variables.path('holdfast_node_prefix', f'/opt/{product.word}')}/current/bin/{product.program}"


def _shell(inputs: RunInputs, plan: Plan, product: Product) -> str:
    """Return the content of the shell file, or an empty string if the file is up to date."""
    api = plan["api"]
    render = functools.partial(shell_file.render, inputs.paths.home, program=_program(inputs, product))
    texts = [render(api)]
    if not api["token_file"] and not api["token_command"]:  # This run has its own token, maybe from that very file.
        with_root_token = render({**api, "token_file": api["shares_file"], "token_command": api["shares_command"]})
        texts.insert(0 if shell_file.sets_token(inputs.paths.environment) else 1, with_root_token)
    if any(shell_file.is_current(inputs.paths.environment, text) for text in texts):
        return ""
    return texts[0]


def _workflow_stats(info: ClusterState) -> ModuleResult:
    """Return the statistics that AWX passes to the later jobs of a workflow."""
    data = {
        "holdfast_result_leader": info.leader,
        "holdfast_result_members": [member.node_id for member in info.members],
    }
    return {"data": data, "per_host": False, "aggregate": False}  # Otherwise a second playbook appends to them.
