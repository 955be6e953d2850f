# SPDX-License-Identifier: GPL-3.0-or-later
"""What all playbooks have in common."""

from __future__ import annotations

import re

import yaml

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.result import PlanResult
from ansible_collections.holdfast.raft.tests.unit.conftest import ROOT

PLAYBOOKS = sorted((ROOT / "playbooks").glob("*.yml")) + sorted((ROOT / "playbooks" / "steps").glob("*.yml"))
HOSTS = re.compile(
    r"\{\{ lookup\('holdfast\.raft\.cluster_hosts', holdfast_group \| default\('', true\)(, planned='\w+'(, lock=true)?)?\) \}\}"
)


def test_the_patterns_of_plays_read_no_variable_of_the_inventory() -> None:
    """There is no host yet, so holdfast_restart=false of an inventory was ignored, and all servers restarted."""
    for path in PLAYBOOKS:
        for play in yaml.safe_load(path.read_text()):
            assert "hosts" not in play or HOSTS.fullmatch(play["hosts"]), f"{path.name}: {play['name']}"


def test_what_runs_on_the_controller_never_becomes_another_user() -> None:
    """The variable ansible_become of an inventory is stronger than the keyword become, and localhost has it too."""
    files = [path for place in ("playbooks", "roles", "awx") for path in (ROOT / place).rglob("*.yml")]
    found = [
        (path.name, after)
        for path in files
        for after in re.findall(r"(?m)^ +ansible_python_interpreter: .*ansible_playbook_python.*\n(.*)$", path.read_text())
    ]
    assert found
    assert [name for name, after in found if "ansible_become: false" not in after] == []


def test_playbooks_read_only_keys_that_the_plan_declares() -> None:
    text = "".join(path.read_text() for path in (ROOT / "playbooks").rglob("*.yml"))
    read = {*re.findall(r"holdfast_plan\.(\w+)", text), *re.findall(r"planned='(\w+)'", text)}
    assert "restarting" in read
    assert read - set(PlanResult.__annotations__) == set()
