# SPDX-License-Identifier: GPL-3.0-or-later
"""The commands that a playbook names as next steps."""

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line

INSTALLED = "/usr/share/ansible_collections/holdfast/raft/playbooks"


@pytest.mark.parametrize(
    ("environment", "words", "ending"),
    [
        ({"MAKELEVEL": "1", "HOLDFAST_LOCAL_MAKE": "1"}, "unseal", "make cluster"),
        ({"MAKELEVEL": "1", "HOLDFAST_LOCAL_MAKE": "1"}, "status", "make status"),
        (
            {"MAKELEVEL": "1", "HOLDFAST_LOCAL_MAKE": "1"},
            "shrink -e a=b",
            "ansible-playbook -i hosts.yml holdfast.raft.shrink -e a=b",
        ),
        ({"MAKELEVEL": "1"}, "unseal", "ansible-playbook -i hosts.yml holdfast.raft.unseal"),
        ({}, "unseal", "ansible-playbook -i hosts.yml holdfast.raft.unseal"),
    ],
)
def test_only_the_local_cluster_is_given_make_targets(monkeypatch, environment, words, ending):
    monkeypatch.delenv("MAKELEVEL", raising=False)
    monkeypatch.setattr(command_line.context, "CLIARGS", {})
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    assert command_line.command(words, INSTALLED, ["hosts.yml"]).endswith(ending)
