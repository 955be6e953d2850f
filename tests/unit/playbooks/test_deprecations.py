# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the deprecated plugins still work and warn, and that the collection itself uses none of them."""

from __future__ import annotations

import json
import os
import pathlib
import re
import subprocess
import sys

import pytest
import yaml
from framework import COLLECTIONS, ROOT

ROUTING = yaml.safe_load((ROOT / "meta" / "runtime.yml").read_text())["plugin_routing"]
DEPRECATED = {name for plugins in ROUTING.values() for name, entry in plugins.items() if "deprecation" in entry}
# For each filter and lookup, a condition that holds if it works.
CONDITIONS = {
    "argv": "'a \"b c\"' | holdfast.raft.argv == ['a', 'b c']",
    "conflicts": (
        "{'a': {'holdfast_node_id': 'x'}, 'b': {'holdfast_node_id': 'x'}} | holdfast.raft.conflicts(['a', 'b']) | "
        "length == 1"
    ),
    "ephemeral": "playbook_dir | holdfast.raft.ephemeral == ''",
    "options": "['/hosts.yml'] | holdfast.raft.options is search('-i .*hosts.yml')",
    "survey": "({'a': {}} | holdfast.raft.survey(['a'], []))[0].url == 'https://a:8200'",
}


def ansible_playbook(home: pathlib.Path, *arguments: object) -> str:
    """Run ansible-playbook, which must succeed, and return its output on one line."""
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(COLLECTIONS), "ANSIBLE_HOME": str(home)}
    environment |= {"ANSIBLE_DEPRECATION_WARNINGS": "true", "ANSIBLE_NOCOLOR": "1"}
    command = [str(word) for word in (pathlib.Path(sys.executable).parent / "ansible-playbook", *arguments)]
    done = subprocess.run(
        command, cwd=home, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return " ".join((done.stdout + done.stderr).split())


@pytest.mark.slow
def test_each_deprecated_plugin_works_and_warns(tmp_path: pathlib.Path) -> None:
    assert {*CONDITIONS, "raft_certificate"} == DEPRECATED
    certificate = {
        "usage": "ca",
        "path": str(tmp_path / "ca.pem"),
        "privatekey_path": str(tmp_path / "ca.key"),
        "common_name": "test",
    }
    tasks = [
        {"ansible.builtin.assert": {"that": list(CONDITIONS.values())}},
        {"holdfast.raft.raft_certificate": certificate},
    ]
    (tmp_path / "play.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
    output = ansible_playbook(tmp_path, "play.yml")
    assert "BEGIN CERTIFICATE" in (tmp_path / "ca.pem").read_text()
    warnings = [
        text for text in output.split("[DEPRECATION WARNING]")[1:] if "keeps working in every later version" in text
    ]
    assert {name for text in warnings for name in re.findall(r'(\w+)"? has been deprecated', text)} == DEPRECATED


@pytest.mark.slow
def test_no_playbook_warns_when_it_is_loaded(tmp_path: pathlib.Path) -> None:
    playbooks = sorted((ROOT / "playbooks").glob("*.yml"))
    output = ansible_playbook(tmp_path, "--syntax-check", "-i", ROOT / "inventories" / "example.yml", *playbooks)
    assert output.count("playbook: ") == len(playbooks)
    assert "DEPRECATION" not in output


def test_nothing_in_the_collection_uses_a_deprecated_plugin() -> None:
    """Ansible loads filters, lookups and included tasks only when it reaches them, so search the files too."""
    names = "|".join(DEPRECATED)
    use = re.compile(rf"holdfast\.raft\.({names})\b|\| *({names})\b|[\"']raft_certificate[\"']")
    files = [
        path
        for place in ("playbooks", "roles", "inventories", "awx", "extensions")
        for path in (ROOT / place).rglob("*.yml")
    ]
    files += (ROOT / "plugins").rglob("*.py")
    found = {path.stem for path in files if use.search(path.read_text())}
    assert found == {"raft_certificate"}, "only their own examples may use them"
