# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.fuzz SECONDS [TARGET…]` fuzzes each target in turn (all by default) for that long.

The seed is HOLDFAST_SEED, or else a new one. Runs for different targets share no files, so they may overlap.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys

from tests.fuzz.fuzz import CORPUS, TARGETS, WITHOUT_GUIDE


def main(seconds: str, *targets: str) -> int:
    """Fuzz the targets and return 0 if nothing was found."""
    seed = os.environ.get("HOLDFAST_SEED") or str(random.randrange(1, 2**31))
    if not seed.isdecimal():
        sys.exit(f"HOLDFAST_SEED must be a whole number, not {seed!r}")
    if unknown := set(targets) - set(TARGETS):
        sys.exit(f"there is no target {min(unknown)}; choose from {', '.join(TARGETS)}")
    environment = os.environ | {"PYTHONHASHSEED": "0"}
    failed = []
    for target in targets or TARGETS:
        print(f"{target}: {seconds} s, HOLDFAST_SEED={seed}", flush=True)
        done = subprocess.run(
            [sys.executable, "-m", "tests.fuzz.fuzz", target, seconds, seed],
            env=environment,
            capture_output=True,
            check=False,
        )
        output = (done.stdout + done.stderr).decode(errors="replace")
        if done.returncode:
            failed.append(target)
            print(output[-6000:], flush=True)
        else:
            for line in output.splitlines():
                if line.startswith(("INFO: Seed: ", "Done ", WITHOUT_GUIDE)):
                    print(line, flush=True)
    if failed:
        print(f"inputs that break {', '.join(failed)} are kept in {CORPUS}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
