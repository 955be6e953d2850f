# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the options that all modules of the action group share."""

from __future__ import annotations

import importlib
import re
import typing as t
from unittest import mock

import pytest
import yaml
from ansible.module_utils import basic
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.doc_fragments._connection import ModuleDocFragment
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab

GROUP = yaml.safe_load((ROOT / "meta/runtime.yml").read_text())["action_groups"]["raft"]
TASKS = {
    "raft_autopilot": {"min_quorum": 3},
    "raft_bootstrap": {},
    "raft_info": {},
    "raft_peer": {"node_ids": ["n3"], "state": "absent"},
    "raft_unseal": {},
}


def main_of(name: str) -> t.Any:
    return importlib.import_module(f"ansible_collections.holdfast.raft.plugins.modules.{name}").main


def spec_of(name: str) -> t.Any:
    """Return the argument specification, without running the module."""
    interception = mock.patch.object(basic.AnsibleModule, "__init__", side_effect=StopIteration)
    with interception as constructor, pytest.raises(StopIteration):
        main_of(name)()
    return constructor.call_args.kwargs["argument_spec"]


@pytest.mark.parametrize("name", TASKS)
def test_a_linter_accepts_a_task_without_an_address(name: str) -> None:
    """ansible-lint validates the task's own arguments, and knows nothing of holdfast_api."""
    assert not ArgumentSpecValidator(spec_of(name)).validate(TASKS[name]).error_messages


@pytest.mark.parametrize("check", [False, True])
@pytest.mark.parametrize("address", [{}, {"url": None}])
@pytest.mark.parametrize("name", TASKS)
def test_a_task_without_an_address_says_how_to_give_one(name: str, address: dict[str, None], check: bool) -> None:
    with pytest.raises(ModuleFailed, match=r"missing required arguments: url\. .*VAULT_ADDR"):
        run_module(main_of(name), {**TASKS[name], **address}, check)


@pytest.mark.parametrize("token", [None, ""])
@pytest.mark.parametrize("name", ["raft_peer", "raft_autopilot"])
def test_a_denied_task_without_a_token_says_how_to_give_one(lab: Lab, name: str, token: str | None) -> None:
    options = lab.params(lab.cluster("n1", "n2", "n3"), token=token, **TASKS[name])
    with pytest.raises(ModuleFailed, match=r"permission denied.*the task has no token\. .*token_file.*VAULT_TOKEN"):
        run_module(main_of(name), options)


def test_the_documentation_names_the_common_options() -> None:
    common = set.intersection(*(set(spec_of(name)) for name in GROUP))
    common -= {"decrypted_files", "forecast", "leaders_checked"}
    notes = yaml.safe_load(ModuleDocFragment.DOCUMENTATION)["notes"]
    [note] = [note for note in notes if "C(module_defaults)" in note]
    assert set(re.findall(r"O\((\w+)\)", note)) == common
    page = (ROOT / "docs/start/own-playbook.md").read_text()
    table = page.partition("| Common options |")[2].partition("\n\n")[0]
    assert set(re.findall(r"`(\w+)`", table)) == common
