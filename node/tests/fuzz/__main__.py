# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.fuzz SECONDS [TARGET…]` fuzzes each target in turn (all by default) for that long."""

from __future__ import annotations

import subprocess
import sys

from tests.fuzz.fuzz import CORPUS, TARGETS


def main(seconds: str, *targets: str) -> int:
    """Fuzz the targets and return 0 if nothing was found."""
    failed = []
    for target in targets or TARGETS:
        print(f"{target}: {seconds} s", flush=True)
        done = subprocess.run(
            [sys.executable, "-m", "tests.fuzz.fuzz", target, seconds], capture_output=True, check=False
        )
        output = (done.stdout + done.stderr).decode(errors="replace")
        if done.returncode:
            failed.append(target)
            print(output[-6000:], flush=True)
        else:
            print(next((line for line in output.splitlines() if line.startswith("Done ")), "nothing found"), flush=True)
    if failed:
        print(f"inputs that break {', '.join(failed)} are kept in {CORPUS}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
