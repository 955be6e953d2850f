# SPDX-License-Identifier: GPL-3.0-or-later
"""`python -m tools.ci.run_targets [--jobs N] TARGET…` runs make targets.

It then reports their times and all skipped tests.

After a failure no further target starts, unless KEEP_GOING is set.
If ALLOWED_SKIPS names a file, each skip must contain one of its lines. Any other skip fails the run.
"""

from __future__ import annotations

import argparse
import os
import pathlib
import re
import subprocess
import sys
import threading
import time
import typing as t
from concurrent.futures import ThreadPoolExecutor

# The summary line of pytest, and "NAME: skipped, REASON" of the other programs.
SKIP = re.compile(r"SKIPPED \[\d+\] .+|[\w.-]+: skipped, .+")
COLOUR = re.compile(r"\x1b\[[\d;]*m")


class Result(t.NamedTuple):
    """The outcome of one target."""

    target: str
    status: t.Literal["passed", "failed", "not run"]
    seconds: float
    skips: list[str]


def make(target: str, stream: bool) -> Result:
    """Run a target. Print its output line by line if `stream` is set, otherwise in one piece at the end."""
    print(f"==> make {target}", flush=True)
    began, lines = time.monotonic(), []
    command = ["make", "--no-print-directory", target]
    with subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    ) as process:
        for line in process.stdout or ():
            lines.append(line)
            if stream:
                print(line, end="", flush=True)
    if not stream:
        print(f"==> output of make {target}\n{''.join(lines)}", end="", flush=True)
    return Result(
        target, "failed" if process.returncode else "passed", time.monotonic() - began, skips_in("".join(lines))
    )


def skips_in(output: str) -> list[str]:
    """Return the lines of a program's output that report a skipped test."""
    return [line for line in COLOUR.sub("", output).splitlines() if SKIP.fullmatch(line)]


def make_all(targets: list[str], jobs: int, keep_going: bool) -> list[Result]:
    """Start the targets in their order, at most `jobs` at a time."""
    stop = threading.Event()

    def run(target: str) -> Result:
        if stop.is_set():
            return Result(target, "not run", 0, [])
        result = make(target, stream=jobs == 1)
        if result.status == "failed" and not keep_going:
            stop.set()
        return result

    with ThreadPoolExecutor(jobs) as pool:
        try:
            return list(pool.map(run, targets))
        finally:
            stop.set()  # After Ctrl-C, too, no further target starts.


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
    results = make_all(options.targets, options.jobs, bool(os.environ.get("KEEP_GOING")))
    skips = [skip for result in results for skip in result.skips]
    print("\nSkipped:" if skips else "\nNothing was skipped.", *skips, sep="\n  ")
    print("", *(f"{result.target:<22} {result.seconds / 60:5.1f} min  {result.status}" for result in results), sep="\n")
    unexpected = [skip for skip in skips if allowed is not None and not any(reason in skip for reason in allowed)]
    if unexpected:
        print(f"\nThese skips are not listed in {path}. Install what they need:", *unexpected, sep="\n  ")
    return int(bool(unexpected) or any(result.status != "passed" for result in results))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
