# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that prints the public interface of a checkout as JSON.

CHECKOUT/.venv/bin/python surface.py CHECKOUT > VERSION/surface.json
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import surface_collection
import surface_node
from facts import Facts


def make(root: Path, facts: Facts) -> None:
    """Collect the targets that `make help` shows, and their variables."""
    text = subprocess.run(["make", "-s", "-C", root, "help"], capture_output=True, text=True, check=True).stdout
    facts.names["make: targets"] = re.findall(r"^ *make ([\w-]+)", text, re.MULTILINE)
    variables = re.findall(r"^([A-Z]+) \?=", (root / "Makefile").read_text(), re.MULTILINE)
    facts.names["make: variables"] = sorted({*variables, *re.findall(r"\b([A-Z_]+)=", text)})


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
