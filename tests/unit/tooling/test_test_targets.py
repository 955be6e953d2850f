# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of failures and skips in `make test` and `make test-slow`."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest
from framework import ROOT

# This stands for pytest, and for each linter.
PROGRAM = """#!/bin/sh
case "$*" in
  *tools.ci.skips) PYTHONPATH="{root}" exec "{python}" "$@" ;;
  *tools.live_server) echo vault ;;
  *"hosts --ci") echo 'replace: skipped, only root can start machines' ;;
  *pytest*tests/live*) printf '  \\033[33mSKIPPED\\033[0m [1] test_a.py:2: curl is not installed\\n' ;;
esac
echo "$PWD $*" >> "{log}"
case "$PWD $*" in *$FAILING*) [ -z "$FAILING" ] ;; esac
"""
PROGRAMS = ("python", "ruff", "lint-imports", "mypy", "molecule", "ansible-lint", "vermin", "yamllint")
REASONS = ["only root can start machines", "curl is not installed"]


@pytest.fixture
def make(tmp_path):
    """Provide a function that runs a target with fake programs. The file `log` lists their calls."""
    for name in (".venv/bin", "node", "build/ansible_collections/holdfast/raft", "tests/released", "requirements"):
        (tmp_path / name).mkdir(parents=True)
    for name in ("requirements/dev.txt", "node/pyproject.toml"):
        (tmp_path / name).touch()
    for name in (*PROGRAMS, "antsibull-changelog", "initdb", ".plays", ".server", ".ready"):
        path = tmp_path / ".venv/bin" / name
        path.write_text(PROGRAM.format(root=ROOT, python=sys.executable, log=tmp_path / "log"))
        path.chmod(0o700)
    (tmp_path / "Makefile").write_bytes((ROOT / "Makefile").read_bytes())

    def run(*arguments):
        command = ["make", "OPENBAO=bao", *arguments]
        environment = {"PATH": os.environ["PATH"]}
        return subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)

    return run


@pytest.mark.parametrize(
    ("target", "failing"), [("test", "check"), ("test-slow", "sanity-checkout"), ("test-slow", "tests/live")]
)
@pytest.mark.parametrize("keep_going", ["", "1"])
def test_a_failure_fails_the_run_and_stops_it_unless_it_keeps_going(make, tmp_path, target, failing, keep_going):
    assert make(target, f"FAILING={failing}", f"KEEP_GOING={keep_going}").returncode != 0
    log = (tmp_path / "log").read_text()
    assert ("/node -m pytest" in log) == bool(keep_going)
    assert not (keep_going and "--exitfirst" in log)


@pytest.mark.parametrize(
    ("allowed", "unexpected"),
    [
        (None, []),
        ("only root\ncurl is not installed\n", []),
        ("# curl is not installed\n\nonly root\n", ["curl is not installed"]),
        ("", REASONS),
    ],
)
def test_unlisted_skips_fail_the_run(make, tmp_path, allowed, unexpected):
    (tmp_path / "allowed").write_text(allowed or "")
    done = make("test-slow", "ALLOWED_SKIPS=" if allowed is None else "ALLOWED_SKIPS=allowed")
    assert [reason for reason in REASONS if reason in done.stdout.partition("\nSkipped:\n")[2]] == REASONS
    assert [reason for reason in REASONS if reason in done.stderr] == unexpected
    assert bool(done.returncode) == bool(unexpected)


def test_a_missing_list_of_skips_is_refused(make):
    done = make("test", "ALLOWED_SKIPS=nowhere")
    assert done.returncode != 0
    assert "ALLOWED_SKIPS: cannot read nowhere: No such file or directory" in done.stderr
