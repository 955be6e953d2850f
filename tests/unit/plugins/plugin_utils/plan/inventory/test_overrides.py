# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of holdfast_override and holdfast_force. Each check's own table has its cases with and without its name."""

from __future__ import annotations

import dataclasses
import re

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base import overrides
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import losses
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.overrides import FORCE_WARNING
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.playbook import Stage, Step
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import all_playbooks
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, run_step

BOTH = ["seal_test", "closed_ports"]
# A name in an error or a page, and one in a playbook's condition.
NAME = re.compile(r"holdfast_override=(\w+)|'(\w+)' (?:not )?in holdfast_plan\.overrides")


@pytest.mark.parametrize(
    ("variables", "names"),
    [
        ({}, []),
        ({"holdfast_override": "", "holdfast_force": ""}, []),
        ({"holdfast_override": False, "holdfast_force": "false"}, []),
        ({"holdfast_override": "seal_test"}, ["seal_test"]),
        ({"holdfast_override": "closed_ports, seal_test,\n"}, BOTH),
        ({"holdfast_override": ["seal_test", " closed_ports", "seal_test"]}, BOTH),
        ({"holdfast_override": ["seal_test,closed_ports"]}, BOTH),
        ({"holdfast_override": "seal_test", "holdfast_force": "yes"}, list(overrides.CHECKS)),
    ],
)
def test_names_are_read_as_people_write_them(variables, names):
    assert run_inputs("build", **variables).described()["overrides"] == names


@pytest.mark.parametrize(
    ("playbook", "value", "error"),
    [
        ("build", "seal_test,sealtest", "names sealtest, but there is no such check. Did you mean seal_test?"),
        ("snapshot", "all", "Use the names seal_test, seal_change"),
        ("snapshot", True, "names True"),
        ("snapshot", {"seal_test": False}, "no such check"),
        ("snapshot", "seal_test", ""),  # A site.yml may import build too.
        ("status", "all", ""),
    ],
)
@pytest.mark.parametrize("force", [False, True])
def test_an_unknown_name_is_refused(playbook, value, error, force):
    found = first_error(run_inputs(playbook, holdfast_override=value, holdfast_force=force))
    assert error in found
    assert bool(found) == bool(error)


@pytest.mark.parametrize(
    ("variables", "warnings"),
    [
        ({}, None),
        ({"holdfast_override": "closed_ports"}, None),
        ({"holdfast_override": "seal_test,closed_ports"}, [overrides.SEAL_TEST.notice]),
        ({"holdfast_force": True}, [FORCE_WARNING, overrides.SEAL_TEST.notice]),
    ],
)
def test_a_step_reports_only_the_checks_that_it_has_overridden(variables, warnings):
    def use_twice(run, *_others):
        return {"used": [run.use_override(overrides.SEAL_TEST), run.use_override(overrides.SEAL_TEST)]}

    run = run_inputs("snapshot", **variables)
    playbook = dataclasses.replace(run.playbook, steps={"plan": Step(use_twice, Stage.PLAN)}, needs_one_leader=False)
    result = run_step(dataclasses.replace(run, playbook=playbook), "plan", {}, Servers())
    assert result.get("warnings") == warnings
    assert result["used"] == [bool(warnings)] * 2


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize("is_overridden", [False, True])
def test_a_module_reports_only_a_check_that_would_have_failed(override_notices, fails, is_overridden):
    error = "refused" if fails and not is_overridden else ""
    with expecting(error), overrides.checking(overrides.FENCING, is_overridden):
        if fails:
            raise Refused("refused")
    assert override_notices == ([overrides.FENCING.notice] if fails and is_overridden else [])


def test_each_check_has_a_playbook_or_the_role():
    declared = {check for playbook in all_playbooks().values() for check in playbook.overrides}
    assert declared | set(losses.CHECKS) == set(overrides.CHECKS.values())


def test_errors_and_pages_advise_only_single_checks_that_exist():
    paths = [*ROOT.glob("plugins/**/*.py"), *ROOT.glob("playbooks/**/*.yml"), *ROOT.glob("docs/*/*.md")]
    texts = {path: path.read_text(encoding="utf-8") for path in paths}
    assert [path for path, text in texts.items() if "holdfast_force=" in text] == []
    names = {"".join(found) for text in texts.values() for found in NAME.findall(text)}
    assert {"young_certificates", "fencing"} <= names <= set(overrides.CHECKS)
