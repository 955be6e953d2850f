# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that the playbooks use nothing that Ansible has deprecated."""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys

import pytest
from framework import COLLECTIONS, ROOT


def ansible_playbook(home: pathlib.Path, *arguments: object) -> str:
    """Run ansible-playbook, which must succeed, and return its output on one line."""
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(COLLECTIONS), "ANSIBLE_HOME": str(home)}
    environment |= {"ANSIBLE_DEPRECATION_WARNINGS": "true", "ANSIBLE_NOCOLOR": "1"}
    command = [str(word) for word in (pathlib.Path(sys.executable).parent / "ansible-playbook", *arguments)]
    done = subprocess.run(
        command, cwd=home, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return " ".join((done.stdout + done.stderr).split())


@pytest.mark.slow
def test_no_playbook_warns_when_it_is_loaded(tmp_path: pathlib.Path) -> None:
    playbooks = sorted((ROOT / "playbooks").glob("*.yml"))
    output = ansible_playbook(tmp_path, "--syntax-check", "-i", ROOT / "inventories" / "example.yml", *playbooks)
    assert output.count("playbook: ") == len(playbooks)
    assert "DEPRECATION" not in output
