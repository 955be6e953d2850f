# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that runs the role and the scenario in docs/use/molecule.md verbatim."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import sys

import pytest
from framework import ROOT

from tools.checkout import collections_path

pytestmark = pytest.mark.gate


def test_the_documented_scenario_passes(tmp_path: pathlib.Path) -> None:
    role, home = tmp_path / "webapp", tmp_path / "ansible"
    for block in re.findall(r"(?ms)^```yaml\n(.*?)^```", (ROOT / "docs/use/molecule.md").read_text()):
        path = role / block.splitlines()[0].removeprefix("# ")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(block)
    programs = pathlib.Path(sys.executable).parent
    environment = {
        **{
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("ANSIBLE_", "MOLECULE_", "BAO_", "VAULT_"))
        },
        "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}",
        "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
        "ANSIBLE_HOME": str(home),
        "ANSIBLE_NOCOLOR": "1",
    }
    done = subprocess.run(
        [programs / "molecule", "test"], cwd=role, env=environment, capture_output=True, text=True, check=False
    )
    output = done.stdout + done.stderr
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]
    assert "All assertions passed" in output
    assert [line for line in output.splitlines() if "WARNING" in line] == []
    assert list(tmp_path.rglob("init.json")) == []
