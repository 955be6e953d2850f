# SPDX-License-Identifier: GPL-3.0-or-later
"""The servers' error texts are in `_base/server_texts.py`, and not where they are used."""

from __future__ import annotations

import re

from framework import ROOT

LITERAL_ARGUMENT = re.compile(r"""\.says\([^)]*["']""")


def test_says_gets_no_string_literal() -> None:
    files = (ROOT / "plugins").rglob("*.py")
    assert [file for file in files if LITERAL_ARGUMENT.search(file.read_text(encoding="utf-8"))] == []
