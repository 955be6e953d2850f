# SPDX-License-Identifier: GPL-3.0-or-later
"""`make nightly` runs the long random tests with a new seed. See docs/develop/testing.md."""

from __future__ import annotations

import argparse
import math
import pathlib
import random
import sys
import typing as t

from tools.gates import parts
from tools.gates.__main__ import exit_with, summarize
from tools.gates.parts import Part
from tools.gates.runner import Runner

NEW_SEEDS = range(1000, 2**31)  # Lower ones belong to CI and the gates. libFuzzer takes 32 bits, and ignores 0.


def gates(seed: int, seconds: int) -> parts.Gates:
    """Return the nightly tests. Each parser is fuzzed for `seconds`, and the other tests grow in proportion."""
    soak_minutes = seconds / 15
    sequence_count = math.ceil(seconds / 60)
    properties = (*parts.PYTEST, "-m", "hypothesis", "--hypothesis-profile=thorough", f"--hypothesis-seed={seed}")
    return {
        "properties": lambda: [Part("properties", properties, "node", concurrent=True)],
        "sim": lambda: parts.sim(range(seed, seed + 2 * seconds)),
        "attack": lambda: parts.fuzzing(seconds, HOLDFAST_SEED=str(seed)),
        "sequences": lambda: parts.sequences(range(seed, seed + sequence_count)),
        "soak": lambda: [Part("soak", (sys.executable, "-m", "bench.soak", f"{soak_minutes:g}"))],
    }


def main(arguments: t.Sequence[str], root: pathlib.Path = parts.ROOT) -> int:
    """Run the selected parts, whether or not they have passed before. Return 1 unless all of them pass."""
    parser = argparse.ArgumentParser(prog="python -m tools.gates.nightly")
    parser.add_argument(
        "names", nargs="*", help="properties, sim, attack, sequences, soak or their parts; all by default"
    )
    parser.add_argument("--seed", type=int, default=random.SystemRandom().choice(NEW_SEEDS))
    parser.add_argument("--seconds", type=int, default=900, help="the time for fuzzing each parser")
    options = parser.parse_args(arguments)
    if not 0 < options.seed < NEW_SEEDS.stop or options.seconds < 1:
        parser.error(f"SEED must be from 1 to {NEW_SEEDS[-1]}, and SECONDS at least 1")

    reminder = f"nightly: to repeat this run, use make nightly SEED={options.seed} SECONDS={options.seconds}"
    print(reminder, flush=True)
    runner = Runner(root, minutes=20 + options.seconds / 10)
    selected = parts.select(options.names, gates(options.seed, options.seconds))
    outcomes = runner.run(selected)
    summarize(len(selected), outcomes)
    print(reminder)
    return int(any(outcome.status != "passed" for outcome in outcomes.values()))


if __name__ == "__main__":
    exit_with(main, "nightly: interrupted")
