# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the holdfast_node role with spaces in the paths of the checkout and the interpreter."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys

import pytest
from framework import ROOT


@pytest.mark.slow
def test_the_role_inspects_a_host_with_spaces_in_paths(tmp_path: pathlib.Path) -> None:
    place = tmp_path / "my clones"
    (place / "ansible_collections" / "holdfast").mkdir(parents=True)
    (place / "ansible_collections" / "holdfast" / "raft").symlink_to(ROOT)
    (place / "python").symlink_to(sys.executable)
    role = {"name": "holdfast.raft.holdfast_node"}
    play = {
        "hosts": "localhost",
        "gather_facts": False,
        "tasks": [{"name": "Look", "ansible.builtin.import_role": role}],
    }
    (place / "play.yml").write_text(json.dumps([play]))
    variables = {
        "ansible_python_interpreter": str(place / "python"),
        "holdfast_node_state": "planned",
        "holdfast_node_api_addr": "http://127.0.0.1:8200",
        "holdfast_node_python": str(place / "python"),
        "holdfast_node_become": False,
        "holdfast_node_prefix": str(place / "opt"),
        "holdfast_node_create_user": False,
    }
    program = pathlib.Path(sys.executable).parent / "ansible-playbook"
    done = subprocess.run(
        [str(program), "-i", "localhost,", "-c", "local", "-e", json.dumps(variables), "play.yml"],
        env={
            **os.environ,
            "ANSIBLE_COLLECTIONS_PATH": str(place),
            "ANSIBLE_HOME": str(tmp_path / "home"),
            "ANSIBLE_NOCOLOR": "1",
        },
        cwd=place,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
