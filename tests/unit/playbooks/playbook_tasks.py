# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks of the playbooks, and the evaluation of their conditions without Ansible."""

from __future__ import annotations

import functools
import os
import re

import jinja2
import yaml
from ansible.plugins.test.core import TestModule as AnsibleTests
from framework import ROOT
from jinja2.nativetypes import NativeEnvironment

from ansible_collections.holdfast.raft.plugins.filter.cluster import FilterModule

DIRECTORY = ROOT / "playbooks"
FILES = sorted(
    str(path.relative_to(DIRECTORY).with_suffix("")) for path in DIRECTORY.rglob("*.yml") if path.parent.name != "vars"
)
INHERITED = ("hosts", "serial", "run_once", "become", "check_mode", "ignore_errors")


class Undefined(jinja2.ChainableUndefined, jinja2.StrictUndefined):
    """An undefined value as in Ansible: its attributes are undefined too, and any other use is an error."""


JINJA = NativeEnvironment(undefined=Undefined)
JINJA.tests.update(AnsibleTests().tests(), directory=os.path.isdir)
JINJA.filters["dirname"] = os.path.dirname
JINJA.filters.update({f"holdfast.raft.{name}": function for name, function in FilterModule().filters().items()})


def listed(conditions):
    return conditions if isinstance(conditions, list) else [conditions]


def named_conditions(variables):
    """Return the expression of each variable that only names a test such as `is defined`."""
    matches = {name: re.fullmatch(r"\{\{ (\S+ is [\w ]+) \}\}", str(value)) for name, value in variables.items()}
    return {name: match[1] for name, match in matches.items() if match}


SHARED_CONDITIONS = named_conditions(yaml.safe_load((ROOT / "playbooks/vars/plan.yml").read_text()))


def expanded(value, names):
    """Replace the named conditions in a task's values by their expressions."""
    if isinstance(value, dict):
        return {key: expanded(item, names) for key, item in value.items()}
    if isinstance(value, list):
        return [expanded(item, names) for item in value]
    if isinstance(value, str):
        return re.sub(rf"\b({'|'.join(names)})\b", lambda name: f"({names[name[0]]})", value)
    return value


def flattened(items, conditions, outer_names=SHARED_CONDITIONS, sections=("tasks", "block"), outer=None):
    """Yield the tasks, each with the conditions and the keywords that it inherits."""
    for item in items:
        names = {**outer_names, **named_conditions(item.get("vars", {}))}
        entry = {**inherited(outer or {}), **item, "when": [*conditions, *listed(item.get("when", []))]}
        inner = [child for section in sections for child in item.get(section, ())]
        yield from flattened(inner, entry["when"], names, sections, entry) if inner else [expanded(entry, names)]


def inherited(entry):
    return {keyword: entry[keyword] for keyword in INHERITED if keyword in entry}


def load(playbook):
    return yaml.load((DIRECTORY / f"{playbook}.yml").read_text(), yaml.CSafeLoader)


@functools.cache
def tasks(playbook):
    """Return the tasks of a file in their order, with those that follow a failure."""
    return list(flattened(load(playbook), [], sections=("tasks", "block", "rescue", "always")))


def module(entry):
    """Return the short name of a task's module, and its options."""
    (keyword,) = [keyword for keyword in entry if "." in keyword]
    return keyword.rpartition(".")[2], entry[keyword] or {}


def task(playbook, name):
    """Return the only task with this name, or else the only one whose name starts with it."""
    matches = [one for one in tasks(playbook) if one["name"].startswith(name)]
    (match,) = [one for one in matches if one["name"] == name] or matches
    return match


def holds(conditions, variables):
    given = {"inventory_hostname": "n1", "ansible_check_mode": False, **variables}
    return all(
        JINJA.compile_expression(str(condition), undefined_to_none=False)(given) for condition in listed(conditions)
    )


def fails(found, variables):
    """Return whether a task of the module fail or assert ends the run."""
    assert not {"ignore_errors", "failed_when"} & set(found)
    if "ansible.builtin.fail" in found or found.get("ansible.builtin.include_tasks") == "tasks/fail.yml":
        return holds(found["when"], variables)
    return holds(found["when"], variables) and not holds(found["ansible.builtin.assert"]["that"], variables)


def planned(**plan):
    return {"holdfast_plan": plan}
