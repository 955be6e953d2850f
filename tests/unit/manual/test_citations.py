# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that pages and sections cited in comments and docstrings exist. Page names are relative to docs/."""

from __future__ import annotations

import pathlib
import re

from framework import ROOT

from tools import checkout

CITED = re.compile(r"(?<![\w./-])((?:[\w-]+/)*[\w.-]+\.md)\b(?:: ([^;()\n]+?)(?=[;)\n]))?")


def sources() -> list[pathlib.Path]:
    return [ROOT / name for name in checkout.files("*.py", "node/.importlinter")]


def test_every_cited_page_and_part_exists() -> None:
    missing = []
    for path in sources():
        lines = path.read_text(encoding="utf-8").splitlines(keepends=True)
        for page, parts in CITED.findall("".join(line for line in lines if ".md" in line)):
            places = [
                place / page
                for place in (ROOT / "docs", ROOT / "docs" / "decisions", ROOT, path.parent)
                if (place / page).is_file()
            ]
            if not places:
                missing.append(f"{path.relative_to(ROOT)}: {page}")
                continue
            text = " ".join(places[0].read_text(encoding="utf-8").lower().split())
            missing += [
                f"{path.relative_to(ROOT)}: {page}: {part}" for part in parts.split(", ") if part.lower() not in text
            ]
    assert not missing
