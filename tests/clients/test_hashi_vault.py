# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests with the modules and lookups of community.hashi_vault, which is part of the `ansible` package."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys

import pytest
from tests.client.ways import Way
from tests.integration.harness import Server

COLLECTIONS = os.environ.get("HOLDFAST_CLIENT_COLLECTIONS", "")
pytestmark = pytest.mark.skipif(
    not COLLECTIONS, reason="no HOLDFAST_CLIENT_COLLECTIONS names a folder with community.hashi_vault"
)


def test_the_modules_and_lookups_work_in_a_playbook(way: Way, environment: dict[str, str], pki: str) -> None:
    home = environment["HOME"]
    variables = json.dumps(
        {"team": pki, "home": home, "ansible_remote_tmp": home, "ansible_python_interpreter": sys.executable}
    )

    def play(playbook: str, server: Server, **more: str) -> None:
        command = [
            sys.executable,
            "-m",
            "ansible",
            "playbook",
            "-i",
            "localhost,",
            "-e",
            variables,
            pathlib.Path(__file__).with_name(playbook),
        ]
        settings = {"ANSIBLE_COLLECTIONS_PATH": COLLECTIONS, "ANSIBLE_PIPELINING": "1"}
        done = subprocess.run(
            [str(word) for word in command],
            cwd=home,
            env={**environment, **settings, "VAULT_ADDR": server.address, **more},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )
        assert done.returncode == 0, done.stdout[-4000:] + done.stderr
        assert " failed=0 " in done.stdout

    play("prepare.yml", way.first, VAULT_TOKEN=way.cluster.token)
    play("use.yml", way.then())
