# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints the version, or fails when the places that name it differ: collection, package, and what the node says of itself."""

from __future__ import annotations

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PLACES = {
    "galaxy.yml": r"^version: (\S+)$",
    "node/pyproject.toml": r'^version = "([^"]+)"$',
    "node/src/holdfast/__init__.py": r'^__version__ = "([^"]+)"$',
}


def versions(root: pathlib.Path) -> dict[str, str]:
    """Place -> the version it names, "" where it names none."""
    found = {}
    for place, pattern in PLACES.items():
        match = re.search(pattern, (root / place).read_text(encoding="utf-8"), re.MULTILINE)
        found[place] = match[1] if match else ""
    return found


def main() -> None:
    found = versions(ROOT)
    if len(set(found.values())) != 1 or "" in found.values():
        sys.exit("the version differs: " + ", ".join(f"{place} has {version or 'none'}" for place, version in found.items()))
    print(next(iter(found.values())))


if __name__ == "__main__":
    main()
