# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks of the rules that all playbooks must follow."""

from __future__ import annotations

import re

import yaml
from framework import ROOT

from tools import checkout

PLAYBOOKS = sorted((ROOT / "playbooks").glob("*.yml")) + sorted((ROOT / "playbooks" / "steps").glob("*.yml"))
HOSTS = re.compile(
    r"\{\{ lookup\('holdfast\.raft\.cluster_hosts', holdfast_group \| default\('', true\)(, planned='\w+')?\) \}\}"
)


def test_host_patterns_use_no_inventory_variables() -> None:
    """Patterns are evaluated without a host, so holdfast_restart=false in the inventory would be ignored."""
    for path in PLAYBOOKS:
        for play in yaml.load(path.read_text(), yaml.CSafeLoader):
            assert "hosts" not in play or HOSTS.fullmatch(play["hosts"]), f"{path.name}: {play['name']}"


def test_controller_tasks_never_become_another_user() -> None:
    """An inventory's ansible_become overrides the become keyword, and also applies to localhost."""
    files = [path for place in ("playbooks", "roles", "awx") for path in (ROOT / place).rglob("*.yml")]
    found = [
        (path.name, after)
        for path in files
        for after in re.findall(
            r"(?m)^ +ansible_python_interpreter: .*ansible_playbook_python.*\n(.*)$", path.read_text()
        )
    ]
    assert found
    assert [name for name, after in found if "ansible_become: false" not in after] == []


def test_a_lost_host_ends_a_build_in_every_play_that_has_only_some_hosts() -> None:
    for name in ("build", "upgrade", "rolling_restart", "steps/plan", "steps/check_successors"):
        for play in yaml.load((ROOT / f"playbooks/{name}.yml").read_text(), yaml.CSafeLoader):
            has_some_hosts = re.search(r"planned='(?!wanted|(un)?managed_hosts)", play.get("hosts", ""))
            if has_some_hosts and play.get("any_errors_fatal"):
                assert play.get("max_fail_percentage") == 99, play["name"]


def test_a_failed_wait_of_a_build_is_rescued_on_all_hosts() -> None:
    """Ansible rescues only the first host if the task that runs once is directly in the rescued block."""
    for name in ("build", "steps/check_result", "tasks/form_cluster", "tasks/update"):
        entries = yaml.load((ROOT / f"playbooks/{name}.yml").read_text(), yaml.CSafeLoader)
        blocks = [task["block"] for entry in entries for task in entry.get("tasks", [entry]) if "rescue" in task]
        assert blocks
        assert [task["name"] for block in blocks for task in block if "register" in task] == []


def test_no_record_of_a_run_is_shipped_with_the_playbooks() -> None:
    """ansible-navigator saves every task's result beside the playbook."""
    assert checkout.files("playbooks/*.json") == []
