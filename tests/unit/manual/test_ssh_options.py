# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks which options ssh gets from the settings of the manual and the examples. Nothing connects."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
import yaml
from framework import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("ssh"), reason="ssh is not installed")]

# With -G, ssh prints its settings and ends.
SSH = '#!/bin/sh\nfor host in plain own; do case "$*" in *" $host "*) ssh -G -F /dev/null "$@" > $host;; esac; done\n'
OWN_OPTIONS = "-o StrictHostKeyChecking=yes -o ProxyJump=bastion -o ServerAliveInterval=77"
MANUAL = "docs/operate/playbooks.md"
AWX = "awx/inventory.example.yml"


def settings_from(source: str, place: pathlib.Path) -> dict[str, set[str]]:
    """Return the settings of ssh for a host without options, and for one with its own."""
    configuration = (ROOT / source).read_text()
    variables = {}
    if source == MANUAL:
        (configuration,) = re.findall(r"(?ms)^```ini\n(\[ssh_connection\].*?)^```", configuration)
    elif source == AWX:
        variables = yaml.safe_load(configuration)["all"]["children"]["holdfast"]["vars"]
        configuration = ""
    hosts = {"plain": {}, "own": {"ansible_ssh_common_args": OWN_OPTIONS}}
    (place / "ansible.cfg").write_text(configuration)
    (place / "hosts.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": variables}}))
    (place / "show").write_text(SSH.replace("> $host", f"> {place}/$host"))
    (place / "show").chmod(0o755)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
    environment.update(HOME=str(place), ANSIBLE_SSH_EXECUTABLE=str(place / "show"))
    command = [pathlib.Path(sys.executable).parent / "ansible", "-i", "hosts.json", "all", "-m", "raw", "-a", "true"]
    subprocess.run(command, cwd=place, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    return {host: set((place / host).read_text().splitlines()) for host in hosts}


@pytest.mark.parametrize(
    "source", [MANUAL, AWX, "ansible.cfg", *(str(path.relative_to(ROOT)) for path in ROOT.glob("examples/*/*.cfg"))]
)
def test_the_keepalive_is_added_and_replaces_nothing(source: str, tmp_path: pathlib.Path) -> None:
    settings = settings_from(source, tmp_path)
    assert {"serveraliveinterval 5", "controlpersist 60", "stricthostkeychecking ask"} <= settings["plain"]
    own_settings = {"serveraliveinterval 77", "controlpersist 60", "stricthostkeychecking true", "proxyjump bastion"}
    assert own_settings <= settings["own"]
