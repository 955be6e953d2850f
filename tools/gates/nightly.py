# SPDX-License-Identifier: GPL-3.0-or-later
"""`make nightly` runs the random tests with a new seed, and a share of the gates. See docs/develop/testing.md."""

from __future__ import annotations

import argparse
import dataclasses
import datetime
import math
import pathlib
import random
import sys
import typing as t

from tools.gates import parts, schedule
from tools.gates.__main__ import exit_with, summarize
from tools.gates.parts import Part
from tools.gates.runner import Runner

NEW_SEEDS = range(1000, 2**31)  # Lower ones belong to CI and the gates. libFuzzer takes 32 bits, and ignores 0.


def properties(seed: int) -> list[Part]:
    """Return the property tests of the server and of the collection, with new examples."""
    command = (*parts.PYTEST, "-m", "hypothesis", "--hypothesis-profile=thorough", f"--hypothesis-seed={seed}")
    files = [
        str(path.relative_to(parts.ROOT))
        for path in sorted(parts.ROOT.glob("tests/unit/**/test_*.py"))
        if "\nfrom hypothesis" in path.read_text(encoding="utf-8")
    ]
    return [
        Part("properties/server", command, "node", concurrent=True),
        Part("properties/collection", (*command, *files), concurrent=True),
    ]


def server(seed: int) -> list[Part]:
    """Return the server's tests with new seeds, random pauses and the detection of stalls."""
    settings = {"HOLDFAST_NIGHTLY": "1", "HOLDFAST_SEED": str(seed)}
    return [
        Part(f"server/{folder}", (*parts.PYTEST, f"tests/{folder}"), "node", settings)
        for folder in ("unit", "integration", "chaos")
    ]


def gates(seed: int, seconds: int, turn: int) -> parts.Gates:
    """Return the nightly tests. Each parser is fuzzed for `seconds`, and the other tests grow in proportion."""
    soak_minutes = seconds / 15
    sequence_count = math.ceil(seconds / 60)
    return {
        "properties": lambda: properties(seed),
        "server": lambda: server(seed),
        "sim": lambda: parts.sim(range(seed, seed + 2 * seconds)),
        "attack": lambda: parts.fuzzing(seconds, HOLDFAST_SEED=str(seed)),
        "sequences": lambda: parts.sequences(range(seed, seed + sequence_count)),
        "soak": lambda: [Part("soak", (sys.executable, "-m", "bench.soak", f"{soak_minutes:g}"))],
        "turn": lambda: [dataclasses.replace(part, name=f"turn/{part.name}") for part in schedule.of_turn(turn)],
    }


def main(arguments: t.Sequence[str], root: pathlib.Path = parts.ROOT) -> int:
    """Run the selected parts, whether or not they have passed before. Return 1 if one fails."""
    parser = argparse.ArgumentParser(prog="python -m tools.gates.nightly")
    parser.add_argument(
        "names", nargs="*", help="properties, server, sim, attack, sequences, soak, turn or their parts; all by default"
    )
    parser.add_argument("--seed", type=int, default=random.SystemRandom().choice(NEW_SEEDS))
    parser.add_argument("--seconds", type=int, default=900, help="the time for fuzzing each parser")
    parser.add_argument("--turn", type=int, choices=schedule.TURNS, default=datetime.date.today().isoweekday())
    parser.add_argument("--list", action="store_true", help="show the parts, and run nothing")
    options = parser.parse_args(arguments)
    if not 0 < options.seed < NEW_SEEDS.stop or options.seconds < 1:
        parser.error(f"SEED must be from 1 to {NEW_SEEDS[-1]}, and SECONDS at least 1")

    selected = parts.select(options.names, gates(options.seed, options.seconds, options.turn))
    if options.list:
        print(*(part.name for part in selected), sep="\n")
        return 0
    settings = f"SEED={options.seed} SECONDS={options.seconds} TURN={options.turn}"
    reminder = f"nightly: to repeat this run, use make nightly {settings}"
    print(reminder, flush=True)
    outcomes = Runner(root, minutes=30 + options.seconds / 10).run(selected)
    summarize(len(selected), outcomes)
    print(reminder)
    # These may need what few machines have, such as OpenBao or a Kubernetes cluster.
    may_be_incomplete = {part.name for part in selected if part.lacks or part.gate in ("turn", "server")}
    for name, outcome in outcomes.items():
        if outcome.status == "failed" or (outcome.status == "incomplete" and name not in may_be_incomplete):
            return 1
    return 0


if __name__ == "__main__":
    exit_with(main, "nightly: interrupted")
