# SPDX-License-Identifier: GPL-3.0-or-later
"""No shipped regular expression has a possessive quantifier on a group.

Python 3.11.2, the version in Debian 12, keeps the characters that a failed repetition of such a group has consumed.
"""

from __future__ import annotations

import ast
import re

import pytest
from framework import ROOT

POSSESSIVE_GROUP = re.compile(r"(?<![\\(])\)(?:[*+?]|\{[\d,]+\})\+")


def possessive_groups(source: str) -> list[int]:
    """Return the line numbers of string literals with a possessive quantifier on a group."""
    if not re.search(r"[*+?}]\+", source):  # Most files need no parsing.
        return []
    literals = [
        node
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Constant) and isinstance(node.value, (str, bytes))
    ]
    return [node.lineno for node in literals if POSSESSIVE_GROUP.search(str(node.value))]


@pytest.mark.parametrize(
    ("literal", "lines"),
    [
        ("r'(?:ab)*+'", [1]),
        ("rb'(a)++'", [1]),
        ("f'({x}){{1,2}}+'", [1]),
        ("r'[ab]*+'", []),
        (r"r'\)*+'", []),
        ("r'(ab)*'", []),
    ],
)
def test_possessive_groups_are_detected(literal: str, lines: list[int]) -> None:
    assert possessive_groups(literal) == lines


@pytest.mark.parametrize("folder", ["node/src", "plugins", "roles"])
def test_the_source_has_no_possessive_groups(folder: str) -> None:
    sources = sorted((ROOT / folder).rglob("*.py"))
    assert sources
    assert [f"{path}:{line}" for path in sources for line in possessive_groups(path.read_text(encoding="utf-8"))] == []
