# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbooks with inventories that select no hosts. No host is contacted."""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys
import typing as t

import pytest
import yaml
from ansible.parsing.dataloader import DataLoader
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.lookup import cluster_hosts

PLAYBOOKS = sorted(path.stem for path in (ROOT / "playbooks").glob("*.yml"))
INVENTORY = (
    "servers:\n  hosts:\n    n1: {ansible_connection: local}\nholdfast:\n  hosts:\n    %s\nother:\n  hosts:\n    m1:\n"
)


def play(name: str, *arguments: str, home: pathlib.Path) -> tuple[int, str]:
    program = str(pathlib.Path(sys.executable).parent / "ansible-playbook")
    paths = str(ROOT / "build")  # conftest.py links the checkout here, unless it is already inside ansible_collections.
    if ROOT.parts[-3:] == ("ansible_collections", "holdfast", "raft"):
        paths = str(ROOT.parents[2])
    environment = {**os.environ, "ANSIBLE_HOME": str(home), "ANSIBLE_NOCOLOR": "1", "ANSIBLE_COLLECTIONS_PATH": paths}
    command = [program, str(ROOT / "playbooks" / f"{name}.yml"), *arguments]
    done = subprocess.run(
        command, env=environment, cwd=home, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False
    )
    return done.returncode, " ".join((done.stdout + done.stderr).split())


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [name if name in ("build", "restore") else pytest.param(name, marks=pytest.mark.gate) for name in PLAYBOOKS],
)
def test_an_empty_group_is_an_error(name: str, tmp_path: pathlib.Path) -> None:
    """A misspelt group name takes the same code path."""
    inventory = tmp_path / "hosts.yml"
    inventory.write_text(INVENTORY % "")
    status, text = play(name, "-i", str(inventory), home=tmp_path)
    assert status != 0
    assert "the inventory has no host in the group holdfast (groups: holdfast, other, servers)" in text
    assert "Traceback" not in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (
            ("-i", "hosts.yml", "-e", "holdfast_group=holdfat"),
            "no host in the group holdfat (groups: holdfast, other, servers)",
        ),
        (("-i", "absent.yml"), "the inventory has no host in the group holdfast (groups: none)"),
        (("-i", "hosts.yml", "--limit", "m1"), "--limit m1 leaves no host of the group holdfast"),
        (("-i", "hosts.yml", "--limit", "other,!n1"), "--limit other,!n1 leaves no host of the group holdfast"),
        (("-i", "hosts.yml", "--limit", "!n1"), "--limit !n1 leaves no host of the group holdfast"),
    ],
    ids=["wrong name", "no inventory", "limit", "limit to a group", "limit to others"],
)
def test_arguments_that_select_no_host_are_an_error(
    arguments: tuple[str, ...], text: str, tmp_path: pathlib.Path
) -> None:
    (tmp_path / "hosts.yml").write_text(INVENTORY % "n1:")
    status, output = play("status", *arguments, home=tmp_path)
    assert status != 0
    assert text in output


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["n1", "servers", "all:!m1", "n1,m1"])
def test_a_limit_that_selects_one_host_is_accepted(limit: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "hosts.yml").write_text(INVENTORY % "n1:")
    status, output = play("status", "-i", "hosts.yml", "--limit", limit, "--list-hosts", home=tmp_path)
    assert status == 0, output
    assert "hosts (1): n1" in output


def test_every_play_names_its_strategy() -> None:
    """One server's tasks must wait for another's, which ANSIBLE_STRATEGY=free would prevent."""
    for path in (ROOT / "playbooks").glob("*.yml"):
        for play in yaml.safe_load(path.read_text()):
            assert "ansible.builtin.import_playbook" in play or play["strategy"] == "linear", path


@pytest.mark.parametrize(
    ("version", "old"),
    [("2.14.18", True), ("2.17.14", True), ("2.18.0b1", False), ("2.18.9", False), ("2.21.5", False), ("3.0.0", False)],
)
def test_an_outdated_ansible_core_is_detected(version: str, old: bool) -> None:
    needed = yaml.safe_load((ROOT / "meta" / "runtime.yml").read_text())["requires_ansible"]
    assert bool(cluster_hosts.outdated(version, needed)) is old


@pytest.mark.parametrize(
    ("plans", "pattern"),
    [
        # Colons cannot separate IPv6 addresses.
        ({"a": {"made_at": 1, "restarting": ["2001:db8::12", "a"]}}, "2001:db8::12,a"),
        ({"a": {"made_at": 1, "restarting": []}}, "all:!all"),
        # Host a became unreachable after the first plan.
        ({"a": {"made_at": 1, "restarting": ["a"]}, "b": {"made_at": 2, "restarting": ["b"]}}, "b"),
        ({"a": {"changed": False, "skipped": True}}, "all:!all"),  # import_playbook with a condition
        ({}, "all:!all"),  # --tags or --start-at-task selected the user's own later play.
    ],
)
def test_the_host_pattern_comes_from_the_latest_plan(plans: dict[str, dict[str, t.Any]], pattern: str) -> None:
    known = {
        "groups": {"holdfast": ["a", "b"]},
        "hostvars": {host: {"holdfast_plan": plans.get(host)} for host in ("a", "b")},
    }
    found = cluster_hosts.LookupModule(DataLoader()).run(["holdfast"], known, planned="restarting")
    assert found == [pattern]


@pytest.mark.parametrize("directory", ["playbooks", "playbooks/steps"])
def test_the_shared_variables_are_parsed_once(directory: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "playbooks").symlink_to(ROOT / "playbooks")
    loader = DataLoader()
    loader.set_basedir(str(tmp_path / directory))
    cluster_hosts.LookupModule(loader).run([""], {}, planned="wanted")
    path = str(tmp_path / "playbooks/vars/plan.yml")
    first = loader.load_from_file(path, cache="vaulted", unsafe=True)
    second = loader.load_from_file(path, cache="vaulted", unsafe=True)
    assert first is second
