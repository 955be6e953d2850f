# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the playbooks and Python agree on the names of variables, and on the keys of the plan."""

from __future__ import annotations

import functools
import importlib
import re

import pytest
from framework import ROOT

PACKAGE = "ansible_collections.holdfast.raft.plugins.plugin_utils"
FEATURES = ROOT / "plugins/plugin_utils/_features"
YAML_FILES = [path for folder in ("playbooks", "roles") for path in (ROOT / folder).rglob("*.yml")]
PRIVATE_NAME = r"_(?:hf|holdfast)_\w+"
# The other playbooks end with the summary and the closing check of `status`.
SELF_CONTAINED = sorted({path.parent.name for path in FEATURES.glob("*/playbooks.py")} - {"status"})


def find(pattern, paths):
    """Return all matches outside lines of comments."""
    text = "".join(path.read_text() for path in paths)
    return set(re.findall(pattern, re.sub(r"(?m)^ *#.*", "", text)))


def names_read_in(folder):
    return find(rf"""["']({PRIVATE_NAME})["']""", folder.rglob("*.py"))


def names_set_in(paths):
    return find(rf"(?:register|loop_var): ({PRIVATE_NAME})", paths) | find(rf"({PRIVATE_NAME}):\s", paths)


@functools.cache
def files_of(path):
    """Return a YAML file with all that it imports or includes by name."""
    files = {path}
    for name in find(r"(?:_playbook|_tasks|file): ([\w./]+\.yml)", [path]):
        files |= files_of((path.parent / name).resolve())
    return files


@functools.cache
def plan_types():
    """Return the keys of the shared plan, and of each feature's."""
    names = ["_plan.plan", *(f"_features.{path.parent.name}.plan" for path in FEATURES.glob("*/plan.py"))]
    keys = {}
    for module_name in names:
        for name, value in vars(importlib.import_module(f"{PACKAGE}.{module_name}")).items():
            if "playbook" in getattr(value, "__optional_keys__", ()):
                keys[name] = value.__optional_keys__
    return keys


def test_every_variable_that_python_reads_is_set():
    names = names_read_in(ROOT / "plugins")
    assert "_hf_votes" in names
    assert names - names_set_in(YAML_FILES) == set()


@pytest.mark.parametrize("feature", SELF_CONTAINED)
def test_the_playbooks_of_a_feature_register_the_results_that_it_reads(feature):
    files = set((ROOT / "roles").rglob("*.yml"))
    for playbook in find(r'Playbook\[RunInputs\]\(\s*"(\w+)"', [FEATURES / feature / "playbooks.py"]):
        files |= files_of(ROOT / f"playbooks/{playbook}.yml")
    results = find(rf"register: ({PRIVATE_NAME})", YAML_FILES)
    assert (names_read_in(FEATURES / feature) & results) - names_set_in(files) == set()


def test_every_private_variable_that_a_playbook_reads_is_set():
    assert find(rf"\b{PRIVATE_NAME}", YAML_FILES) - names_set_in(YAML_FILES) == set()


def test_every_declared_key_is_written():
    written = find(r"""["'](\w+)["'](?::|\] =|\], )""", FEATURES.parent.rglob("*.py"))
    assert set().union(*plan_types().values()) - written == set()


def test_a_function_reads_only_the_keys_of_its_plan():
    """mypy accepts any key with `get` and `in`."""
    undeclared = {}
    for path in FEATURES.parent.rglob("*.py"):
        for function in re.split(r"(?m)^ *def ", path.read_text()):
            if annotation := re.search(r"\bplan: (\w*Plan)\b", function):
                keys = re.findall(r'\bplan\.get\("(\w+)"', function) + re.findall(
                    r'"(\w+)" (?:not )?in plan\b(?!\[)', function
                )
                undeclared[path, function.partition("(")[0]] = set(keys) - plan_types()[annotation[1]]
    assert undeclared
    assert {function: keys for function, keys in undeclared.items() if keys} == {}
