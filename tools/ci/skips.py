# SPDX-License-Identifier: GPL-3.0-or-later
"""`COMMAND | python -m tools.ci.skips` copies the output of tests, and then lists those that were skipped.

If ALLOWED_SKIPS names a file, each skip must contain one of its lines. Any other skip fails the run.
"""

from __future__ import annotations

import os
import pathlib
import re
import sys

# The summary line of pytest, and "NAME: skipped, REASON" of the other programs.
SKIP = re.compile(r"SKIPPED \[\d+\] .+|[\w.-]+: skipped, .+")
COLOUR = re.compile(r"\x1b\[[\d;]*m")


def skips_in(output: str) -> list[str]:
    """Return the lines of a program's output that report a skipped test."""
    lines = (line.strip() for line in COLOUR.sub("", output).splitlines())
    return [line for line in lines if SKIP.fullmatch(line)]


def allowed_skips(path: str) -> list[str]:
    """Return the lines of the file, without comments and blank lines."""
    lines = (line.strip() for line in pathlib.Path(path).read_text(encoding="utf-8").splitlines())
    return [line for line in lines if line and not line.startswith("#")]


def main() -> None:
    path = os.environ.get("ALLOWED_SKIPS")
    try:
        allowed = allowed_skips(path) if path else None
    except OSError as error:
        sys.exit(f"ALLOWED_SKIPS: cannot read {path}: {error.strerror}")
    skips = []
    for line in sys.stdin.buffer:
        sys.stdout.buffer.write(line)
        sys.stdout.buffer.flush()
        skips += skips_in(line.decode(errors="replace"))
    if skips:
        print("\nSkipped:", *dict.fromkeys(skips), sep="\n  ", flush=True)
    unexpected = [skip for skip in skips if allowed is not None and not any(reason in skip for reason in allowed)]
    if unexpected:
        sys.exit("\n  ".join([f"These skips are not listed in {path}. Install what they need:", *unexpected]))


if __name__ == "__main__":
    main()
