# SPDX-License-Identifier: GPL-3.0-or-later
"""The faults that a check finds, and their report."""

from __future__ import annotations

from pathlib import Path

from versions import COMMITS

CORRECTED = Path("tests/corrected.txt")  # The checks run in the root of the checkout.


class Fault(Exception):
    """A broken promise, described in one sentence."""


def report(faults: list[str]) -> int:
    """Print each fault that tests/corrected.txt does not list, and their number. Return the exit status."""
    corrected = CORRECTED.read_text().splitlines() if CORRECTED.exists() else []
    for version, commit in COMMITS.items():  # A line may name its version by the commit.
        corrected = [line.replace(commit[:7], version, 1) for line in corrected]
    remaining = [" ".join(fault.split()) for fault in faults]
    remaining = [fault for fault in remaining if fault not in corrected]
    print(*remaining, f"{len(remaining)} fault{'s' * (len(remaining) != 1)}", sep="\n")
    return int(bool(remaining))
