# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that undoes a recorded adoption with the simulated systemd of the unit tests, and prints the faults.

CHECKOUT/.venv/bin/python adopted_host.py CHECKOUT FOLDER
"""

from __future__ import annotations

import grp
import json
import os
import pwd
import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from faults import Fault
from files import Controller, edit_texts

CHECKOUT, FOLDER = map(Path, sys.argv[1:3])
sys.path += [str(CHECKOUT / "build"), str(CHECKOUT / "tests"), str(CHECKOUT)]

from framework.layouts import PATH_START

from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt.rehearsal import option_name
from ansible_collections.holdfast.raft.tests.unit.plugins import old_hosts

ROOT = FOLDER / "root"
USER, GROUP = pwd.getpwuid(os.getuid()).pw_name, grp.getgrgid(os.getgid()).gr_name
VERSION = "2.6.2"
# The inventory's variables that the role passes to its module. The others are for the playbooks.
OF_THE_ROLE = "^holdfast_(node_|environment$|retry_join$|cluster_name$)"


def localize(text: str) -> str:
    """Move the paths in a host's file below ROOT, and replace its account and its addresses by local ones."""
    text = PATH_START.sub(str(ROOT), text).replace("192.0.2.", "127.0.0.")
    text = re.sub(r"(?m)(^User=|node_user: )bao$", rf"\g<1>{USER}", text)
    return re.sub(r"(?m)(^Group=|node_group: )bao$", rf"\g<1>{GROUP}", text)


def read_inventory() -> dict[str, Any]:
    """Let the playbook adopt validate the written inventory, and return the module's options for the recorded host."""
    place = FOLDER / "controller"
    text = localize((place / "production.yml").read_text())
    # On one machine, the other two hosts would share the recorded host's directories.
    (place / "inventory.yml").write_text(re.sub(r"(?m)^    vault[23]:\n(      .*\n)+", "", text))
    values = "{{ dict(names | zip(query('vars', *names))) | to_json }}"
    tasks = [
        {"holdfast.raft.cluster_plan": {"playbook": "adopt"}},
        {
            "ansible.builtin.copy": {"content": values, "dest": str(place / "variables.json")},
            "vars": {"names": f"{{{{ query('varnames', '{OF_THE_ROLE}') }}}}"},
        },
    ]
    (place / "play.yml").write_text(json.dumps([{"hosts": "openbao", "gather_facts": False, "tasks": tasks}]))
    keys = str(place / "init.json")
    output = Controller(CHECKOUT, place).play(
        str(place / "play.yml"),
        ansible_become=False,
        holdfast_confirm="production",
        holdfast_home=str(place / "home"),
        holdfast_shares_file=keys,
        holdfast_token_file=keys,
    )
    if "[WARNING]" in output:
        raise Fault(f"the inventory gets a warning: {output.partition('[WARNING]')[2][:300]}")
    options = {option_name(name): value for name, value in json.loads((place / "variables.json").read_text()).items()}
    options["service_environment"] = json.dumps(options["service_environment"])
    options |= {"api_addr": "https://127.0.0.11:8200", "cluster_addr": "https://127.0.0.11:8201"}
    return (
        options | {"service_manager": "systemd"} | {f"{name}_dir": f"{ROOT}/{name}" for name in ("data", "run", "log")}
    )


def texts(folder: Path) -> dict[str, str]:
    """Return the text of each file that an adoption may change."""
    files = [path for part in ("etc", "opt", "usr/lib") for path in (folder / part).rglob("*") if path.is_file()]
    return {str(path.relative_to(folder)): path.read_text() for path in files}


def check(patch: pytest.MonkeyPatch) -> Iterator[str]:
    options = read_inventory()
    patch.setattr(old_hosts, "VERSION", VERSION)
    host = old_hosts.OldHost("renamed", ROOT, patch)
    patch.setattr(old_hosts.host_setup, "NEEDRESTART", (f"{ROOT}/etc/needrestart", f"{ROOT}/etc/needrestart/conf.d"))
    for part in ("etc", "usr/lib"):
        shutil.rmtree(ROOT / part)
    shutil.copytree(FOLDER / "host", ROOT, symlinks=True, dirs_exist_ok=True)
    for part in (ROOT / "etc", ROOT / "usr/lib", FOLDER / "before"):
        edit_texts(part, localize)
    host.write(f"{host.layout.data_dir}/node-id", options["node_id"])
    host.running = host.our_unit.read_text()

    report = host.run(options, "undo", "planned")["adoption"]
    if report["stage"] != "adopted":
        raise Fault(f"the host's stage is {report['stage']}")
    yield from (f"the adoption cannot be undone: {obstacle}" for obstacle in report["obstacles"])
    yield from (f"the old server differs in {difference['name']}" for difference in report["differences"])
    if report["obstacles"]:
        return
    host.run(options, "undo", "restarted")
    host.run(options, "undo", "present")
    before, now = texts(FOLDER / "before"), texts(ROOT)
    for name in sorted(before.keys() | now.keys()):
        if before.get(name) != now.get(name):
            yield f"/{name} is not as before the adoption"


if __name__ == "__main__":
    try:
        with pytest.MonkeyPatch.context() as monkeypatch:
            print(*(f"{fault}\n" for fault in check(monkeypatch)), sep="", end="")
    except Fault as fault:
        print(" ".join(str(fault).split()))
