# SPDX-License-Identifier: GPL-3.0-or-later
"""The tasks of the playbooks, and the evaluation of their conditions without Ansible."""

from __future__ import annotations

import functools
import os
import re

import jinja2
import jinja2.meta
import yaml
from ansible.plugins.test.core import TestModule as AnsibleTests
from framework import ROOT
from jinja2.nativetypes import NativeEnvironment

from ansible_collections.holdfast.raft.plugins.filter.cluster import FilterModule

DIRECTORY = ROOT / "playbooks"
FILES = sorted(
    str(path.relative_to(DIRECTORY).with_suffix("")) for path in DIRECTORY.rglob("*.yml") if path.parent.name != "vars"
)
SHARED_VARIABLES = yaml.safe_load((DIRECTORY / "vars/plan.yml").read_text())
INHERITED = ("hosts", "serial", "run_once", "become", "check_mode", "ignore_errors")


class Undefined(jinja2.ChainableUndefined, jinja2.StrictUndefined):
    """An undefined value as in Ansible: its attributes are undefined too, and any other use is an error."""


JINJA = NativeEnvironment(undefined=Undefined)
JINJA.tests.update(AnsibleTests().tests(), directory=os.path.isdir)
JINJA.filters["dirname"] = os.path.dirname
JINJA.filters.update({f"holdfast.raft.{name}": function for name, function in FilterModule().filters().items()})


def listed(conditions):
    return conditions if isinstance(conditions, list) else [conditions]


def flattened(items, conditions, sections=("tasks", "block"), outer=None):
    """Yield the tasks, each with the conditions, the variables and the keywords that it inherits."""
    outer = outer or {}
    for item in items:
        entry = {**inherited(outer), **item}
        entry["when"] = [*conditions, *listed(item.get("when", []))]
        entry["vars"] = {**outer.get("vars", {}), **item.get("vars", {})}
        inner = [child for section in sections for child in item.get(section, ())]
        yield from flattened(inner, entry["when"], sections, entry) if inner else [entry]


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


def does(entry, work):
    """Return whether a task does some work, such as `raft_data stopped`. Its name does not count.

    The first word is its module, its step or the file that it includes. Any others occur in its arguments, its
    variables, the name of its result, or its play's hosts.
    """
    name, options = module(entry)
    if name.endswith(("_tasks", "_playbook")):
        name = os.path.basename(options)
    elif name.endswith("_role"):
        name = options["name"].rpartition(".")[2]
    elif name in ("cluster_plan", "migration_step"):
        name = options.get("step", "read")
    action, *details = work.split()
    words = re.findall(r"\w+", str([options, entry["vars"], entry.get("register"), entry.get("hosts")]))
    is_preview = entry.get("check_mode", False)
    return action == name and set(details) <= {*words, "preview" if is_preview else "real"}


def task(playbook, work):
    """Return the only task of a file that does this work. The words `preview` and `real` select by `check_mode`."""
    matches = [entry for entry in tasks(playbook) if does(entry, work)]
    assert len(matches) == 1, f"{len(matches)} tasks of {playbook} match: {work}"
    return matches[0]


def evaluate(template, variables, entry=None):
    """Return a template's value. Variables that are not given come from the task and from vars/plan.yml."""
    if not isinstance(template, str):
        return template
    values = {"inventory_hostname": "n1", "ansible_check_mode": False, **variables}
    definitions = {**SHARED_VARIABLES, **(entry or {}).get("vars", {})}
    for name in jinja2.meta.find_undeclared_variables(JINJA.parse(template)):
        if name in definitions and name not in values:
            values[name] = evaluate(definitions[name], variables, entry)
    return JINJA.from_string(template).render(values)


def holds(conditions, variables, entry=None):
    return all(evaluate(f"{{{{ {condition} }}}}", variables, entry) for condition in listed(conditions))


def runs(entry, variables):
    return holds(entry["when"], variables, entry)


def fails(entry, variables):
    """Return whether a task of the module fail or assert ends the run."""
    assert not {"ignore_errors", "failed_when"} & set(entry)
    if does(entry, "fail") or does(entry, "fail.yml"):
        return runs(entry, variables)
    return runs(entry, variables) and not holds(entry["ansible.builtin.assert"]["that"], variables, entry)


def planned(**plan):
    return {"holdfast_plan": plan}
