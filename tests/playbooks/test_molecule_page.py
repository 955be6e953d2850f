# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that runs the scenario in docs/molecule.md verbatim."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import sys

import pytest
from local_cluster import ROOT, collections_path, free_base

pytestmark = pytest.mark.gate

FILES = ("molecule", "inventory", "prepare", "cleanup", "converge")


def test_the_documented_scenario_passes(tmp_path: pathlib.Path, archive: str) -> None:
    scenario = tmp_path / "molecule" / "default"
    scenario.mkdir(parents=True)
    blocks = re.findall(r"(?ms)^```yaml\n(.*?)^```", (ROOT / "docs" / "molecule.md").read_text())
    base = free_base()
    for name, text in zip(FILES, blocks, strict=True):
        own = re.sub("port: 182(..)", lambda port: f"port: {base + int(port[1])}", text).replace(
            "  vars:\n", f"  vars:\n    holdfast_node_archive: {archive}\n", 1
        )
        (scenario / f"{name}.yml").write_text(own if name == "inventory" else text)
    programs = pathlib.Path(sys.executable).parent
    environment = {
        **{name: value for name, value in os.environ.items() if name != "ANSIBLE_CONFIG"},
        "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}",
        "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
    }
    done = subprocess.run([programs / "molecule", "test"], cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]
