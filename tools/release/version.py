# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that prints the version.

It fails if galaxy.yml, pyproject.toml, the server's `__version__` and AWX's image disagree.
"""

from __future__ import annotations

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PLACES = {
    "galaxy.yml": r"^version: (\S+)$",
    "node/pyproject.toml": r'^version = "([^"]+)"$',
    "node/src/holdfast/__init__.py": r'^__version__ = "([^"]+)"$',
    "awx/execution-environment.yml": r'^ +version: "==([^"]+)"$',
}


def versions(root: pathlib.Path) -> dict[str, str]:
    """Return a mapping from each file to the version that it declares, or to "" if it declares none."""
    found = {}
    for place, pattern in PLACES.items():
        match = re.search(pattern, (root / place).read_text(encoding="utf-8"), re.MULTILINE)
        found[place] = match[1] if match else ""
    return found


def main() -> None:
    found = versions(ROOT)
    if len(set(found.values())) != 1 or "" in found.values():
        sys.exit(
            "the version differs: " + ", ".join(f"{place} has {version or 'none'}" for place, version in found.items())
        )
    print(next(iter(found.values())))


if __name__ == "__main__":
    main()
