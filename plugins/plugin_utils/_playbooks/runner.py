# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lock and the checks around a planning step, in their order."""

from __future__ import annotations

import typing as t

from ...module_utils._base import symptoms
from ...module_utils._base.ephemeral import in_ci, in_execution_environment, under_runner
from ...module_utils._base.errors import NothingChanged, RaftError
from .._ansible.generated import GeneratedFiles
from .._features.status import closing, leaders, successors
from .._plan import advice, cluster_settings, expiry, installed, jobs, lock, written_paths
from .._plan.inventory.overrides import FORCE_WARNING
from .._plan.modules import RunModule
from .._plan.plan import ModuleResult, Plan
from .._plan.playbook import Lock, Playbook, Stage, Step
from .._plan.run_inputs import RunInputs
from .._plan.validation import first_error
from .declarations import find_step


def is_first_step(playbook: Playbook[RunInputs], name: str, plan: Plan) -> bool:
    """Return whether a step begins its playbook. The earlier plan may be from another import of the same playbook."""
    stage = find_step(playbook, name).stage
    if stage is Stage.READ or name == playbook.first_step:
        return True
    return stage is not None and plan.get("playbook") != playbook.name


def take_lock(inputs: RunInputs) -> None:
    """Wait for the lock of each cluster that the run changes, if the playbook's declaration asks for that."""
    if inputs.check_mode or inputs.playbook.lock is Lock.NEVER:
        return
    if inputs.playbook.lock is Lock.IN_AWX and not in_execution_environment():
        return
    for home in sorted(inputs.homes):  # With one order, two migrations cannot wait for each other.
        lock.hold(home)


def run_step(
    inputs: RunInputs, name: str, plan: Plan, run_module: RunModule, generated: GeneratedFiles
) -> ModuleResult:
    """Run a step with its checks, and return its result. Raise RaftError if the playbook must stop."""
    step = find_step(inputs.playbook, name)
    is_first = is_first_step(inputs.playbook, name, plan)
    if is_first:
        with generated.paused():
            take_lock(inputs)

    _validate(inputs, run_module, step.stage, is_first, generated.paths())
    closing_plan = _plan_closing_check(inputs, run_module, step.stage, {} if is_first else plan)

    result = _call(step, inputs, run_module, plan)
    if step.stage is Stage.PLAN:
        _check_losses(inputs, plan)
        _protect_new_keys(inputs, run_module, t.cast(Plan, result))
    if step.stage and (accepted := inputs.accepted_by_host or (not is_first and plan.get("accepted_by_host"))):
        result["accepted_by_host"] = accepted
    if step.stage:
        result = {**inputs.described(), **closing_plan, **_predictions(inputs, plan, is_first), **result}
    if step.stage is Stage.PLAN and closing_plan:
        result.update(successors.plan_check(inputs, run_module, t.cast(Plan, result)))

    if notices := _override_notices(inputs, is_first):
        result["warnings"] = [*result.get("warnings", ()), *notices]
    return result


def _predictions(inputs: RunInputs, plan: Plan, is_first: bool) -> Plan:
    """Return the plan's entry for the servers that an earlier playbook of this dry run would have joined."""
    if not inputs.check_mode or plan.get("home") != inputs.home:
        return {}
    joined = plan.get("new_members", ()) if is_first else ()
    return {"predicted_members": [*plan.get("predicted_members", ()), *joined]}


def _call(step: Step[RunInputs], inputs: RunInputs, run_module: RunModule, plan: Plan) -> ModuleResult:
    try:
        return dict(step.function(inputs, run_module, plan))
    except RaftError as exc:
        explain = inputs.playbook.explain_error if step.explains_errors else None
        if not explain or step.stage in (Stage.READ, Stage.PLAN) or symptoms.EXPLAINED in exc.symptoms:
            raise
        raise RaftError(explain(inputs, plan, str(exc)), symptoms.EXPLAINED) from exc


def advised(error: RaftError, inputs: RunInputs) -> RaftError:
    """Return a step's error with the advice for its symptoms."""
    failed_with = symptoms.with_connections(error.symptoms)
    playbook = inputs.playbook
    plan: Plan = {
        "playbook": playbook.name,
        "policies": list(playbook.policies),
        "overridable": [check.name for check in playbook.overrides],
    }
    if symptoms.subjects(failed_with, *expiry.KINDS):  # Without a connection, the inventory may be invalid.
        plan = inputs.described()
    return RaftError(advice.with_advice(str(error), failed_with, plan, inputs.variables))


def _validate(
    inputs: RunInputs, run_module: RunModule, stage: Stage | None, is_first: bool, generated: set[str]
) -> None:
    """Raise RaftError if the run must not begin. Later steps skip this, because the run changes the checked files."""
    playbook = inputs.playbook
    if is_first and (warning := installed.warning(inputs, generated)):
        inputs.warn(warning)
    if stage in (Stage.READ, Stage.PLAN):
        # This comes first, because describing the servers also templates the variables that this playbook does not use.
        jobs.check_generated(inputs, run_module, generated)
        if playbook.sends_secrets:
            installed.check_generated(inputs, generated)
        jobs.check_home(inputs, run_module)
    if is_first:
        cluster_settings.check(inputs)
        if error := first_error(inputs):
            raise RaftError(error)
        if playbook.written_paths:
            installed.check(inputs, playbook.written_paths(inputs))
    if stage is Stage.PLAN and playbook.creates_cluster:
        _check_new_cluster(inputs, run_module)


def _check_losses(inputs: RunInputs, plan: Plan) -> None:
    """Raise NothingChanged for a loss that a host's inspection has reported, and that the plan has not accepted."""
    for host in inputs.play_hosts:
        inspection = inputs.registered(host).inspection
        if inspection.get("plan_made_at") != plan.get("made_at"):  # An earlier playbook has left it.
            continue
        for name, error in inspection.get("losses", {}).items():
            if name not in inputs.accepted_by_host.get(host, ()):
                raise NothingChanged(error)


def _protect_new_keys(inputs: RunInputs, run_module: RunModule, plan: Plan) -> None:
    """Raise RaftError if the keys that a plan creates would be lost. Mark a job's home for those of a new cluster."""
    if plan.get("seal_key_due"):
        installed.check(inputs, [inputs.seal_key])
    if under_runner() or in_ci():
        jobs.check_planned_keys(inputs, plan)
    if under_runner():
        jobs.mark_new_home(inputs, run_module, plan)


def _override_notices(inputs: RunInputs, is_first: bool) -> list[str]:
    """Return a warning for each check that a step has overridden. The first step also warns of holdfast_force."""
    notices = [check.notice for check in dict.fromkeys(inputs.used_overrides)]
    if is_first and inputs.override_names and inputs.variables.flag("holdfast_force"):
        return [FORCE_WARNING, *notices]
    return notices


def _plan_closing_check(inputs: RunInputs, run_module: RunModule, stage: Stage | None, plan: Plan) -> Plan:
    """Read the servers' status before the first change, and return the plan entries for the closing check.

    Raise RaftError if two servers lead, and the playbook does not allow that.
    """
    if "before" in plan:
        return {"before": plan["before"], "run_hosts": plan["run_hosts"]}
    playbook = inputs.playbook
    has_plan_stage = any(step.stage is Stage.PLAN for step in playbook.steps.values())
    if stage is not (Stage.PLAN if has_plan_stage else Stage.READ):
        return {}
    hosts = list(inputs.wanted)
    # With holdfast_remove, a playbook that only reads can still use one of the sides.
    if playbook.needs_one_leader and playbook.lock is Lock.ALWAYS:
        hosts += inputs.leavers
    checks_leaders = playbook.needs_one_leader and len(hosts) > 1
    nodes = {}
    if checks_leaders or playbook.changes:
        nodes = leaders.read_nodes(inputs, run_module, hosts)
    if checks_leaders:
        leaders.check_one_leader(nodes)
    return closing.plan_check(inputs, nodes) if playbook.changes else {}


def _check_new_cluster(inputs: RunInputs, run_module: RunModule) -> None:
    """Raise RaftError for the mistakes that stop a new cluster, and of which an existing one is only warned."""
    if unseen_settings := inputs.unseen_settings(inputs):
        error = f"{unseen_settings}. A new cluster is not built without them, so nothing was changed"
    else:
        error = installed.write_error(inputs, written_paths.of_new_cluster(inputs))
    if error and not jobs.cluster_exists(inputs, run_module):
        raise RaftError(error)
