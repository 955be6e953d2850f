# SPDX-License-Identifier: GPL-3.0-or-later
"""The comparison of a sequence's findings with the list of the failures that remain."""

from __future__ import annotations

import pathlib
import typing as t

from framework.sequence_products import CHECKOUT

LIST = CHECKOUT / "tests" / "playbooks" / "sequence_failures.txt"


def read(path: pathlib.Path = LIST) -> dict[tuple[str, int], set[str]]:
    """Return the keys of the listed findings, by product and seed. A checkout without the list has none."""
    failures: dict[tuple[str, int], set[str]] = {}
    for line in path.read_text().splitlines() if path.exists() else []:
        if entry := line.partition("#")[0].strip():
            product, seed, key = entry.split(maxsplit=2)
            failures.setdefault((product, int(seed)), set()).add(key)
    return failures


def differences(findings: t.Mapping[str, str], listed: t.Collection[str], prefix: str) -> list[str]:
    """Describe each unlisted finding, and each entry that was not found. `findings` has the details by key."""
    lines = [f"new: {prefix} {key}\n  {details}" for key, details in findings.items() if key not in listed]
    return lines + [f"gone, so delete it from {LIST.name}: {prefix} {key}" for key in listed if key not in findings]
