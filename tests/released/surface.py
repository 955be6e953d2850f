# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that prints the documented interface of a checkout as JSON.

CHECKOUT/.venv/bin/python surface.py CHECKOUT
"""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import surface_collection
import surface_node
from facts import Facts


def make(root: Path, facts: Facts) -> None:
    """Collect the targets and variables of `make` that the README and the guides name."""
    text = read_pages(root, "start/*.md", "operate/*.md", "use/*.md")
    makefile = (root / "Makefile").read_text()
    targets = set(re.findall(r"\bmake ([a-z-]+)", text))
    facts.names["make: targets"] = sorted(name for name in targets if f"\n{name}:" in makefile)
    variables = re.findall(r"^([A-Z]+) \?=", makefile, re.MULTILINE)
    facts.names["make: variables"] = sorted(name for name in variables if f"{name}=" in text)


def remove_undocumented(root: Path, facts: Facts) -> None:
    """Remove the environment variables and the server's settings that no page for users names."""
    folders = ("start", "operate", "use", "reference", "generated")
    words = set(re.findall(r"\w+", read_pages(root, "*.md", *(f"{folder}/*.md" for folder in folders))))
    # The manual says once that each BAO_ variable can be spelled with VAULT_.
    facts.variables &= words | {word.replace("BAO_", "VAULT_") for word in words}
    facts.variables -= {"HOME", "USER"}  # The manual uses these words as placeholders.
    for title, settings in facts.options.items():
        if title.startswith("configuration, "):
            facts.options[title] = {name: about for name, about in settings.items() if name in words}


def read_pages(root: Path, *patterns: str) -> str:
    """Return the text of the README, and of the pages in docs/ that match a pattern."""
    pages = [root / "README.md", *(page for pattern in patterns for page in (root / "docs").glob(pattern))]
    return "".join(page.read_text() for page in pages)


def main() -> None:
    root, facts = Path(sys.argv[1]).resolve(), Facts()
    surface_collection.plugins(root, facts)
    surface_collection.playbooks(root, facts)
    surface_collection.local_cluster(root, facts)
    surface_collection.awx(root, facts)
    make(root, facts)
    program = surface_node.command_line(facts)
    surface_node.api(root, facts, program)
    surface_node.metrics(root, facts)
    surface_node.configuration(root, facts, program)
    remove_undocumented(root, facts)
    facts.names["environment variables"] = sorted(facts.variables)
    parts = []
    for kind in ("names", "options", "constraints"):
        section = getattr(facts, kind)
        lines = [
            f"{json.dumps(title)}: {json.dumps(section[title], ensure_ascii=False, default=str)}"
            for title in sorted(section)
        ]
        parts.append(f'"{kind}": {{\n' + ",\n".join(lines) + "\n}")
    print("{" + ",\n".join(parts) + "}")


if __name__ == "__main__":
    main()
