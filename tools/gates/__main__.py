# SPDX-License-Identifier: GPL-3.0-or-later
"""The program behind `make gates`, which runs the release checks. See docs/develop/testing.md."""

from __future__ import annotations

import argparse
import pathlib
import signal
import sys
import typing as t

from tools.gates import parts, schedule
from tools.gates.runner import INTERRUPTIONS, Outcome, Runner


def main(arguments: t.Sequence[str], root: pathlib.Path = parts.ROOT) -> int:
    """Run the selected parts that have not passed yet. Return 1 if one fails."""
    parser = argparse.ArgumentParser(prog="python -m tools.gates")
    parser.add_argument("names", nargs="*", help="gates or parts; by default, those that a release needs")
    parser.add_argument("--strict", action="store_true", help="also fail if a part is incomplete")
    parser.add_argument("--again", action="store_true", help="also run the parts that have passed")
    parser.add_argument("--list", action="store_true", help="show the parts, and run nothing")
    parser.add_argument("--minutes", type=float, default=30, help="the time limit of a part")
    options = parser.parse_args(arguments)

    runner = Runner(root, options.minutes)
    selected = parts.select(options.names or schedule.release_names(), parts.GATES)
    if options.list:
        for part in selected:
            print(f"{part.name:<40} {'passed' if runner.has_passed(part) else 'to run':<7} {part.against}".rstrip())
        return 0
    pending = [part for part in selected if options.again or not runner.has_passed(part)]
    print(f"gates: {len(pending)} to run, {len(selected) - len(pending)} passed earlier on this code", flush=True)
    outcomes = runner.run(pending)
    summarize(len(selected), outcomes)
    accepted = ("passed",) if options.strict else ("passed", "incomplete")
    return int(any(outcome.status not in accepted for outcome in outcomes.values()))


def summarize(total: int, outcomes: t.Mapping[str, Outcome]) -> None:
    """Print how many of `total` parts have passed, and why the others have not."""
    others = {name: outcome for name, outcome in outcomes.items() if outcome.status != "passed"}
    print(f"\ngates: {total - len(others)} of {total} parts have passed")
    for name, outcome in others.items():
        print(f"  {name}: {outcome.status}: {outcome.note}")


def exit_with(command: t.Callable[[list[str]], int], when_interrupted: str) -> t.NoReturn:
    """Run a command with the program's arguments, and exit without a traceback."""
    for number in INTERRUPTIONS:
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(command(sys.argv[1:]))
    except parts.CannotList as exc:
        sys.exit(f"gates: {exc}")
    except KeyboardInterrupt:
        print(f"\n{when_interrupted}", file=sys.stderr)
        sys.exit(130)


if __name__ == "__main__":
    exit_with(main, "gates: interrupted. Run the same command to continue")
