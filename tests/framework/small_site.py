# SPDX-License-Identifier: GPL-3.0-or-later
"""A user's directory from which playbooks run against a single server, with a result file."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys

from framework.single_server import SingleServer
from tools.checkout import collections_path

PROGRAMS = pathlib.Path(sys.executable).parent
RESULT = "deploy/result.json"
EARLIER = {"failed": False, "written": ["of/an/earlier/run"]}


class Site:
    """A directory with an inventory for one running server, and with an earlier result."""

    def __init__(self, directory: pathlib.Path, server: SingleServer) -> None:
        self.directory = directory
        self.variables = {
            "ansible_connection": "local",
            "ansible_python_interpreter": sys.executable,
            "holdfast_home": str(directory / "home"),
            "holdfast_node_api_addr": server.url,
            "holdfast_pki": False,
            "holdfast_token": server.token,
        }
        self.write(RESULT, EARLIER)

    def write(self, name: str, content: object) -> str:
        (self.directory / name).parent.mkdir(exist_ok=True, parents=True)
        (self.directory / name).write_text(json.dumps(content))
        return name

    def run(self, program: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        settings = {
            "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
            "ANSIBLE_HOME": str(self.directory / "ansible"),
            "ANSIBLE_VAULT_PASSWORD_FILE": self.write("password", "only-for-tests"),
        }
        options = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True}
        environment = {**os.environ, **settings}
        return subprocess.run(
            [PROGRAMS / program, *arguments], cwd=self.directory, env=environment, check=False, **options
        )

    def play(self, *arguments: str) -> tuple[bool, dict]:
        """Return whether a run has failed, and its result."""
        self.write("hosts.json", {"holdfast": {"hosts": {"n1": {}}, "vars": self.variables}})
        process = self.run("ansible-playbook", "-i", "hosts.json", *arguments, "-e", f"holdfast_report_file={RESULT}")
        return process.returncode != 0, json.loads((self.directory / RESULT).read_text())
