# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the search for a Python that can run the holdfast server."""

from __future__ import annotations

import json
import pathlib
import subprocess
import sys
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.install_holdfast import NoPython, Python

OLD, NEW, CANDIDATE = [3, 9, 2, "final"], [3, 12, 1, "final"], [3, 11, 0, "candidate"]


@pytest.mark.parametrize(
    ("present", "installed", "name", "chosen"),
    [
        ({"python3": NEW, "python3.14": NEW}, "none", "python3", "python3"),
        ({"python3": OLD, "python3.11": NEW, "python3.12": NEW}, "none", "python3", "python3.12"),
        ({"python3": OLD, "python3.11": NEW, "python3.12": NEW}, "python3.11", "python3", "python3.11"),
        ({"python3": NEW}, "python3.11", "python3", "python3"),
        ({"python3": OLD, "python3.11": CANDIDATE}, "none", "python3", NoPython),
        ({"python3": OLD, "python3.11": CANDIDATE}, "none", "python3.11", "python3.11"),
        ({"python3": NEW, "python3.9": OLD}, "python3", "python3.9", RaftError),
    ],
)
def test_the_interpreter_is_chosen(tmp_path, monkeypatch, present, installed, name, chosen):
    for program, version in present.items():
        (tmp_path / program).write_text(json.dumps({"version": version, "soabi": "", "target": ""}))
        (tmp_path / program).chmod(0o755)
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "python").symlink_to(tmp_path / installed)
    monkeypatch.setenv("PATH", str(tmp_path))
    module = types.SimpleNamespace(run_command=lambda command: (0, pathlib.Path(command[0]).read_text(), ""))
    try:
        found = pathlib.Path(Python.find(module, name, str(tmp_path)).path).name
    except RaftError as exc:
        found = type(exc)
    assert found == chosen


def test_the_modules_own_interpreter_is_not_started_again(monkeypatch):
    def run_command(command):
        return 0, subprocess.run(command, capture_output=True, text=True, check=True).stdout, ""

    monkeypatch.delenv("PYTHONHOME", raising=False)
    path = sys.executable
    without_start = Python.of(None, path)
    monkeypatch.setattr(sys, "executable", "/another/python")
    assert without_start == Python.of(types.SimpleNamespace(run_command=run_command), path)
