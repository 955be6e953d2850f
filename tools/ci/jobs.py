# SPDX-License-Identifier: GPL-3.0-or-later
"""The processes of a test run: a make target, or pytest with one group of a suite's files."""

from __future__ import annotations

import functools
import pathlib
import re
import shutil
import subprocess
import tempfile
import typing as t
from xml.etree import ElementTree

from tools import live_server
from tools.ci.suites import SUITES, CannotCollect, Suite

# The errors that say only that a real server was too slow, as they begin in a JUnit report.
TIMEOUT = re.compile(
    r"""(failed on \w+ with ")?([\w.]+\.)?"""
    r"(ServerTimeout|ReadTimeout|ModuleFailed: timed out after|PlayFailed: exit status [1-9].*timed out after \d)",
    re.DOTALL,
)


class Outcome(t.NamedTuple):
    """The end of a job. Only one that has `timed_out` may be repeated."""

    passed: bool
    output: str
    timed_out: bool = False


class Job(t.NamedTuple):
    """One process of a target or suite."""

    target: str
    name: str
    run: t.Callable[[], Outcome]


def jobs_of(target: str) -> list[Job]:
    """Return the jobs of a suite, or the one job of a make target."""
    suite = SUITES.get(target)
    if suite is None:
        return [Job(target, target, lambda: run_make(target))]
    variables = {}
    if suite.needs_vault:
        variables["BAO_BIN"] = live_server.program()
        if not variables["BAO_BIN"]:
            return [Job(target, target, lambda: Outcome(True, f"{target}: skipped, {live_server.NONE}"))]
    try:
        groups = suite.groups(**variables)
    except CannotCollect as error:
        return [Job(target, target, functools.partial(Outcome, False, str(error)))]
    jobs = []
    for number, files in enumerate(groups, 1):
        label = files[0] if len(files) == 1 else f"group {number}"
        jobs.append(Job(target, f"{target}: {label}", functools.partial(run_files, suite, files, variables)))
    return jobs


def run_make(target: str) -> Outcome:
    command = ["make", "--no-print-directory", target]
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False
    )
    return Outcome(done.returncode == 0, done.stdout.decode(errors="replace"))


def run_files(suite: Suite, files: list[str], variables: dict[str, str]) -> Outcome:
    """Run pytest. Keep its temporary files only after a failure."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-test-"))
    report = directory / "report.xml"
    options = [f"--basetemp={directory / 'tmp'}"]
    if suite.is_slow and len(files) == 1:
        # Later tests may share the failed test's servers, so only the first failure tells the cause.
        options += ["--exitfirst", f"--junit-xml={report}"]
    done = suite.pytest(*options, *files, **variables)
    if done.returncode == 0:
        shutil.rmtree(directory, ignore_errors=True)
        return Outcome(True, done.stdout)
    return Outcome(False, f"{done.stdout}The files of these tests are in {directory}\n", has_only_timeouts(report))


def has_only_timeouts(report: pathlib.Path) -> bool:
    """Return whether a JUnit report has failures, and all of them are timeouts of servers."""
    try:
        elements = ElementTree.parse(report).iter()
    except (OSError, ElementTree.ParseError):
        return False
    messages = [element.get("message", "") for element in elements if element.tag in ("failure", "error")]
    return bool(messages) and all(TIMEOUT.match(message) for message in messages)
