# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that generated files are up to date with their sources."""

from __future__ import annotations

import importlib
import runpy
import sys

import pytest
from framework import ROOT


@pytest.mark.parametrize("tool", ["role_docs", "server_docs", "cli_docs", "awx_jobs", "behaviour", "shipped_rules"])
def test_generated_files_are_up_to_date(tool: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", [tool, "--check"])
    monkeypatch.setattr(sys, "path", list(sys.path))
    assert importlib.import_module(f"tools.generate.{tool}").main() == 0


def test_the_site_lists_every_page_of_the_manual() -> None:
    sections = runpy.run_path(str(ROOT / "tools" / "generate" / "site_pages.py"))["NAVIGATION"]
    listed = {entry.rpartition("<")[2].rstrip(">") for entries in sections.values() for entry in entries}
    assert {str(page.relative_to(ROOT).with_suffix("")) for page in ROOT.glob("docs/**/[!0-9]*.md")} - listed == set()


def test_a_command_links_to_an_earlier_table_only_if_that_has_all_of_its_options() -> None:
    sections = runpy.run_path(str(ROOT / "tools" / "generate" / "cli_docs.py"))["Sections"]([], [])
    rows = [f"| `-{name}` | Help. |" for name in "abcde"]
    assert rows[3] in sections.options("holdfast first", rows[:4])
    assert sections.options("holdfast same", rows[:4]) == "It takes the options of [`first`](#holdfast-first)."
    assert sections.options("holdfast fewer", rows[:3]).endswith("(#holdfast-first), except `-d`.")
    assert rows[4] in sections.options("holdfast more", rows)


def test_a_variable_without_a_task_stops_the_generator() -> None:
    generator = importlib.import_module("tools.generate.role_docs")
    with pytest.raises(ValueError, match=r"must list each variable once.*holdfast_without_a_task"):
        generator.task_tables({"holdfast_without_a_task": "| a row |"})
