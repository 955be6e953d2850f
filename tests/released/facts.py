# SPDX-License-Identifier: GPL-3.0-or-later
"""The description of a version's public interface, and helpers that collect it."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any


@dataclass
class Facts:
    """A public interface, by readable titles.

    No entry of `names` may disappear. `options` have a type, a default and choices. `constraints` are rules between
    options. `variables` are environment variables.
    """

    names: dict[str, list[str]] = field(default_factory=dict)
    options: dict[str, dict[str, Any]] = field(default_factory=dict)
    constraints: dict[str, list[list[str]]] = field(default_factory=dict)
    variables: set[str] = field(default_factory=set)


class Caught(BaseException):
    """The arguments that `catch` has received."""


def catch(*arguments: Any, **named: Any) -> None:
    """Replace a program's entry point, and raise its arguments instead of running it."""
    raise Caught(arguments, named)


def table(page: Path, first: str) -> list[list[str]]:
    """Return the head and the rows of the Markdown table whose first column is called `first`."""
    lines = page.read_text().partition(f"\n| {first} |")[2].partition("\n\n")[0].splitlines()
    rows = [
        [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in [f"| {first} |{lines[0]}", *lines[2:]]
    ]
    return [[row[0].strip("`"), *row[1:]] for row in rows]
