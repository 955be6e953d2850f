# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a module in a fork of the worker behaves like one that Ansible runs in its own process."""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import subprocess
import sys

import pytest
from framework import ROOT
from framework.single_server import HOLDFAST, SingleServer

from tools.checkout import collections_path

SECRET = "s.never-show-this-token"
UNREACHABLE = {"url": ["https://127.0.0.1:1"], "token": SECRET}


def command(script: str) -> dict:
    return {"holdfast.raft.on_controller": {"command": {"argv": ["sh", "-c", script]}}}


TASKS = {
    "environment": {**command("echo $GREETING; pwd"), "environment": {"GREETING": "hello"}},
    "template": command(r"printf '\173\173 6 * 7 }}'"),
    "failure": command("echo no >&2; exit 3"),
    "check_mode": {**command("touch made"), "check_mode": True},
    "file": {"holdfast.raft.on_controller": {"file": {"path": "directory", "state": "directory", "mode": "0700"}}},
    "warning": {
        "holdfast.raft.on_controller": {"file": {"path": "link", "src": "missing", "state": "link", "force": True}}
    },
    "bad_option": {"holdfast.raft.raft_info": {"timeout": SECRET}},
    "no_server": {"holdfast.raft.raft_step_down": {"node_ids": ["n1"], "wait_timeout": 0}},
    "process": command("cat /proc/$PPID/cmdline"),
}
FIELDS = ("changed", "failed", "skipped", "rc", "stdout", "stderr", "msg", "mode", "warnings")


def run(place: pathlib.Path, play: dict, **environment: str) -> str:
    """Run a play on localhost, and return its output."""
    (place / "play.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, **play}]))
    own = {
        "ANSIBLE_HOME": str(place / "home"),
        "ANSIBLE_REMOTE_TMP": str(place / "tmp"),
        "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
    }
    program = pathlib.Path(sys.executable).parent / "ansible-playbook"
    done = subprocess.run(
        [program, "-v", "-i", ",", place / "play.yml"],
        env={**os.environ, **own, **environment},
        cwd=ROOT,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def results(place: pathlib.Path, **environment: str) -> tuple[dict, str]:
    """Run the tasks in an empty `place`, and return their results and the playbook's output."""
    (place / "link").unlink(missing_ok=True)
    shutil.rmtree(place / "directory", ignore_errors=True)
    tasks = [{**task, "register": f"r_{name}", "ignore_errors": True} for name, task in TASKS.items()]
    every = ", ".join(f"'{name}': r_{name}" for name in TASKS)
    tasks.append(
        {"ansible.builtin.copy": {"content": f"{{{{ {{{every}}} | to_json }}}}", "dest": str(place / "results.json")}}
    )
    output = run(place, {"vars": {"holdfast_api": UNREACHABLE}, "tasks": tasks}, **environment)
    found = json.loads((place / "results.json").read_text())
    return {name: {field: result.get(field) for field in FIELDS} for name, result in found.items()}, output


def test_both_ways_give_the_same_results(tmp_path: pathlib.Path) -> None:
    forked, output = results(tmp_path)
    packed, _output = results(tmp_path, HOLDFAST_FORK="0")
    assert "ansible-playbook" in forked.pop("process")["stdout"]
    assert "AnsiballZ" in packed.pop("process")["stdout"]
    assert forked == packed
    assert forked["environment"]["stdout"] == f"hello\n{tmp_path}"
    assert forked["template"]["stdout"] == "{{ 6 * 7 }}"
    assert (forked["failure"]["rc"], forked["file"]["mode"]) == (3, "0700")
    assert forked["warning"]["warnings"]
    assert "no leader found" in forked["no_server"]["msg"]
    assert not (tmp_path / "made").exists()
    assert SECRET not in json.dumps(forked)
    assert SECRET not in "".join(
        line for line in output.splitlines() if "play.yml" not in line and '"hosts"' not in line
    )


@pytest.mark.gate
def test_the_controller_needs_no_home_directory_of_its_account(tmp_path: pathlib.Path) -> None:
    """Ansible puts a host's temporary files into that directory."""
    run(tmp_path, {"tasks": [TASKS["file"]]}, ANSIBLE_REMOTE_TMP="/dev/null/tmp")
    assert (tmp_path / "directory").is_dir()


@pytest.mark.gate
def test_the_snapshot_job_is_installed_on_the_host_after_the_controller_made_its_token(tmp_path: pathlib.Path) -> None:
    """The host's Python is a script that asks for a token once, so that the test needs neither systemd nor root."""
    python, calls = tmp_path / "python", tmp_path / "calls"
    python.write_text(
        "#!/bin/sh\ncat >/dev/null\n"
        f"""if [ -e {calls} ]; then echo '{{"changed": true}}'; else echo '{{"needs": "token", "sealed": false}}'; """
        """fi\n"""
        f"echo call >>{calls}\n"
    )
    python.chmod(0o755)
    with SingleServer(HOLDFAST, tmp_path / "server") as server:
        job = {"cluster_name": "test", "url": server.url, "schedule": {"to": str(tmp_path / "store")}}
        variables = {
            "holdfast_api": server.options(),
            "ansible_python_interpreter": str(python),
            "ansible_pipelining": True,
        }
        run(tmp_path, {"vars": variables, "tasks": [{"holdfast.raft.snapshot_job": job}]})
    assert calls.read_text().split() == ["call", "call"]
