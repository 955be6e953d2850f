# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a launch in AWX can give a job what its playbook needs for one run, and nothing that redirects it."""

from __future__ import annotations

import json
import re

import pytest
import yaml
from framework import ROOT
from hosts import jobs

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


def test_a_job_that_saves_to_a_given_file_can_overwrite_it():
    for name in ("snapshot", "upgrade", "decommission"):
        assert {"holdfast_snapshot_file", "holdfast_override"} <= set(SURVEYS[name])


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


def test_a_scenario_gives_a_job_only_what_its_template_accepts():
    """AWX would ignore the rest. A scenario must not pass with it, nor seem to."""
    restore = jobs.templates()["restore"]
    answers = {"holdfast_confirm": "production", "holdfast_override": "newer_token"}
    assert jobs.extra_variables(restore, answers) == answers
    with pytest.raises(ValueError, match="restore asks for"):
        jobs.extra_variables(restore, {**answers, "holdfast_token_file": "/token"})
    with pytest.raises(ValueError, match="takes no limit"):
        jobs.command_line(jobs.Job(jobs.templates()["rebuild"], None, ("", ""), limit="vault1"))


def test_the_jobs_for_emergencies_start_without_a_survey():
    assert {"seal", "status"}.isdisjoint(SURVEYS)
