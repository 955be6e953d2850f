# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that a task page starts with its command, and fits about two screens before its rare cases."""

from __future__ import annotations

import math
import pathlib
import re

import pytest
from framework import ROOT

COLUMNS = 120
TWO_SCREENS = 100  # lines
INTRODUCTION = 20  # lines before the first command or setting
RARE_CASES = re.compile(r"(?m)^## (?:Details|More tasks)$")

# These pages explain or list things, and have no task.
REFERENCE = {"awx-home", "concepts", "firewalls", "hosts", "troubleshooting", "upgrade-notes"}
# A reader of these pages needs only one section, so the limit applies to each section.
SEVERAL_TASKS = {"existing-cluster", "single-sign-on"}
PAGES = sorted(
    page
    for folder in ("start", "operate", "use")
    for page in (ROOT / "docs" / folder).glob("*.md")
    if page.stem not in REFERENCE
)


def screen_lines(text: str) -> int:
    """Return the number of lines that Markdown takes on a screen, which shows no link targets, comments or fences."""
    visible = re.sub(r"\]\([^)]*\)", "]", text)
    lines = [line for line in visible.splitlines() if not line.strip().startswith(("```", "<!--"))]
    return sum(max(1, math.ceil(len(line) / COLUMNS)) for line in lines)


def test_long_lines_wrap_and_markup_takes_no_space() -> None:
    assert screen_lines(f"<!-- licence -->\n[link]({'x' * COLUMNS})\n\n```sh\n{'x' * (COLUMNS + 1)}\n```\n") == 4


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_a_task_page_starts_with_its_command(page: pathlib.Path) -> None:
    introduction, fence, _rest = page.read_text(encoding="utf-8").partition("```")
    assert fence
    assert screen_lines(introduction) <= INTRODUCTION


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_a_task_fits_two_screens_before_its_rare_cases(page: pathlib.Path) -> None:
    common_cases = RARE_CASES.split(page.read_text(encoding="utf-8"))[0]
    tasks = common_cases.split("\n## ") if page.stem in SEVERAL_TASKS else [common_cases]
    longest = max(screen_lines(task) for task in tasks)
    assert longest <= TWO_SCREENS, "Move rare cases below '## Details' or '## More tasks', instead of compressing text"
