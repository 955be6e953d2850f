# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The report of a run's changes, and the functions with which each feature's changes.py finds them. No I/O."""

from __future__ import annotations

import typing as t

from ...module_utils._base.errors import RaftError, TimedOut
from ...module_utils._base.next_steps import NextStep
from .._ansible.result_channel import warning_line
from .inventory.values import Variables
from .plan import Plan
from .playbook import Change
from .run_inputs import RunInputs


def of_run(inputs: RunInputs, plan: Plan) -> list[Change]:
    """Return the changes of the running playbook."""
    if inputs.playbook.changes is None or "before" not in plan:
        return []
    return list(inputs.playbook.changes(inputs, plan))


def describe(inputs: RunInputs, changes: t.Iterable[Change], follows_forecast: bool = False) -> list[str]:
    """Return a line for each change, or one that says that there is none, and then the notes and warnings."""
    changes = list(changes)
    done = descriptions(changes)
    lines = done or ["nothing changed"]
    if inputs.check_mode:
        nothing = "nothing else would change" if follows_forecast else "nothing would change"
        lines = [f"would have {description}" for description in done] or [nothing]
    lines += [change.note for change in changes if change.note]
    return [*lines, *(warning_line(change.warning) for change in changes if change.warning)]


def left_to_do(inputs: RunInputs, changes: t.Iterable[Change]) -> list[NextStep]:
    """Return the commands for the work that the run has left to the operator. Check mode leaves none."""
    if inputs.check_mode:
        return []
    return [step for change in changes for step in change.next_steps]


def descriptions(changes: t.Iterable[Change]) -> list[str]:
    return [change.description for change in changes if change.description]


def summary_of(inputs: RunInputs, plan: Plan) -> Variables:
    """Return the result of the step show, unless it is from a playbook that was imported earlier."""
    summary = inputs.registered(inputs.play_hosts[0]).summary
    return summary if summary.get("made_at", 0) >= plan["made_at"] else {}


def timeout_error(cluster: str, causes: t.Sequence[str], changes: t.Sequence[Change]) -> RaftError:
    """Return the error of a run after whose changes the cluster does not serve."""
    done = "This run changed nothing"
    if described := descriptions(changes):
        done = f"This run {'; '.join(described)}. That was not undone"
    return TimedOut(
        f"timed out waiting for {cluster} to serve requests: {'; '.join(causes)}. {done}. Run the playbook status for "
        "the remedy"
    )


def unsealed_hosts(inputs: RunInputs, plan: Plan) -> list[str]:
    urls = result_of(inputs, "_hf_unsealed").get("unsealed", ())
    return [host for host, member in plan["members"].items() if member["url"].rstrip("/") in urls]


def in_run(plan: Plan, hosts: t.Collection[str]) -> list[str]:
    """Return those of the hosts that --limit has left in."""
    return [host for host in plan["run_hosts"] if host in hosts]


def result_of(inputs: RunInputs, name: str) -> Variables:
    """Return the result of a task that has run once for all hosts."""
    return inputs.registered(inputs.play_hosts[0]).result(name)


def changed_hosts(inputs: RunInputs, hosts: t.Iterable[str], result_name: str) -> list[str]:
    """Return those of a play's hosts on which a task has changed something.

    Other hosts may still have the result of a playbook that was imported earlier.
    """
    return [host for host in hosts if inputs.registered(host).has_changed(result_name)]


def has_changed(inputs: RunInputs, result_name: str) -> bool:
    """Return whether a task of a play for all hosts has changed something."""
    return bool(changed_hosts(inputs, inputs.play_hosts, result_name))
