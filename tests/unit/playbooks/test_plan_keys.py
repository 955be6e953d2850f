# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that each playbook reads only what its own plan and its registered results have.

Ansible would not notice: a play whose key is missing has no hosts, and `default` hides a misspelt result.
"""

from __future__ import annotations

import collections
import functools
import importlib
import re
import typing as t

import pytest
import yaml
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base import results
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate.plan import MigrationPlan
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.plan import Plan
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks import runner
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import (
    all_playbooks,
    find_playbook,
    find_step,
)
from ansible_collections.holdfast.raft.tests.unit.playbooks.returned_keys import returned_keys

DIRECTORY = ROOT / "playbooks"
PLUGIN_UTILS = ROOT / "plugins/plugin_utils"
INCLUDES = ("ansible.builtin.import_playbook", "ansible.builtin.import_tasks", "ansible.builtin.include_tasks")
CHILDREN = ("tasks", "block", "rescue", "always")
PLAN = "holdfast_plan"
PLAN_MODULE = "holdfast.raft.cluster_plan"
TASK_KEYS = {"changed", "failed", "msg", "skipped", "unreachable"}
COMMAND_KEYS = {"rc", "stdout", "stderr"}
# The details of a failure, which no module documents as return values.
FAILURE_KEYS = {"missing", "status"}


class Value(t.NamedTuple):
    """The keys that a variable can have. A plan also has the declared type of each, and its playbook."""

    keys: frozenset[str]
    types: dict[str, t.Any]
    playbook: str = ""


@functools.cache
def plan_types(playbook):
    """Return the keys and types of the plans that a playbook's steps make."""
    types = t.get_type_hints(Plan)
    for step in find_playbook(playbook).steps.values():
        result_type = t.get_type_hints(step.function)["return"]
        if step.stage and t.is_typeddict(result_type):
            types |= t.get_type_hints(result_type)
    return types


@functools.cache
def module_keys(action):
    """Return the documented results of one of our modules. Of any other, the playbooks read only a command's."""
    name = action.removeprefix("holdfast.raft.")
    if name in (action, "on_controller"):
        return COMMAND_KEYS
    module = importlib.import_module(f"ansible_collections.holdfast.raft.plugins.modules.{name}")
    return {*parse(module.RETURN), *FAILURE_KEYS}


@functools.cache
def parse(text):
    return yaml.load(text, yaml.CSafeLoader)


def is_declared(keys, types):
    """Return whether a path of keys exists, as far as it leads through typed dictionaries."""
    if keys[0] not in types:
        return False
    inner_type = types[keys[0]]
    return len(keys) == 1 or not t.is_typeddict(inner_type) or is_declared(keys[1:], t.get_type_hints(inner_type))


class Walk:
    """A pass through all tasks of a playbook, which notes for each read of a key whether it can exist there."""

    def __init__(self, name, edits):
        self.reads = []
        self._edits = edits
        self._values = {}
        self._file(DIRECTORY / f"{name}.yml", {})

    def _load(self, path):
        text = path.read_text()
        return parse(text.replace(*self._edits[path]) if path in self._edits else text)

    def _file(self, path, variables):
        for entry in self._load(path):
            self._entry(entry, path, variables)

    def _entry(self, entry, path, variables):
        # These are evaluated late, so they may name a result that is registered here.
        late = [entry.get(keyword) for keyword in ("vars", "failed_when", "changed_when", "until")]
        self._read([value for key, value in entry.items() if key not in CHILDREN and value not in late], path)
        for keyword in CHILDREN:
            for child in entry.get(keyword, ()):
                self._entry(child, path, variables)
        for keyword in set(INCLUDES) & set(entry):
            pattern = entry[keyword].replace("{{ holdfast_plan.restart_tasks }}", "restart*")
            for included in path.parent.glob(pattern):
                self._file(included.resolve(), {**entry.get("vars", {}), **variables})
        if "register" in entry:
            self._values[entry["register"]] = self._result(entry, variables)
        if "holdfast.raft.holdfast_node" in str(entry.get("ansible.builtin.import_role")):
            self._values["_holdfast_node_seen"] = Value(frozenset(t.get_type_hints(results.Inspection)), {})
        for name, expression in entry.get("ansible.builtin.set_fact", {}).items():
            self._copy(name, str(expression))
        self._read(late, path)
        for file in entry.get("vars_files", ()):
            variables_path = (path.parent / file).resolve()
            self._read(self._load(variables_path), variables_path)

    def _copy(self, name, expression):
        """Follow a fact that keeps a plan, or a part of it, while another playbook runs."""
        source = re.fullmatch(r"\{\{ (?:hostvars\[.*\]\.)?(\w+)(?:\.(\w+))? \}\}", expression)
        if not source or source[1] not in self._values:
            return
        self._values[name] = self._values[source[1]]
        if source[2]:
            types = t.get_type_hints(self._values[name].types[source[2]])
            self._values[name] = Value(frozenset(types), types)

    def _result(self, task, variables):
        if "holdfast.raft.migration_step" in task:  # It finds its steps by their names, which hides their keys.
            types = t.get_type_hints(MigrationPlan)
            return Value(frozenset(types), types, "migrate")
        if "loop" in task:
            return Value(frozenset({"results", *TASK_KEYS}), {})
        if PLAN_MODULE not in task:
            (action,) = [keyword for keyword in task if "." in keyword]
            return Value(frozenset(module_keys(action) | TASK_KEYS), {})

        plan = self._values.get(PLAN)
        playbook = task[PLAN_MODULE].get("playbook") or plan.playbook
        if playbook == "{{ _hf_playbook }}":
            playbook = variables["_hf_playbook"]
        step = find_step(find_playbook(playbook), task[PLAN_MODULE].get("step", "read"))
        keys = returned_keys(step.function)
        if not step.stage:
            return Value(keys | TASK_KEYS, {})
        if plan and plan.playbook == playbook:
            keys |= plan.keys
        return Value(keys | returned_keys(runner.run_step), plan_types(playbook), playbook)

    def _read(self, content, path):
        text = str(content).replace("\\'", "'").replace("planned='", f"{PLAN}.")
        text = re.sub(r"""\[['"](\w+)['"]\]|\.get\(['"](\w+)['"]""", r".\1\2", text)
        for name, dotted_keys in re.findall(rf"\b({PLAN}|_hf_\w+|_holdfast_\w+)\.([\w.]*\w)", text):
            keys = dotted_keys.split(".")
            value = self._values.get(name)
            exists = None
            if value:
                exists = keys[0] in value.keys and (not value.types or is_declared(keys, value.types))
            self.reads.append((str(path.relative_to(DIRECTORY)), name, dotted_keys, exists))


def unknown_reads(playbooks, edits):
    """Return the keys that a file reads, and that it gets in none of the playbooks that run it."""
    registered = {
        name for path in DIRECTORY.rglob("*.yml") for name in re.findall(r"register: (\w+)", path.read_text())
    }
    outcomes = collections.defaultdict(list)
    for playbook in playbooks:
        for file, name, keys, exists in Walk(playbook, edits).reads:
            is_other_playbook = "/" not in file and file != f"{playbook}.yml"
            if not is_other_playbook and (exists is not None or name in registered):
                outcomes[f"{file}: {name}.{keys}"].append(exists)
    return sorted(read for read, outcome in outcomes.items() if not any(outcome))


def test_each_file_reads_only_the_keys_that_its_steps_return():
    assert unknown_reads(all_playbooks(), {}) == []


@pytest.mark.parametrize(
    ("playbook", "right", "wrong", "read"),
    [
        ("restore", "planned='scheduled'", "planned='wiped'", "holdfast_plan.wiped"),
        ("restore", "planned='scheduled'", "planned='restarting'", "holdfast_plan.restarting"),
        ("restore", "_hf_begun.choice_warnings", "_hf_begun.choice_warning", "_hf_begun.choice_warning"),
        ("restore", "_hf_begun.choice_warnings", "_hf_kept['choice_warnings']", "_hf_kept.choice_warnings"),
        ("restore", "_hf_restored.stale_standbys", "_hf_restored.stale", "_hf_restored.stale"),
        ("restore", "source.snapshot", "source.file", "holdfast_plan.source.file"),
        ("rebuild", "_hf_rebuild.phases", "_hf_rebuild.phase", "_hf_rebuild.phase"),
    ],
)
def test_a_planted_mistake_is_found(playbook, right, wrong, read):
    assert f"{playbook}.yml: {read}" in unknown_reads([playbook], {DIRECTORY / f"{playbook}.yml": (right, wrong)})


def test_each_key_of_a_plan_is_described():
    for path in PLUGIN_UTILS.rglob("plan.py"):
        assert re.findall(r"(?m)^    \w+: [^#\n]*$", path.read_text()) == [], path


@pytest.mark.parametrize("playbook", all_playbooks())
def test_the_header_names_the_folder_that_declares_the_playbook(playbook):
    header = (DIRECTORY / f"{playbook}.yml").read_text().partition("\n- name")[0]
    folder, plan_file = re.search(r"# Decisions: (\S+),.*\n# Keys of holdfast_plan: (\S+\.py)", header).groups()
    assert re.search(rf'Playbook\[RunInputs\]\(\s*"{playbook}"', (ROOT / folder / "playbooks.py").read_text())
    assert (ROOT / folder / plan_file).is_file() or (ROOT / plan_file).is_file()
