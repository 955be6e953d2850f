# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lock and the checks around a planning step, in their order."""

from __future__ import annotations

import typing as t

from ...module_utils._base.ephemeral import in_execution_environment, under_runner
from ...module_utils._base.errors import RaftError
from .._features.restore import standbys
from .._features.servers import failure, ports, restarts, rollback, seal_check, version_change
from .._features.status import closing, leaders, reminders, show
from .._plan import cluster_settings, installed, jobs, lock, written_paths
from .._plan.inventory.overrides import FORCE_WARNING
from .._plan.modules import RunModule
from .._plan.plan import Plan
from .._plan.playbook import Lock, Playbook, Step
from .._plan.run_inputs import RunInputs, old_inputs
from .._plan.validation import first_error


def _add_nothing(_inputs: RunInputs, _run_module: RunModule, _plan: Plan) -> Plan:
    return {}


# Every playbook has these steps.
SHARED_STEPS: dict[str, Step[RunInputs]] = {
    "read": _add_nothing,
    "check_ports": ports.check_ports,
    "check_mounts": restarts.check_mounts,
    "check_seals": seal_check.check_seals,
    "report_rollback_snapshot": version_change.report_rollback_snapshot,
    "show": show.show,
    "check_result": closing.check_result,
    "record_reminders": reminders.record,
    "warn_of_standbys": standbys.warn_of_standbys,
    "plan_standby_restarts": standbys.plan_standby_restarts,
    "locate_rolled_back": rollback.locate,
    "find_logs": failure.find_logs,
    "fail": failure.fail,
}
# Step names of earlier versions. Each means the first of its new names that the playbook has, or else does nothing.
RELEASED_STEPS = {
    "plan": (),
    "verify": ("plan_rollback", "plan_repair", "plan_joins", "plan_token"),
    "end": (
        "check_members",
        "instruct_key_holders",
        "list_controller_files",
        "list_snapshot_keys",
        "prove_keys",
        "report_restore",
        "report_snapshot",
        "wait_for_leader",
    ),
    "rescue": ("find_logs",),
    "ports": ("check_ports",),
    "report_adoption": ("check_result",),
}


def find_step(playbook: Playbook[RunInputs], name: str) -> Step[RunInputs]:
    """Return the function of a playbook's step. Raise RaftError if it has no such step."""
    steps = {**SHARED_STEPS, **playbook.steps}
    for candidate in (name, *RELEASED_STEPS.get(name, ())):
        if candidate in steps:
            return steps[candidate]
    if name in RELEASED_STEPS:
        return _add_nothing
    raise RaftError(f"The playbook {playbook.name} has no step {name}. Use one of these: {', '.join(steps)}")


def returns_plan(name: str) -> bool:
    """Return whether a step returns a new plan. The other steps use the existing one."""
    return name in ("read", "verify") or name.startswith("plan")


def is_first_step(playbook: Playbook[RunInputs], name: str, plan: Plan) -> bool:
    """Return whether a step begins its playbook. The earlier plan may be from another import of the same playbook."""
    if name in ("read", playbook.first_step):
        return True
    return returns_plan(name) and plan.get("playbook") != playbook.name


def take_lock(inputs: RunInputs) -> None:
    """Wait for the lock of each cluster that the run changes, if the playbook's declaration asks for that."""
    if inputs.check_mode or inputs.playbook.lock is Lock.NEVER:
        return
    if inputs.playbook.lock is Lock.IN_AWX and not in_execution_environment():
        return
    homes = [inputs.home]
    if inputs.old_group:
        homes.append(old_inputs(inputs).home)
    for home in sorted(homes):  # With one order, two migrations cannot wait for each other.
        lock.hold(home)


def run_step(
    inputs: RunInputs,
    name: str,
    plan: Plan,
    run_module: RunModule,
    generated: t.Collection[str] = (),
    unseen_settings: str = "",
    warn: t.Callable[[str], None] = lambda _text: None,
) -> dict[str, t.Any]:
    """Run a step with its checks, and return its result. Raise RaftError if the playbook must stop.

    `generated` has the files that the inventory's lookups have created. `unseen_settings` describes the user's settings
    that this playbook does not get. `warn` prints a warning at once, so that it also comes before an error.
    """
    playbook = inputs.playbook
    step = find_step(playbook, name)
    if name in ("read", "plan"):
        # This comes first, because describing the servers also templates the variables that this playbook does not use.
        jobs.check_generated(inputs, run_module, generated)
        if playbook.sends_secrets:
            installed.check_generated(inputs, generated)
        jobs.check_home(inputs, run_module)
    # Later steps do not validate again, because the run itself changes the files that are checked.
    if is_first_step(playbook, name, plan):
        if warning := cluster_settings.warning(inputs):
            warn(warning)
        if error := first_error(inputs):
            raise RaftError(error)
        if playbook.written_paths:
            installed.check(inputs, playbook.written_paths(inputs))
    if name == "plan" and playbook.builds:
        cluster_settings.check_new_servers(inputs)
    if name == "plan" and playbook.creates_cluster:
        _check_new_cluster(inputs, run_module, unseen_settings)
    closing_plan: Plan = {}
    if "before" in plan and not is_first_step(playbook, name, plan):
        closing_plan = {"before": plan["before"], "closing": plan["closing"]}
    elif name == ("plan" if "plan" in playbook.steps else "read"):
        closing_plan = _inspect_servers(inputs, run_module)
    result = dict(step(inputs, run_module, plan))
    if notices := _override_notices(inputs, is_first_step(playbook, name, plan)):
        result["warnings"] = [*result.get("warnings", ()), *notices]
    if name == "plan" and result.get("seal_key_due"):
        installed.check(inputs, [inputs.seal_key])
    if name == "plan" and under_runner():
        jobs.check_planned_keys(inputs, t.cast(Plan, result))
        jobs.mark_new_home(inputs, run_module, t.cast(Plan, result))
    if name == "show" and not result["key_fault"]:
        jobs.record_members(inputs, run_module, is_new=not plan.get("initialized", True))
    if returns_plan(name):
        return {**inputs.described(), **closing_plan, **result}
    return result


def _override_notices(inputs: RunInputs, is_first: bool) -> list[str]:
    """Return a warning for each check that a step has overridden. The first step also warns of holdfast_force."""
    notices = [check.notice for check in dict.fromkeys(inputs.used_overrides)]
    if is_first and inputs.override_names and inputs.variables.flag("holdfast_force"):
        return [FORCE_WARNING, *notices]
    return notices


def _inspect_servers(inputs: RunInputs, run_module: RunModule) -> Plan:
    """Read the servers' status before the first change, and return the plan entries for the closing check.

    Raise RaftError if two servers lead, and the playbook does not allow that.
    """
    playbook = inputs.playbook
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


def _check_new_cluster(inputs: RunInputs, run_module: RunModule, unseen_settings: str) -> None:
    """Raise RaftError for the mistakes that stop a new cluster, and of which an existing one is only warned."""
    if unseen_settings:
        error = f"{unseen_settings}. A new cluster is not built without them, so nothing was changed"
    else:
        error = installed.write_error(inputs, written_paths.of_new_cluster(inputs))
    if error and not jobs.cluster_exists(inputs, run_module):
        raise RaftError(error)
