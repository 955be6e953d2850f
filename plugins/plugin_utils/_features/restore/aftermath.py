# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The work that is left once a restore has replaced the data. A second restore would lose the writes since then."""

from __future__ import annotations

import typing as t

from ....module_utils._base import symptoms
from ....module_utils._base.errors import RaftError
from ....module_utils._base.next_steps import NextStep, printed
from ....module_utils._cluster.snapshot.restored_mounts import RESTORED
from ..._plan import command_line, logins, restore_record
from ..._plan.changes import result_of
from ..._plan.inventory.values import Variables
from ..._plan.plan import Plan
from ..._plan.playbook import Change
from ..._plan.run_inputs import RunInputs
from . import mounts
from .plan import RestorePlan


def with_outcome(inputs: RunInputs, plan: RestorePlan, error: str) -> str:
    """Add to the error of a later step that the data is restored, and what to run instead of a second restore.

    The errors of a rebuild stay as they are, because it is safe to run that playbook again.
    """
    restored = result_of(inputs, "_hf_loaded" if inputs.in_database else "_hf_restored")
    # The plan has that key once any followers that were left behind are repaired.
    has_worked = restored.get("changed") and (not restored.get("msg") or "has_stale_standbys" in plan)
    if not has_worked or inputs.check_mode or inputs.variables.flag("_hf_nested"):
        return error
    commands = [
        NextStep(command_line.for_this_inventory("status", inputs.variables), "names the cause, and its remedy"),
        NextStep(command_line.for_this_inventory("rolling_restart", inputs.variables), "then finishes the restore"),
    ]
    if plan.get("schedule") == "present":
        commands.append(NextStep(_schedule_command(inputs)))
    return "\n".join([f"{error.rstrip('.')}. {RESTORED}. Run instead:", *printed(commands)])


def login_error(inputs: RunInputs, plan: RestorePlan) -> RaftError:
    """Record that the run has no token for the rest of its work, and return the error with the command for that."""
    standby_error = plan.get("standby_error", "")
    playbooks = ["rolling_restart"] if standby_error else []
    unconfirmed = mounts.unconfirmed(inputs)
    needs_build = result_of(inputs, "_hf_restored").get("unset_roles") or unconfirmed.plugins or unconfirmed.namespaces
    if needs_build and not inputs.foreign(installs=True):
        playbooks.append("build")
    if plan.get("schedule") == "present":
        playbooks.append("snapshot_schedule")
    command = command_line.in_sequence(playbooks or ["status"], inputs.variables)
    state = "the restored data, so do not restore again"
    if rebuild := inputs.variables.value("_hf_rebuild"):
        command = rebuild["command"]
        state = "the restored data"
    else:
        restore_record.await_login(inputs, needs_warning=bool(standby_error))
    if standby_error:
        state += ". Its standbys still have the old data, so keep clients away from them"
    if unconfirmed.cause:
        state += f". {unconfirmed.cause}. A login through such a plugin fails for now, whatever its password"
    if unconfirmed.cause and rebuild:
        state += ". If you have no other login, empty the hosts, and rebuild with the snapshot's own versions"
    return RaftError(logins.error(inputs, state, command, plan["login_error"]), symptoms.EXPLAINED)


def of_outcome(inputs: RunInputs) -> t.Iterator[Change]:
    """Yield the commands for the restore's own warnings, which the run has printed earlier."""
    outcome = inputs.registered(inputs.play_hosts[0]).outcome
    purposes = {}
    if outcome.get("unused_database"):
        purposes["build"] = "starts servers for the restored database"
    if outcome.get("retired_keys"):
        purposes["rekey"] = "retires the keys of the snapshot again"
    for playbook, purpose in purposes.items():
        yield Change(next_steps=[NextStep(command_line.for_this_inventory(playbook, inputs.variables), purpose)])


def of_jobs(inputs: RunInputs, plan: Plan) -> t.Iterator[Change]:
    """Yield a warning if the snapshot job has not run on every host after the restore."""
    results = _job_results(inputs, plan)
    unreachable = [host for host, result in results.items() if result.get("unreachable")]
    failed = [host for host, result in results.items() if result.get("failed") and host not in unreachable]
    if not unreachable and not failed:
        return
    causes = []
    conditions = []
    if unreachable:
        causes.append(f"has not run on {', '.join(unreachable)}, where the login has failed")
        conditions.append(f"the login to {', '.join(unreachable)} works")
    if failed:
        causes.append(f"has failed on {', '.join(failed)}")
        conditions.append("its error is corrected")
    effect = "That job may lack a valid token"
    if not any(result.get("leader") for result in results.values() if not result.get("failed")):
        effect += ", and no snapshot of the restored data was stored"
    yield Change(
        warning=f"the snapshot job {', and '.join(causes)}. {effect}. {RESTORED}",
        next_steps=[NextStep(_schedule_command(inputs), f"once {' and '.join(conditions)}")],
    )


def check_jobs(inputs: RunInputs, plan: Plan) -> None:
    """Raise RaftError if the snapshot job has failed on a host that responds."""
    errors = []
    for host, result in _job_results(inputs, plan).items():
        if result.get("failed") and not result.get("unreachable"):
            errors.append(f"The snapshot job has failed on {host}: {str(result.get('msg')).rstrip('.')}")
    if errors and not inputs.check_mode:
        errors.append(f"{RESTORED}. Remove the cause, and run:\n{_schedule_command(inputs)}")
    if errors:
        raise RaftError(". ".join(errors), symptoms.EXPLAINED)


def _job_results(inputs: RunInputs, plan: Plan) -> dict[str, Variables]:
    hosts = [host for host in plan.get("scheduled", ()) if host in inputs.play_hosts]
    return {host: inputs.registered(host).result("_hf_job") for host in hosts}


def _schedule_command(inputs: RunInputs) -> str:
    return command_line.for_this_inventory("snapshot_schedule", inputs.variables)
