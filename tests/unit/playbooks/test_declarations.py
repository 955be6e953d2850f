# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the playbooks agree with their declarations."""

from __future__ import annotations

import pytest
import yaml
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules import migration_step
from ansible_collections.holdfast.raft.plugins.plugin_utils._inventory.variables import SETTINGS, known
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import with_released_keys
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks import PLAYBOOKS, find_playbook
from ansible_collections.holdfast.raft.plugins.plugin_utils._steps import recover_quorum, restore, runner

INCLUDES = ("ansible.builtin.import_playbook", "ansible.builtin.import_tasks", "ansible.builtin.include_tasks")
PLAN_MODULE = "holdfast.raft.cluster_plan"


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
        assert runner.returns_plan(calls[-1][1]) == (task.get("register") == "holdfast_plan"), task["name"]
    return calls


def test_every_playbook_is_declared():
    assert set(PLAYBOOKS) == {path.stem for path in (ROOT / "playbooks").glob("*.yml")}


@pytest.mark.parametrize("name", PLAYBOOKS)
def test_a_playbook_calls_exactly_its_declared_steps(name):
    first_call, *later_calls = calls_of(name)
    assert first_call == (name, PLAYBOOKS[name].first_step), "the first task takes the lock"
    calls = {first_call, *filter(None, later_calls)}
    for playbook, step in calls:
        assert step in {*PLAYBOOKS[playbook].steps, *runner.SHARED_STEPS}, f"{playbook} does not declare {step}"
    assert set(PLAYBOOKS[name].steps) <= {step for _playbook, step in calls}


def test_migrate_calls_exactly_the_steps_of_its_own_module():
    tasks = [task.get("holdfast.raft.migration_step") for task, _ in tasks_of(ROOT / "playbooks/migrate.yml", {})]
    assert {task["step"] for task in tasks if task} == set(migration_step.SPEC["step"]["choices"])


def test_every_variable_is_described_and_has_a_playbook():
    declared = {name for playbook in PLAYBOOKS.values() for name in playbook.all_variables}
    assert set(SETTINGS) <= declared <= known()


def test_unknown_names_are_refused():
    with pytest.raises(RaftError, match=r"no playbook biuld.*build, clean"):
        find_playbook("biuld")
    with pytest.raises(RaftError, match=r"build has no step plan_repair.*plan_rollback"):
        runner.find_step(PLAYBOOKS["build"], "plan_repair")


def test_released_step_names_keep_their_meaning():
    assert runner.find_step(PLAYBOOKS["restore"], "verify") is restore.plan_repair
    assert runner.find_step(PLAYBOOKS["recover_quorum"], "end") is recover_quorum.check_members
    assert runner.find_step(PLAYBOOKS["seal"], "end")(None, None, {}) == {}
    declared = {step for playbook in PLAYBOOKS.values() for step in (*playbook.steps, *runner.SHARED_STEPS)}
    assert {step for steps in runner.RELEASED_STEPS.values() for step in steps} <= declared


def test_renamed_keys_keep_their_released_names():
    assert with_released_keys({"all_hosts": ["n1"], "everybody": []}) == {"all_hosts": ["n1"], "everybody": ["n1"]}
