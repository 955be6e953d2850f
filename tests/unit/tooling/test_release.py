# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a release names its real repository instead of the placeholder."""

from __future__ import annotations

import pathlib
import subprocess

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.tests.unit.conftest import program


def test_the_repository_is_named() -> None:
    text = program("tools", "release/prepare.py").named(
        (ROOT / "galaxy.yml").read_text(), "https://code.test/holdfast/raft/"
    )
    assert "\nrepository: https://code.test/holdfast/raft\n" in text
    assert "\nissues: https://code.test/holdfast/raft/issues\n" in text
    assert "example.com" not in text


def test_uncommitted_files_are_listed(tmp_path: pathlib.Path) -> None:
    for name in ("galaxy.yml", "a", "b"):
        (tmp_path / name).write_text("one")
    identity = ["-c", "user.name=a", "-c", "user.email=a@b"]
    for command in (["init", "--quiet"], ["add", "."], [*identity, "commit", "--quiet", "-m", "one"]):
        subprocess.run(["git", *command], cwd=tmp_path, check=True)
    for name in ("galaxy.yml", "b", "other"):
        (tmp_path / name).write_text("two")
    assert program("tools", "release/prepare.py").changed(tmp_path) == ["b"]


@pytest.mark.parametrize(
    "address", ["", "https://example.com/holdfast/raft", "http://code.test/a", "https://code.test", "code.test/a"]
)
def test_a_url_that_is_not_a_public_repository_is_refused(address: str) -> None:
    with pytest.raises(ValueError, match="is no public repository"):
        program("tools", "release/prepare.py").named("repository: x\n", address)
