# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the commands in remedies work as they are pasted."""

from __future__ import annotations

import re
import shlex

import pytest
import yaml
from ansible import context
from ansible.cli.playbook import PlaybookCLI
from ansible.parsing.splitter import parse_kv
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.raft.join_checks import taken
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.finding import Shell
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.rules import diagnose
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import lost_host
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import replacement
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import known
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import all_playbooks
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.runner import advised
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.features.status.test_rules import CASES, evidence
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

INVENTORIES = ["my hosts.yml", "more.yml"]
RUN = run_inputs(ansible_inventory_sources=INVENTORIES, playbook_dir="/ansible_collections/holdfast/raft/playbooks")


@pytest.fixture(autouse=True)
def command_line_of_the_run(monkeypatch):
    monkeypatch.delenv(command_line.LOCAL_MAKE, raising=False)
    monkeypatch.setattr(context, "CLIARGS", {"extra_vars": ["holdfast_group=staging"]})


def check_command(text):
    """Parse the command at the end of a text with Ansible's parser, and return its variables."""
    words = shlex.split(text[text.index("ansible-playbook") :], comments=True)
    cli = PlaybookCLI(words)
    cli.init_parser()
    options = cli.parser.parse_args(words[1:])
    (playbook,) = options.args
    variables = {}
    for value in options.extra_vars:
        variables.update(yaml.safe_load(value) if value.startswith("{") else parse_kv(value))
    assert playbook.removeprefix("holdfast.raft.") in all_playbooks()
    assert (options.inventory, variables["holdfast_group"]) == (INVENTORIES, "staging")
    assert set(variables) <= known()
    return variables


def test_every_playbook_in_a_diagnosis():
    shell = Shell(lambda words: command_line.for_this_inventory(words, RUN.variables))
    lines = set()
    for facts, _findings, _commands in CASES.values():
        for finding in diagnose(evidence(**facts)):
            lines.update(shell.step(command).as_line() for command in finding.commands if command.kind == "playbook")
    assert len(lines) > 10
    for line in lines:
        check_command(line)


def test_a_reinstalled_host_is_removed_by_its_name():
    error = advised(taken("id3", "https://n3:8200", "n3.example.test"), RUN)
    assert check_command(str(error))["holdfast_remove"] == "n3.example.test"


def test_the_remedies_for_lost_and_replaced_hosts():
    assert check_command(lost_host.remedy("n3", RUN.variables))["holdfast_remove"] == "n3"
    check_command(str(replacement.error(RUN, ["n3"])))


def test_a_host_that_does_not_respond_may_be_removed():
    message = lost_host.with_remedy("ssh: connect to host n3 port 22: Connection refused", "n3", RUN.variables)
    assert "known_hosts" not in message
    assert check_command(message)["holdfast_remove"] == "n3"


def test_a_host_with_an_unknown_key_is_not_to_be_removed():
    error = "Failed to connect to the host via ssh: Host key verification failed.\r\n"
    message = lost_host.with_remedy(error, "n3", RUN.variables)
    assert "put it into known_hosts, and repeat this run" in message
    assert "shrink" not in message


def test_no_message_spells_out_a_command_without_an_inventory():
    paths = [*ROOT.glob("plugins/**/*.py"), *ROOT.glob("playbooks/**/*.yml"), *ROOT.glob("roles/*/tasks/*.yml")]
    assert [path.name for path in paths if re.search(r"ansible-playbook\s+holdfast\.", path.read_text())] == []
