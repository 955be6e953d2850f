# SPDX-License-Identifier: GPL-3.0-or-later
"""Change real clusters, and check what `status` says about them. BAO_BIN selects OpenBao or Vault."""

from __future__ import annotations

import argparse
import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

from framework import ROOT
from hosts import cgroups
from hosts.__main__ import APART, missing, without_images
from hosts.images import Failed
from hosts.packages import LIVE, prepare

from .changes import CHANGES, ROLES, SEALS
from .inside import SUITE, Job, select

OUTPUT = ROOT / ".state" / "health"


def argument_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m health",
        description=__doc__,
        epilog=f"Changes: {', '.join(CHANGES)}. Roles: {', '.join(ROLES)}. Seals: {', '.join(SEALS)}.",
    )
    parser.add_argument(
        "cases",
        nargs="*",
        default=["1-25"],
        help="a seed, a range such as 1-25, `each` for every change alone, or CHANGE[@ROLE],...[,SEAL][,root|status]",
    )
    parser.add_argument("--checkout", type=pathlib.Path, default=ROOT, help="test this checkout's collection")
    parser.add_argument("--seal", choices=SEALS, help="run only the cases with this seal")
    parser.add_argument("--list", action="store_true", help="only print the cases")
    parser.add_argument("--apply-only", action="store_true", help="only apply and undo the changes")
    return parser


def run_isolated(job: Job) -> None:
    place = pathlib.Path(job.place)
    place.mkdir()
    try:
        command = [*APART, sys.executable, "-m", "health.inside", json.dumps(dataclasses.asdict(job))]
        subprocess.run(command, check=False)
    finally:
        cgroups.remove(place)


def main() -> int:
    parser = argument_parser()
    options = parser.parse_args()
    program = os.environ.get("BAO_BIN", "")
    try:
        cases = [case for case in select(options.cases, program) if options.seal in (None, case.seal)]
    except ValueError as error:
        parser.error(str(error))
    if options.list:
        print(*(f"{case.name}: {case}" for case in cases), sep="\n")
        return 0
    if reason := missing() or without_images({SUITE}):
        print(f"health: skipped, {reason}")
        return 0
    OUTPUT.mkdir(parents=True, exist_ok=True)
    product = pathlib.Path(program).name or "holdfast"
    output = tempfile.mkdtemp(prefix=f"{product}-{time.strftime('%Y%m%d-%H%M')}-", dir=OUTPUT)
    print(f"the logs are in {output}", flush=True)
    with tempfile.TemporaryDirectory(prefix="holdfast-health-") as work:
        programs = {LIVE: program} if program else {}
        packages = prepare(pathlib.Path(work), {SUITE}, set(programs), programs, set(), options.checkout.resolve())
        for seal in dict.fromkeys(case.seal for case in cases):
            place = os.path.join(work, seal)
            run_isolated(Job(options.cases, seal, program, options.apply_only, packages.dump(), place, output))
    failed = [case.name for case in cases if not pathlib.Path(output, f"{case.name}.passed.log").exists()]
    print(f"{len(cases) - len(failed)} passed, {len(failed)} failed", *failed)
    return int(bool(failed))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except Failed as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit(130)
