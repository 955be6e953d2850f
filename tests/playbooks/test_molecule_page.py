# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that run the role, the scenario and the commands in docs/use/molecule.md verbatim."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import sys

import pytest
from framework import ROOT

from tools.checkout import collections_path, copy, files

pytestmark = pytest.mark.gate


def molecule(*arguments: str, project: pathlib.Path, home: pathlib.Path, collections: pathlib.Path) -> str:
    """Run Molecule as a user would, and return its output."""
    programs = pathlib.Path(sys.executable).parent
    environment = {
        **{
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("ANSIBLE_", "MOLECULE_", "BAO_", "VAULT_"))
        },
        "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}",
        "ANSIBLE_COLLECTIONS_PATH": str(collections),
        "ANSIBLE_HOME": str(home),
        "ANSIBLE_NOCOLOR": "1",
    }
    done = subprocess.run(
        [programs / "molecule", *arguments], cwd=project, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]
    return done.stdout + done.stderr


def test_the_documented_scenario_passes(tmp_path: pathlib.Path) -> None:
    role, home = tmp_path / "webapp", tmp_path / "ansible"
    for block in re.findall(r"(?ms)^```yaml\n(.*?)^```", (ROOT / "docs/use/molecule.md").read_text()):
        path = role / block.splitlines()[0].removeprefix("# ")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(block)
    output = molecule("test", project=role, home=home, collections=collections_path())
    assert "All assertions passed" in output
    assert [line for line in output.splitlines() if "WARNING" in line] == []
    assert list(tmp_path.rglob("init.json")) == []


def test_a_fresh_checkout_uses_its_own_files_and_leaves_the_installed_collection(tmp_path: pathlib.Path) -> None:
    checkout = tmp_path / "fresh checkout"
    copy(files(), checkout)
    files_before = files(root=checkout)
    home = tmp_path / "ansible"
    installed = home / "collections" / "ansible_collections" / "holdfast" / "raft"
    copy(["galaxy.yml"], installed)

    molecule("destroy", project=checkout, home=home, collections=home / "collections")

    assert os.listdir(installed) == ["galaxy.yml"]
    assert files(root=checkout) == files_before
