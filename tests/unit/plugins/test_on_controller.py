# SPDX-License-Identifier: GPL-3.0-or-later
"""on_controller ignores the connection settings of the play's hosts."""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.tests.unit.plugins.lookup.test_cluster_hosts import play

UNUSABLE = {
    "ansible_connection": "ssh",
    "ansible_ssh_executable": "/bin/false",
    "ansible_become": True,
    "ansible_become_exe": "/bin/false",
    "ansible_python_interpreter": "/nowhere/python",
    "ansible_remote_tmp": "/dev/null/tmp",
}


def run(home: pathlib.Path, tasks: list[dict[str, t.Any]], *options: str) -> tuple[int, str]:
    (home / "hosts.json").write_text(json.dumps({"all": {"hosts": {"n1": {}}, "vars": UNUSABLE}}))
    steps = [{"holdfast.raft.on_controller": task} for task in tasks]
    (home / "play.yml").write_text(json.dumps([{"hosts": "n1", "gather_facts": False, "tasks": steps}]))
    return play(str(home / "play"), "-i", str(home / "hosts.json"), *options, home=home)


@pytest.mark.slow
def test_files_are_managed_without_reaching_the_host(tmp_path: pathlib.Path) -> None:
    directory = tmp_path / "keys"
    tasks = [
        {"file": {"path": str(directory), "state": "directory", "mode": "0700"}},
        {"write": {"content": "a key", "dest": str(directory / "key")}},
        {"command": {"argv": ["cp", str(directory / "key"), str(directory / "copy")]}},
    ]
    status, text = run(tmp_path, tasks)
    assert status == 0, text
    assert (directory / "copy").read_text() == "a key"
    assert [path.stat().st_mode & 0o777 for path in (directory, directory / "key")] == [0o700, 0o600]


def test_check_mode_changes_nothing_and_two_modules_are_refused(tmp_path: pathlib.Path) -> None:
    write = {"write": {"content": "a key", "dest": str(tmp_path / "key")}}
    status, text = run(tmp_path, [write, {**write, "file": {"path": "/"}}], "--check")
    assert status != 0
    assert "changed=1" in text
    assert "mutually exclusive" in text
    assert not (tmp_path / "key").exists()
