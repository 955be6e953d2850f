# SPDX-License-Identifier: GPL-3.0-or-later
"""The runner behind `make test` and `make test-slow`: its groups of files, failures, skips and repeats."""

from __future__ import annotations

import re
import sys
import tempfile
from xml.sax.saxutils import quoteattr

import pytest

from tools.ci import jobs, run_targets
from tools.ci.suites import SUITES, Suite

MAKEFILE = """
good:
\t@echo fine
bad:
\t@echo broken; exit 1
hosts:
\t@echo 'replace: skipped, only root can start machines'
nested:
\t@printf '  \\033[33mSKIPPED\\033[0m [1] test_a.py:2: curl is not installed'
"""
FLAKY_TEST = """
import pathlib, pytest
class ServerTimeout(AssertionError): pass
def test_skipped(): pytest.skip("no curl")
def test_start():
    if not pathlib.Path("tried").exists():
        pathlib.Path("tried").touch()
        raise ServerTimeout("no leader")
"""
PASS = jobs.Outcome(True, "")
FAILURE = jobs.Outcome(False, "")
TIMEOUT = jobs.Outcome(False, "", timed_out=True)


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Provide a function that returns the runner's exit status and output."""
    (tmp_path / "Makefile").write_text(MAKEFILE)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_ADDOPTS", "-ra")
    for name in ("KEEP_GOING", "ALLOWED_SKIPS", "VERBOSE", "MAKEFLAGS", "PYTEST_PLUGINS"):
        monkeypatch.delenv(name, raising=False)

    def run_main(*arguments, **variables):
        monkeypatch.setattr(sys, "argv", ["run_targets", *arguments])
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        return run_targets.main(), capsys.readouterr().out

    return run_main


def statuses_in(output):
    return re.findall(r"(?m)^ +\d+ s  (.+?)  ", output)


@pytest.mark.parametrize(
    ("arguments", "variables", "statuses", "expected_code"),
    [
        (["good"], {}, ["passed"], 0),
        (["good"], {"VERBOSE": "1"}, ["passed"], 0),
        (["bad", "good"], {}, ["failed"], 1),
        (["bad", "good"], {"KEEP_GOING": "1"}, ["failed", "passed"], 1),
        (["--jobs=2", "good", "bad"], {"KEEP_GOING": "1"}, ["failed", "passed"], 1),
    ],
)
def test_results_and_the_output_of_failures_are_reported(run, arguments, variables, statuses, expected_code):
    code, output = run(*arguments, **variables)
    assert (sorted(statuses_in(output)), code) == (statuses, expected_code)
    assert ("fine\n" in output) == ("VERBOSE" in variables)
    assert ("broken\n" in output) == ("Failed:\n  bad" in output) == bool(code)
    assert ("Not finished:\n  good" in output) == ("passed" not in statuses)


@pytest.mark.parametrize(
    ("allowed", "unexpected"),
    [
        (None, []),
        ("only root\ncurl is not installed\n", []),
        ("# curl is not installed\n\nonly root\n", ["curl is not installed"]),
        ("", ["only root can start machines", "curl is not installed"]),
    ],
)
def test_unlisted_skips_fail_the_run(run, tmp_path, allowed, unexpected):
    (tmp_path / "allowed").write_text(allowed or "")
    code, output = run("hosts", "nested", ALLOWED_SKIPS="" if allowed is None else "allowed")
    summary, _heading, refused = output.partition("\nSkipped:\n")[2].partition("Install what they need:")
    reasons = ["only root can start machines", "curl is not installed"]
    assert [reason for reason in reasons if reason in summary] == reasons
    assert [reason for reason in reasons if reason in refused] == unexpected
    assert code == int(bool(unexpected))


def test_a_missing_list_of_skips_is_refused_before_any_test(run, capsys):
    with pytest.raises(SystemExit, match="ALLOWED_SKIPS: cannot read nowhere: No such file or directory"):
        run("good", ALLOWED_SKIPS="nowhere")
    assert capsys.readouterr().out == ""


@pytest.mark.parametrize(
    ("outcomes", "statuses", "expected_code"),
    [
        ([TIMEOUT, PASS], ["timed out", "passed", "passed"], 0),
        ([TIMEOUT, TIMEOUT, PASS], ["timed out", "passed", "timed out"], 1),
        ([TIMEOUT, FAILURE, PASS], ["timed out", "passed", "failed"], 1),
        ([FAILURE, PASS], ["failed"], 1),
    ],
)
def test_only_a_timeout_is_repeated_once_after_all_other_jobs(run, monkeypatch, outcomes, statuses, expected_code):
    two_jobs = [jobs.Job("suite", "first", iter(outcomes).__next__), jobs.Job("suite", "second", lambda: PASS)]
    monkeypatch.setattr(run_targets, "jobs_of", lambda _target: two_jobs)
    code, output = run("suite")
    assert (statuses_in(output), code) == (statuses, expected_code)
    assert ("which is a bug:\n  first" in output) == (outcomes[0] == TIMEOUT)


@pytest.mark.parametrize(
    ("messages", "expected"),
    [
        (["framework.waiting.ServerTimeout: no server is active"], True),
        (['failed on setup with "requests.exceptions.ReadTimeout: read timed out"'], True),
        (["conftest.ModuleFailed: timed out after 60 s waiting for a leader"], True),
        (["tools.PlayFailed: exit status 2 of build\nmsg: timed out after 60 s waiting for n2"], True),
        (["tools.PlayFailed: exit status 0 of build\nmsg: timed out after 60 s waiting for n2"], False),
        (["tools.PlayFailed: exit status 2 of build\nmsg: permission denied"], False),
        (["TimeoutError: n2 still returns the deleted secret"], False),
        (["AssertionError: ServerTimeout was expected"], False),
        (["ServerTimeout: no leader", "assert 1 == 2"], False),
        ([], False),
    ],
)
def test_a_wrong_result_is_no_timeout(tmp_path, messages, expected):
    failures = "".join(f"<failure message={quoteattr(message)}/>" for message in messages)
    (tmp_path / "report.xml").write_text(f"<testcase>{failures}</testcase>")
    assert jobs.has_only_timeouts(tmp_path / "report.xml") is expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "is_slow", "statuses"),
    [(FLAKY_TEST, True, ["timed out", "passed"]), (FLAKY_TEST, False, ["failed"]), ("import gone", True, ["failed"])],
    ids=["slow", "fast", "broken"],
)
def test_only_a_slow_suite_repeats_a_file(run, tmp_path, monkeypatch, source, is_slow, statuses):
    (tmp_path / "test_example.py").write_text(source)
    monkeypatch.setitem(SUITES, "example", Suite(tmp_path, (".",), "", is_slow))
    _code, output = run("example")
    assert statuses_in(output) == statuses
    assert ("no curl" in output.partition("\nSkipped:")[2]) == (source == FLAKY_TEST)


def test_each_file_with_fast_tests_is_in_one_fixed_group(tmp_path):
    sources = {
        "playbooks/test_a.py": "@pytest.mark.fast",
        "playbooks/test_slow.py": "",
        "unit/playbooks/test_b.py": "",
        "unit/test_c.py": "@pytest.mark.slow",
        "unit/test_d.py": "",
        "unit/test_slow.py": "pytestmark = pytest.mark.slow",
    }
    for name, source in sources.items():
        path = tmp_path / "tests" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(source)
    assert Suite(tmp_path, ("tests",), "").groups() == [
        ["tests/playbooks/test_a.py", "tests/unit/test_d.py"],
        ["tests/unit/playbooks/test_b.py"],
        ["tests/unit/test_c.py"],
    ]
    assert Suite(tmp_path, ("tests",), "", shares=(2, 1)).groups() == [
        ["tests/playbooks/test_a.py", "tests/unit/playbooks/test_b.py", "tests/unit/test_d.py"],
        ["tests/unit/test_c.py"],
    ]


@pytest.mark.parametrize(
    ("output", "count"),
    [
        ("...\n3 passed, 4 deselected in 0.52s\n", 3),
        ("1 passed in 0.1s\n2 failed, \x1b[32m2455 passed\x1b[0m in 171.48s (0:02:51)\n", 2455),
        ("1 passed, 0 failed\n", 0),
    ],
)
def test_the_passed_tests_of_a_job_are_counted(output, count):
    assert run_targets.passed_tests_in(output) == count
