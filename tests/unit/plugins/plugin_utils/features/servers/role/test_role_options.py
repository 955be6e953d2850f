# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the options that the role holdfast_node takes from its variables."""

from __future__ import annotations

import pytest
import yaml
from ansible import template
from ansible.parsing.dataloader import DataLoader
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.modules.holdfast_node import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role import role_options
from tools.generate import role_docs

ROLE = ROOT / "roles/holdfast_node"
DEFAULTS = yaml.safe_load((ROLE / "defaults/main.yml").read_text())
TEXT_OPTIONS = [option for option in role_options.VARIABLES if SPEC[option]["type"] in ("str", "path")]
RESULT = {"running": True}


def options_of(**variables):
    return role_options.of_variables({"inventory_hostname": "n1", **variables})


def test_each_documented_variable_reaches_its_option():
    variables = {option: variable for option, variable, _about in role_docs.module_options("holdfast_node")}
    options = options_of(**{variable: f"{variable}-value" for variable in variables.values()})
    options["extras"] = options["extras"][0]
    assert options == {option: f"{variable}-value" for option, variable in variables.items()}


@pytest.mark.parametrize("empty", ["", None])
def test_an_empty_variable_leaves_the_default_of_the_module(empty):
    """For example, `-e holdfast_node_data_dir=$UNSET` must not start the server on a different, empty directory."""
    variables = {role_options.VARIABLES[option]: empty for option in (*TEXT_OPTIONS, "audit_log_days")}
    assert options_of(**variables) == {"node_id": "n1", "api_addr": "n1", "archive": "auto", "extras": []}


def test_the_module_and_the_role_have_the_same_defaults():
    for option in TEXT_OPTIONS:
        default = DEFAULTS.get(role_options.VARIABLES[option])
        if default and "{{" not in default:
            assert SPEC[option].get("default") == default, option


@pytest.mark.parametrize(
    ("variables", "option", "value"),
    [
        ({"ansible_host": "192.0.2.1", "holdfast_node_api_addr": ""}, "api_addr", "192.0.2.1"),
        ({"holdfast_node_archive": "auto", "holdfast_release": "bao.zip"}, "archive", "bao.zip"),
        ({"holdfast_node_archive": "own.tar", "holdfast_release": "bao.zip"}, "archive", "own.tar"),
        ({"holdfast_node_extras": "pgp, postgresql"}, "extras", ["pgp", "postgresql"]),
        ({"holdfast_node_way_back": True, "holdfast_node_rollback": False}, "way_back", False),
        ({"holdfast_node_way_back": False}, "way_back", False),
        ({"holdfast_node_non_voter": False, "_hf_non_voter": True}, "non_voter", True),
        ({"holdfast_node_non_voter": True, "_hf_non_voter": False}, "non_voter", True),
        ({"holdfast_node_audit_log_days": 0}, "audit_log_days", 0),
        ({"_holdfast_node_backup_id": "before"}, "backup_id", "before"),
    ],
)
def test_an_option_has_its_other_sources(variables, option, value):
    assert options_of(**variables)[option] == value


def options_of_task(**templates):
    """Return the options for variables that Ansible evaluates. Before ansible-core 2.19, it trusts every template."""
    trust = getattr(template, "trust_as_template", str)
    variables = {name: trust(text) for name, text in templates.items()}
    if trust is str:
        variables["omit"] = "placeholder"
    variables["inventory_hostname"] = "n1"
    return role_options.of_task(variables, template.Templar(DataLoader(), variables))


def test_omit_and_undefined_text_leave_the_defaults():
    options = options_of_task(
        holdfast_node_settings="{{ {'ui': true, 'log_level': omit} }}",
        holdfast_node_listener_settings="{{ omit }}",
        holdfast_node_unit="{{ missing }}",
    )
    assert options["settings"] == {"ui": True}
    assert not {"listener_settings", "unit"} & set(options)


def test_undefined_settings_are_refused():
    with pytest.raises(RaftError, match=r"holdfast_node_settings .* 'missing' is undefined"):
        options_of_task(holdfast_node_settings="{{ missing }}")


@pytest.mark.parametrize(
    ("is_shipped_play", "entry", "reuses"),
    [(True, "server", True), (True, "main", False), (False, "server", False), (False, "main", False)],
)
def test_only_the_collections_own_calls_reuse_a_result(is_shipped_play, entry, reuses):
    variables = yaml.safe_load((ROOT / "playbooks/vars/plan.yml").read_text()) if is_shipped_play else {}
    if entry == "main":
        variables.update(yaml.safe_load((ROLE / "tasks/main.yml").read_text())[0]["vars"])
    [task] = yaml.safe_load((ROLE / "tasks/server.yml").read_text())
    assert role_options.ROLE_TASK in task["vars"]
    assert options_of(**variables, **{task["register"]: RESULT}).get("seen") == (RESULT if reuses else None)
