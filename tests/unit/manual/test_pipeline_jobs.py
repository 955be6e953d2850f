# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what keeps unreviewed code out of the jobs of the page "Run it from CI", and of their installation."""

from __future__ import annotations

import os
import subprocess

import pytest
import yaml
from framework import ROOT
from framework.manual import blocks

GITLAB = yaml.safe_load(blocks("ci", "yaml", "GitLab")[0])
GITHUB = yaml.safe_load(blocks("ci", "yaml", "GitHub")[0])["jobs"]


@pytest.mark.parametrize("tag", ["main", "HEAD", "refs/heads/main"])
def test_a_tag_brings_no_commit_into_a_job_or_onto_main(tmp_path, tag):
    def run(directory, commands):
        environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}
        done = subprocess.run(
            ["sh", "-ec", commands], cwd=tmp_path / directory, env=environment, capture_output=True, check=False
        )
        assert done.returncode == 0, done.stderr
        return done.stdout.decode().splitlines()

    def push(file, ref):
        run("team", f"touch {file}; git add .; git commit -m {file}; git push origin HEAD:{ref}")

    run("", "git config --global user.name Ann; git config --global user.email ann@example.invalid")
    run("", "git init --bare -b main origin; git clone origin team")
    push("first", "refs/heads/main")
    push("unreviewed", "refs/tags/kept")
    run("", "git clone origin job; git -C job checkout --detach; git -C team reset --hard HEAD~")
    push("second", "refs/heads/main")
    for repository in ("origin", "job"):
        run(repository, f"git update-ref refs/tags/{tag} refs/tags/kept")

    run("job", GITLAB["apply"]["script"][0])
    assert run("job", "ls") == ["first", "second"]
    run("team", "touch third; git add .; git commit -m third; git push origin 'refs/heads/*:refs/heads/*'")
    run("job", f"mkdir clusters; touch clusters/new; sh {ROOT}/examples/pipeline/ci/commit.sh")
    assert run("origin", "git ls-tree -r --name-only refs/heads/main") == ["clusters/new", "first", "second", "third"]
    assert run("origin", "git for-each-ref --format='%(refname)' refs/heads") == ["refs/heads/main"]


def test_the_jobs_of_main_check_out_the_branch_on_runners_of_their_own():
    assert GITHUB["apply"]["steps"][0]["with"]["ref"] == "refs/heads/main"
    for name in ("nightly", "apply"):
        assert GITLAB[name]["tags"] == ["production"]
        assert (GITHUB[name]["runs-on"], GITHUB[name]["environment"]) == ({"group": "production"}, "production")


def test_every_job_installs_the_program_that_verifies_releases():
    installations = ["\n".join(GITLAB["default"]["before_script"])]
    for job in GITHUB.values():
        installations += [step["run"] for step in job["steps"] if step.get("name") == "Install"]
    assert ["apt-get install -y gpgv" in commands for commands in installations] == [True] * 4
