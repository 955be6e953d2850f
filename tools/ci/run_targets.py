# SPDX-License-Identifier: GPL-3.0-or-later
"""`python -m tools.ci.run_targets [--jobs N] TARGET…` runs make targets and the suites of suites.py.

It prints one line for each job, and the output of those that fail or warn. With VERBOSE, it prints all output.
After a failure no further job starts, unless KEEP_GOING is set.
If ALLOWED_SKIPS names a file, each skip must contain one of its lines. Any other skip fails the run.
"""

from __future__ import annotations

import argparse
import os
import pathlib
import re
import sys
import threading
import time
import typing as t
from concurrent.futures import ThreadPoolExecutor

from tools.ci.jobs import Job, jobs_of

# The summary line of pytest, and "NAME: skipped, REASON" of the other programs.
SKIP = re.compile(r"SKIPPED \[\d+\] .+|[\w.-]+: skipped, .+")
PASSED_TESTS = re.compile(r"^(?:\d+ failed, )?(\d+) passed\b.* in [\d.]+s", re.MULTILINE)
COLOUR = re.compile(r"\x1b\[[\d;]*m")


class Result(t.NamedTuple):
    """The outcome of one job."""

    job: Job
    status: t.Literal["passed", "failed", "timed out", "not run"]
    skips: list[str]
    passed_tests: int = 0
    repeated: bool = False


def run(job: Job) -> Result:
    """Run a job, and print how it ended."""
    began = time.monotonic()
    outcome = job.run()
    status = "passed" if outcome.passed else "failed"
    if outcome.timed_out:
        status = "timed out"
    text = f"{time.monotonic() - began:5.0f} s  {status}  {job.name}\n"
    if not outcome.passed or "warnings summary" in outcome.output or os.environ.get("VERBOSE"):
        text += outcome.output
    print(text, end="", flush=True)
    return Result(job, status, skips_in(outcome.output), passed_tests_in(outcome.output))


def passed_tests_in(output: str) -> int:
    """Return the number of passed tests in pytest's last summary, or 0 for another program."""
    counts = PASSED_TESTS.findall(COLOUR.sub("", output))
    return int(counts[-1]) if counts else 0


def skips_in(output: str) -> list[str]:
    """Return the lines of a program's output that report a skipped test."""
    lines = (line.strip() for line in COLOUR.sub("", output).splitlines())
    return [line for line in lines if SKIP.fullmatch(line)]


def run_all(targets: list[str], workers: int, keep_going: bool) -> list[Result]:
    """Start the targets' jobs in their order. Then repeat each job that timed out once, alone."""
    stop = threading.Event()

    def run_unless_stopped(job: Job) -> Result:
        if stop.is_set():
            return Result(job, "not run", [])
        result = run(job)
        if result.status == "failed" and not keep_going:
            stop.set()
        return result

    with ThreadPoolExecutor(workers) as pool:
        try:
            results = list(pool.map(run_unless_stopped, (job for target in targets for job in jobs_of(target))))
        finally:
            stop.set()  # After Ctrl-C, too, no further job starts.
    return [run(result.job)._replace(repeated=True) if result.status == "timed out" else result for result in results]


def print_list(heading: str, lines: t.Iterable[str]) -> None:
    if unique_lines := dict.fromkeys(lines):
        print(f"\n{heading}", *unique_lines, sep="\n  ")


def allowed_skips(path: str) -> list[str]:
    """Return the lines of the file, without comments and blank lines."""
    lines = (line.strip() for line in pathlib.Path(path).read_text(encoding="utf-8").splitlines())
    return [line for line in lines if line and not line.startswith("#")]


def main() -> int:
    """Return 0 if all targets passed and every skip is allowed."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("targets", nargs="+")
    options = parser.parse_args()
    path = os.environ.get("ALLOWED_SKIPS")
    try:
        allowed = allowed_skips(path) if path else None
    except OSError as error:
        sys.exit(f"ALLOWED_SKIPS: cannot read {path}: {error.strerror}")
    began = time.monotonic()
    print(f"Running {', '.join(options.targets)}", flush=True)
    results = run_all(options.targets, max(1, options.jobs), bool(os.environ.get("KEEP_GOING")))
    skips = [skip for result in results for skip in result.skips]
    unexpected = [skip for skip in skips if allowed is not None and not any(reason in skip for reason in allowed)]
    failed = [result.job.name for result in results if result.status in ("failed", "timed out")]
    print_list("Skipped:", skips)
    print_list(f"These skips are not listed in {path}. Install what they need:", unexpected)
    print_list("Repeated after a timeout, which is a bug:", (result.job.name for result in results if result.repeated))
    print_list("Not finished:", (result.job.target for result in results if result.status == "not run"))
    print_list("Failed:", failed)
    passed = not failed and not unexpected
    print(f"\n{'Passed' if passed else 'Failed'} after {(time.monotonic() - began) / 60:.1f} min")
    if total := sum(result.passed_tests for result in results):
        print(f"{total} tests passed" if passed else f"{total} tests passed, but see the failures above")
    return 0 if passed else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
