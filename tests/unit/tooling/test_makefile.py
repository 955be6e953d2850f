# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of `make help` and `make quick`, and that `make clean` never deletes the data of a running server."""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess

import pytest

MAKEFILE = pathlib.Path(__file__).resolve().parents[3] / "Makefile"


def clean(checkout: pathlib.Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    shutil.copy(MAKEFILE, checkout)
    kept = {
        name: value
        for name, value in os.environ.items()
        if name != "HOLDFAST_STATE_DIR" and not name.startswith("MAKE")
    }
    command = ["make", "clean", *arguments]
    return subprocess.run(
        command, cwd=checkout, env={**kept, **environment}, capture_output=True, text=True, check=False
    )


def running(state: pathlib.Path) -> pathlib.Path:
    """Create the state file of a running supervised server."""
    path = state / "run" / "n1" / "state.json"
    path.parent.mkdir(parents=True)
    path.write_text("{}")
    return path


def tools(checkout: pathlib.Path) -> pathlib.Path:
    """Create a fake ansible-playbook that records its arguments and removes the same files as clean.yml."""
    called = checkout / "called"
    program = checkout / ".venv" / "bin" / "ansible-playbook"
    program.parent.mkdir(parents=True)
    program.write_text(f'#!/bin/sh\necho "$@" >> {called}\nrm -rf "${{HOLDFAST_STATE_DIR:-.state/local}}"\n')
    program.chmod(0o700)
    return called


@pytest.mark.parametrize("where", [".state/local", ".state/other", ".state/demo-1/first/cluster", "elsewhere"])
def test_refused_without_the_tools_to_stop_the_nodes(tmp_path: pathlib.Path, where: str) -> None:
    state = running(tmp_path / where)
    done = clean(tmp_path, **({"HOLDFAST_STATE_DIR": "elsewhere"} if where == "elsewhere" else {}))
    assert done.returncode != 0
    assert f"Nodes may run below {where}" in done.stdout
    assert state.exists()


def test_the_state_directory_and_the_inventory_are_those_of_make_cluster(tmp_path: pathlib.Path) -> None:
    called = tools(tmp_path)
    running(tmp_path / "elsewhere")
    done = clean(tmp_path, "INVENTORY=mine.yml", HOLDFAST_STATE_DIR="elsewhere")
    assert done.returncode == 0, done.stderr
    assert called.read_text() == "-i mine.yml playbooks/clean.yml\n"
    running(tmp_path / ".state" / "local")
    assert clean(tmp_path).returncode == 0
    assert called.read_text().splitlines()[1] == "-i inventories/local-grow.yml playbooks/clean.yml"
    assert not (tmp_path / ".state").exists()


def test_the_state_directory_may_contain_a_space(tmp_path: pathlib.Path) -> None:
    called = tools(tmp_path)
    running(tmp_path / "my state")
    assert clean(tmp_path, HOLDFAST_STATE_DIR="my state").returncode == 0
    assert called.exists()


def test_nothing_to_stop_needs_no_tools(tmp_path: pathlib.Path) -> None:
    (tmp_path / ".state" / "cache").mkdir(parents=True)
    assert clean(tmp_path).returncode == 0
    assert not (tmp_path / ".state").exists()


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
@pytest.mark.parametrize(
    ("change", "output"),
    [
        ("true", "No file has changed. make test runs all fast tests."),
        ("touch new", "test-collection-fast"),
        ("rm node/old", "test-node-fast"),
        ("git mv node/old moved", "test-collection-fast test-node-fast"),
    ],
)
def test_quick_tests_the_side_that_has_changed(tmp_path: pathlib.Path, change: str, output: str) -> None:
    shutil.copy(MAKEFILE, tmp_path)
    script = f"""
        mkdir node; echo text | tee node/old > node/other
        git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm first
        {change}
        make --old-file=venv quick SUBMAKE=echo
    """
    environment = {"PATH": os.environ["PATH"]}
    assert subprocess.check_output(["sh", "-ec", script], cwd=tmp_path, env=environment, text=True).strip() == output


def listed_targets(*options: str) -> set[str]:
    command = ["make", *options, "help"]
    output = subprocess.check_output(command, cwd=MAKEFILE.parent, env={"PATH": os.environ["PATH"]}, text=True)
    return set(re.findall(r"(?m)^  make ([\w-]+)", output))


def test_the_testing_page_has_each_target_that_the_help_leaves_out() -> None:
    everyday_targets = listed_targets()
    other_targets = listed_targets("-s") - everyday_targets
    assert {"cluster", "restore", "test"} <= everyday_targets
    assert {"gates", "sim"} <= other_targets
    page = (MAKEFILE.parent / "docs/develop/testing.md").read_text()
    assert [target for target in other_targets if not re.search(f"`(make )?{target}`", page)] == []
