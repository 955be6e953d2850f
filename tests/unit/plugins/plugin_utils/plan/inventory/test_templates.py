# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a variable which cannot be templated stops the run in its first task."""

from __future__ import annotations

import json
import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import find_playbook
from ansible_collections.holdfast.raft.tests.unit.plugins.lookup.test_cluster_hosts import play

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("playbook", "variables", "reason"),
    [
        ("rekey", {"holdfast_shares_command": ["{{ program }}"]}, "it needs program, which is undefined"),
        (
            "build",
            {"holdfast_seal": {"transit": {"token": "planted", "address": "{{ nested.address }}"}}},
            "it needs address, which",
        ),
        ("build", {"holdfast_environment": {"A": "planted {{ 1 | no_such_filter }}"}}, "cannot be templated"),
        (
            "build",
            {"holdfast_node_api_addr": "{{ ansible_default_ipv4.address }}"},
            "it needs ansible_default_ipv4, which is undefined. The playbooks gather no facts",
        ),
        (
            "build",
            {"holdfast_node_api_addr": "{{ ansible_facts.fqdn }}"},
            "it needs fqdn, which is undefined. The playbooks gather no facts",
        ),
        ("build", {"holdfast_node_log_level": "{{ indirect }}"}, "it needs lost, which is undefined"),
        (
            "build",
            {"holdfast_node_log_level": "{{ identity.entity.id }}"},
            "it needs identity, which is undefined: mark the text with",
        ),
    ],
)
def test_a_variable_that_cannot_be_templated_is_refused(
    tmp_path: pathlib.Path, playbook: str, variables: dict[str, t.Any], reason: str
) -> None:
    """The variable is set for the second host only."""
    shared = {"ansible_connection": "local", "nested": {}, "indirect": "{{ lost }}", "holdfast_home": str(tmp_path)}
    (tmp_path / "hosts.json").write_text(
        json.dumps({"holdfast": {"vars": shared, "hosts": {"n1": {}, "n2": variables}}})
    )
    status, text = play(playbook, "-i", "hosts.json", home=tmp_path)
    assert (status, text.count("TASK ["), "planted" in text) == (2, 1, False)
    assert f"the variable {next(iter(variables))} of the host n2 is set, but {reason}" in text


def test_unused_variables_need_not_be_defined(tmp_path: pathlib.Path) -> None:
    variables = {
        "ansible_connection": "local",
        "holdfast_home": str(tmp_path),
        "holdfast_audit": [{"type": "file", "options": {"file_path": "{{ holdfast_node_log_dir }}/audit.log"}}],
        "holdfast_node_log_level": "{{ level | default(omit) }}",
        "holdfast_node_run_dir": "{{ holdfast_plan.home }}/run",
        "holdfast_of_my_own": "{{ undefined }}",
    }
    (tmp_path / "hosts.json").write_text(json.dumps({"holdfast": {"vars": variables, "hosts": {"n1": {}}}}))
    _status, text = play("grow", "-i", "hosts.json", home=tmp_path)
    assert "build the cluster first" in text, text
    assert not {"holdfast_seal", "holdfast_environment"} & find_playbook("snapshot").all_variables, (
        "a nightly job may lack their secrets"
    )
