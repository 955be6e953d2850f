# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the run of the README's commands on another Python, and of the copy in which they run."""

from __future__ import annotations

import subprocess

import pytest

from tools import checkout, live_server
from tools.ci import pythons


def test_a_missing_python_is_named(tmp_path, monkeypatch, capsys):
    """It is on PATH only as a broken shim, as with a version manager."""
    (tmp_path / "python3.11").write_text("#!/bin/sh\nexit 127\n")
    (tmp_path / "python3.11").chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(live_server, "PLACE", tmp_path / "vault")
    assert pythons.main([]) == 0
    assert capsys.readouterr().out.startswith("python3.11: skipped, there is no micromamba")


@pytest.mark.parametrize(("failing", "status"), [("none", 0), ("cluster", 1), ("test", 1)])
def test_a_failed_command_fails_the_run(monkeypatch, failing, status):
    makefile = f"cluster clean test:\n\ttest $@ != {failing} && test $(PYTHON) = new && pwd | grep ' '\n"
    monkeypatch.setattr(checkout, "copy", lambda names, directory: (directory / "Makefile").write_text(makefile))
    monkeypatch.setattr(pythons, "installed", lambda version: "new")
    assert pythons.main([]) == status


@pytest.mark.parametrize("repository", ["source", ".", "elsewhere"])
def test_the_files_are_listed_with_and_without_a_repository(tmp_path, repository):
    source = tmp_path / "source"
    source.mkdir()
    (tmp_path / ".gitignore").write_text("*")
    for name in (".gitignore", "a file", "root.token"):
        (source / name).write_text("*.token")
    subprocess.run(["git", "init", "--quiet", tmp_path / repository], check=True)
    assert checkout.files(root=source) == [".gitignore", "a file"]
