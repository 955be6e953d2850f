# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that each role's defaults satisfy its own argument specification."""

from __future__ import annotations

import re
import typing as t

import pytest
import yaml
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import store
from ansible_collections.holdfast.raft.tests.unit.playbooks.playbook_tasks import evaluate, listed
from tools.generate import role_docs


@pytest.mark.parametrize("role", sorted(path.name for path in (ROOT / "roles").iterdir() if path.is_dir()))
def test_the_defaults_are_valid(role: str) -> None:
    options = yaml.safe_load((ROOT / "roles" / role / "meta" / "argument_specs.yml").read_text())["argument_specs"][
        "main"
    ]["options"]
    defaults = yaml.safe_load((ROOT / "roles" / role / "defaults" / "main.yml").read_text())
    plain = {name: value for name, value in defaults.items() if name in options and "{{" not in str(value)}
    assert plain
    known = {
        name: {key: about[key] for key in ("type", "elements", "choices") if key in about}
        for name, about in options.items()
    }
    assert ArgumentSpecValidator(known).validate(plain).error_messages == []


@pytest.mark.parametrize(("role", "spec"), [("holdfast_pki", store.SPEC)])
def test_an_empty_string_counts_as_unset(role: str, spec: dict[str, dict[str, t.Any]]) -> None:
    """test_role_options.py has this test and the next one for holdfast_node."""
    (task,) = yaml.safe_load((ROOT / "roles" / role / role_docs.TASK_FILES[role]).read_text())
    given = task[f"holdfast.raft.{role}"]
    defaults = yaml.safe_load((ROOT / "roles" / role / "defaults" / "main.yml").read_text())
    for name, template in given.items():
        if spec[name]["type"] in ("str", "path"):
            assert re.search(r"\| default\(.*, true\) }}$", template), template
        if (
            template.endswith("| default(omit, true) }}")
            and (own := defaults.get(f"{role}_{name}"))
            and "{{" not in own
        ):
            assert spec[name].get("default") == own, name


@pytest.mark.parametrize("role", role_docs.TASK_FILES)
def test_the_task_forwards_each_variable_to_its_option(role: str) -> None:
    (task,) = yaml.safe_load((ROOT / "roles" / role / role_docs.TASK_FILES[role]).read_text())
    arguments = task[f"holdfast.raft.{role}"]
    variables = {option: variable for option, variable, _about in role_docs.module_options(role)}
    values = {variable: f"{variable}-value" for variable in variables.values()}
    for option, variable in variables.items():
        assert listed(evaluate(arguments[option], values)) == [values[variable]], option


@pytest.mark.parametrize("role", role_docs.NAMES)
def test_each_default_is_documented(role: str) -> None:
    defaults = yaml.safe_load((ROOT / "roles" / role / "defaults/main.yml").read_text())
    assert set(defaults) <= set(role_docs.options(role))


@pytest.mark.parametrize(
    ("option", "default"),
    [
        ({"type": "str"}, ""),
        ({"type": "str", "default": "no"}, "no"),
        ({"type": "int", "default": 0}, 0),
        ({"type": "list"}, []),
    ],
)
def test_a_new_option_gets_a_default_and_an_argument(monkeypatch, option, default) -> None:
    monkeypatch.setitem(role_docs.documentation("holdfast_pki")["options"], "new", option)
    assert yaml.safe_load(role_docs.defaults_file("holdfast_pki"))["holdfast_pki_new"] == default
    (task,) = yaml.safe_load(role_docs.task_file("holdfast_pki"))
    assert "holdfast_pki_new" in task["holdfast.raft.holdfast_pki"]["new"]
    assert task["delegate_to"] == "localhost"


@pytest.mark.parametrize("role", role_docs.NAMES)
def test_each_variable_in_the_readme_is_accepted_as_a_role_parameter(role: str) -> None:
    """Ansible refuses a parameter that the argument specification lacks."""
    place = ROOT / "roles" / role
    options = yaml.safe_load((place / "meta" / "argument_specs.yml").read_text())["argument_specs"]["main"]["options"]
    named = set(re.findall(r"\bholdfast_\w*[a-z]\b", (place / "README.md").read_text()))
    others = {
        "holdfast_node": {"holdfast_pki_dir", "holdfast_node_restart_pending", "holdfast_service"},
        "holdfast_pki": {"holdfast_node_api_addr"},  # It is read from each host's inventory.
    }
    assert named - set(options) - set(role_docs.NAMES) - others[role] == set()
