# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the playbooks agree with their declarations."""

from __future__ import annotations

import pytest
import yaml
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules import migration_step
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import SETTINGS, known
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.playbook import Stage
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import (
    all_playbooks,
    find_playbook,
    find_step,
    steps_of,
)

INCLUDES = ("ansible.builtin.import_playbook", "ansible.builtin.import_tasks", "ansible.builtin.include_tasks")
PLAN_MODULE = "holdfast.raft.cluster_plan"
READ_ONLY = {"status", "snapshot", "drill", "export_config"}
ENDING_SERVICE = {"seal", "clean", "decommission"}


def tasks_of(path, variables):
    """Yield the tasks of a file and of those that it includes, each with the variables of its imports."""
    yield from flatten(yaml.load(path.read_text(), yaml.CSafeLoader), path.parent, variables)


def flatten(entries, directory, variables):
    for entry in entries:
        included = [entry[keyword] for keyword in INCLUDES if keyword in entry]
        children = [child for key in ("tasks", "block", "rescue", "always") for child in entry.get(key, ())]
        if included and "{{" not in included[0]:
            yield from tasks_of(directory / included[0], {**entry.get("vars", {}), **variables})
        elif children:
            yield from flatten(children, directory, variables)
        else:
            yield entry, variables


def calls_of(name):
    """Return the playbook and the step that each task gives to cluster_plan, or None for another task."""
    calls = []
    planned_playbook = None
    for task, variables in tasks_of(ROOT / "playbooks" / f"{name}.yml", {}):
        if PLAN_MODULE not in task:
            calls.append(None)
            continue
        playbook = task[PLAN_MODULE].get("playbook", planned_playbook)
        if playbook == "{{ _hf_playbook }}":
            playbook = variables["_hf_playbook"]
        if task.get("register") == "holdfast_plan":
            planned_playbook = playbook
        calls.append((playbook, task[PLAN_MODULE].get("step", "read")))
        returns_plan = find_step(find_playbook(playbook), calls[-1][1]).stage is not None
        assert returns_plan == (task.get("register") == "holdfast_plan"), task["name"]
    return calls


def test_every_playbook_is_declared():
    assert set(all_playbooks()) == {path.stem for path in (ROOT / "playbooks").glob("*.yml")}


@pytest.mark.parametrize("name", all_playbooks())
def test_a_playbook_calls_exactly_its_declared_steps(name):
    first_call, *later_calls = calls_of(name)
    assert first_call == (name, find_playbook(name).first_step), "the first task takes the lock"
    calls = {first_call, *filter(None, later_calls)}
    for playbook, step in calls:
        assert step in dict(steps_of(find_playbook(playbook))), f"{playbook} does not declare {step}"
    assert set(find_playbook(name).steps) <= {step for _playbook, step in calls}


@pytest.mark.parametrize("name", sorted(set(all_playbooks()) - READ_ONLY - ENDING_SERVICE))
def test_a_playbook_that_changes_a_cluster_checks_its_result_once_after_all_work(name):
    tasks = [task for task, variables in tasks_of(ROOT / f"playbooks/{name}.yml", {}) if "_hf_nested" not in variables]
    ending = [task for task, _variables in tasks_of(ROOT / "playbooks/steps/check_result.yml", {})]
    if name == "rebuild":
        ending += [task for task, _variables in tasks_of(ROOT / "playbooks/status.yml", {})]
    assert tasks[-len(ending) :] == ending, "end the playbook by importing steps/check_result.yml"
    assert tasks.count(ending[0]) == 1, "set _hf_nested for the playbooks that it imports"
    checked = [playbook for playbook, step in filter(None, calls_of(name)) if step == "check_result"]
    # recover_quorum returns to its own plan with set_fact.
    assert all_playbooks()[name if name == "recover_quorum" else checked[-1]].changes, "declare its changes"


@pytest.mark.parametrize("name", sorted(READ_ONLY | ENDING_SERVICE))
def test_the_other_playbooks_need_no_leader_at_their_end(name):
    assert "check_result" not in [step for _playbook, step in filter(None, calls_of(name))]


def test_migrate_calls_exactly_the_steps_of_its_own_module():
    tasks = [
        task.get("holdfast.raft.migration_step") for task, _variables in tasks_of(ROOT / "playbooks/migrate.yml", {})
    ]
    assert {task["step"] for task in tasks if task} == set(migration_step.SPEC["step"]["choices"])


def test_every_variable_is_described_and_has_a_playbook():
    declared = {name for playbook in all_playbooks().values() for name in playbook.all_variables}
    assert set(SETTINGS) <= declared <= known()


def test_unknown_names_are_refused():
    with pytest.raises(RaftError, match=r"no playbook biuld.*build, clean"):
        find_playbook("biuld")
    with pytest.raises(RaftError, match=r"build has no step plan_repair.*plan_rollback"):
        find_step(find_playbook("build"), "plan_repair")


@pytest.mark.parametrize("playbook", all_playbooks())
def test_the_documented_steps_have_their_stages(playbook):
    stages = {"read": Stage.READ, "plan": Stage.PLAN, "show": None}
    if "plan" not in find_playbook(playbook).steps:
        del stages["plan"]
    assert {name: find_step(find_playbook(playbook), name).stage for name in stages} == stages
