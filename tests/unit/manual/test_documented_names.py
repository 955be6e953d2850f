# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that every documented ansible-playbook command names an existing playbook and known variables."""

from __future__ import annotations

import pathlib
import re
import shlex
import typing as t

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import (
    SETTINGS,
    known,
    variable_errors,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import find_playbook

PAGES = sorted(
    [
        ROOT / "README.md",
        *(page for page in ROOT.glob("docs/**/*.md") if page.parent.name != "decisions"),
        *(ROOT / "roles").glob("*/README.md"),
        ROOT / "awx" / "README.md",
    ]
)


def commands(page: pathlib.Path) -> t.Iterator[list[str]]:
    for block in re.findall(r"(?ms)^ *```console\n(.*?)^ *```", page.read_text()):
        for line in map(str.strip, block.splitlines()):
            if line.startswith("ansible-playbook "):
                yield shlex.split(line)


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_documented_commands_use_existing_playbooks_and_valid_variables(page: pathlib.Path) -> None:
    for command in commands(page):
        playbook = next((word for word in command if word.startswith("holdfast.raft.")), "")
        if not playbook:  # The playbook is a file next to the page, or in the page's example.
            example = ROOT / "examples" / page.stem
            directory = example if example.is_dir() else page.parent
            assert any((directory / word).exists() for word in command if word.endswith(".yml")), command
            continue
        assert (ROOT / "playbooks" / f"{playbook.removeprefix('holdfast.raft.')}.yml").exists(), command
        given = dict(
            word.split("=", 1) for option, word in zip(command, command[1:]) if option == "-e" and word[0] != "@"
        )
        assert set(given) <= known(), command
        assert variable_errors(given) == [], command


def test_documented_commands_are_found() -> None:
    assert sum(len(list(commands(page))) for page in PAGES) > 20


@pytest.mark.parametrize("page", ["operate/playbooks.md", "operate/tokens-and-policies.md"])
def test_every_playbook_is_in_the_table(page: str) -> None:
    rows = "".join(re.findall(r"(?m)^\| `.*? \|", (ROOT / "docs" / page).read_text()))
    assert [path.stem for path in (ROOT / "playbooks").glob("*.yml") if f"`{path.stem}`" not in rows] == []


def test_every_playbook_appears_in_a_documented_command() -> None:
    typed = {word for page in PAGES if ROOT / "docs" in page.parents for command in commands(page) for word in command}
    assert {f"holdfast.raft.{path.stem}" for path in (ROOT / "playbooks").glob("*.yml")} <= typed


@pytest.mark.parametrize("playbook", ["drill", "rekey", "restore", "clean"])
def test_the_table_of_variables_names_the_playbooks_that_read_them(playbook: str) -> None:
    table = (ROOT / "docs" / "variables.md").read_text().partition("\n| Variable |")[2]
    rows = re.findall(r"(?m)^\| `(\w+)` \| \w+ \| ([^|]+) \|$", table)
    listed = {name for name, playbooks in rows if {"all", playbook} & set(playbooks.split(", "))}
    assert "holdfast_seal" in listed
    assert listed == find_playbook(playbook).all_variables & {name for name, _playbooks in rows}


def test_one_table_has_all_variables() -> None:
    """The check of released interfaces reads only the first table with this heading."""
    page = (ROOT / "docs" / "variables.md").read_text()
    table = page.partition("\n| Variable |")[2].partition("\n\n")[0]
    assert set(re.findall(r"(?m)^\| `(\w+)`", table)) == set(SETTINGS)
