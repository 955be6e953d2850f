# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a launch in AWX can give a job what its playbook needs for one run, and nothing that redirects it."""

from __future__ import annotations

import json
import re

import pytest
import yaml
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import LAUNCH_VARIABLES
from tools.generate import awx_jobs

SURVEYS = {
    path.stem: {question["variable"]: question for question in json.loads(path.read_text())["spec"]}
    for path in (ROOT / "awx/surveys").glob("*.json")
}
TEMPLATES = yaml.load((ROOT / "awx/job_templates.yml").read_text(), yaml.CSafeLoader)["controller_templates"]
REDIRECTING = re.compile(r"_(token|shares_file|command|url|addr|proxy|mirror|home|dir|cert|key|keys)(_file)?$")
NOT_PATHS = ("holdfast_adopt_home", "holdfast_rotate_seal_key")


@pytest.mark.parametrize("job", awx_jobs.JOBS)
def test_a_survey_asks_only_for_what_its_playbook_reads(job):
    assert {question.variable for question in awx_jobs.questions_of(job)} <= awx_jobs.playbook_of(job).all_variables


def test_each_variable_for_one_run_has_a_question():
    assert set(LAUNCH_VARIABLES) <= {variable for survey in SURVEYS.values() for variable in survey}


@pytest.mark.parametrize("job", [job for job in awx_jobs.JOBS if awx_jobs.playbook_of(job).overrides])
def test_a_check_can_be_overridden_at_launch(job):
    assert not SURVEYS[awx_jobs.playbook_of(job).name]["holdfast_override"]["required"]


def test_no_new_question_can_redirect_a_job():
    risky = {
        (name, variable)
        for name, survey in SURVEYS.items()
        for variable in survey
        if REDIRECTING.search(variable) and variable not in NOT_PATHS
    }
    assert risky == {("restore", "holdfast_restore_shares_file"), ("recover_secrets", "holdfast_restore_shares_file")}
    assert not any(template.get("ask_variables_on_launch") for template in TEMPLATES)


@pytest.mark.parametrize("playbook", ["recover_quorum", "migrate"])
def test_a_workflow_needs_the_confirmation_but_its_first_job_does_not(playbook):
    assert SURVEYS[f"{playbook}_workflow"]["holdfast_confirm"]["required"]
    assert not SURVEYS[playbook]["holdfast_confirm"]["required"]


def test_only_playbooks_that_need_every_host_take_no_limit():
    refusing = {template["playbook"] for template in TEMPLATES if not template["ask_limit_on_launch"]}
    assert refusing == {"adopt.yml", "decommission.yml", "migrate.yml", "rebuild.yml", "recover_quorum.yml"}


def test_the_jobs_for_emergencies_start_without_a_survey():
    assert {"seal", "status"}.isdisjoint(SURVEYS)
