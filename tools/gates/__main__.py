# SPDX-License-Identifier: GPL-3.0-or-later
"""The program behind `make gates`, which runs the checks that CI skips. See docs/testing.md."""

from __future__ import annotations

import argparse
import pathlib
import signal
import sys
import typing as t

from tools.gates import changes, checkout, parts
from tools.gates.runner import INTERRUPTIONS, Runner


def main(arguments: t.Sequence[str], root: pathlib.Path = parts.ROOT) -> int:
    """Run the selected parts that have not passed yet. Return 1 if one fails."""
    parser = argparse.ArgumentParser(prog="python -m tools.gates")
    parser.add_argument("names", nargs="*", help="gates or parts; all by default")
    parser.add_argument("--changed", metavar="COMMIT", help="select only the parts that cover the files changed since then")
    parser.add_argument("--again", action="store_true", help="also run the parts that have passed")
    parser.add_argument("--list", action="store_true", help="show the parts, and run nothing")
    parser.add_argument("--minutes", type=float, default=20, help="the time limit of a part")
    options = parser.parse_args(arguments)

    runner = Runner(root, options.minutes)
    changed = checkout.changed_since(root, options.changed) if options.changed else None
    selected = [part for part in parts.select(options.names) if changed is None or any(changes.covers(part, path) for path in changed)]
    if options.list:
        for part in selected:
            print(f"{part.name:<32} {'passed' if runner.has_passed(part) else 'to run':<7} {part.against}".rstrip())
        return 0
    pending = [part for part in selected if options.again or not runner.has_passed(part)]
    print(f"gates: {len(pending)} to run, {len(selected) - len(pending)} passed earlier on these files", flush=True)
    outcomes = runner.run(pending)
    others = {name: outcome for name, outcome in outcomes.items() if outcome.status != "passed"}
    print(f"\ngates: {len(selected) - len(others)} of {len(selected)} parts have passed")
    for name, outcome in others.items():
        print(f"  {name}: {outcome.status}: {outcome.note}")
    return int(any(outcome.status == "failed" for outcome in others.values()))


if __name__ == "__main__":
    for number in INTERRUPTIONS:
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main(sys.argv[1:]))
    except (parts.CannotList, checkout.GitFailed) as exc:
        sys.exit(f"gates: {exc}")
    except KeyboardInterrupt:
        print("\ngates: interrupted. Run the same command to continue", file=sys.stderr)
        sys.exit(130)
