# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of holdfast_node with a changed node ID."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.node.identity import Stored, real_id
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import GIVEN
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_data_move import OWN, installed

MEMBERS = {"n1": "a:8201", "n2": "b:8201"}


@pytest.mark.parametrize("check", [False, True])
@pytest.mark.parametrize(
    ("is_running", "state"),
    [(False, "planned"), (False, "present"), (False, "configured"), (True, "planned"), (True, "restarted")],
)
def test_a_server_with_data_keeps_its_id(tmp_path, is_running, state, check):
    host = installed(tmp_path, is_running, OWN, None)
    with pytest.raises(ModuleFailed, match=r"calls it renamed.*set holdfast_node_id=n1 for it"):
        host.run(state, check, node_id="renamed")
    assert host.calls() == []
    assert not host.run("configured")["changed"]


def test_an_id_in_the_environment_counts(tmp_path):
    host = installed(tmp_path, False, OWN, None)
    with pytest.raises(ModuleFailed, match="set holdfast_node_id=n1"):
        host.run(service_environment={"VAULT_RAFT_NODE_ID": "renamed"})
    assert host.run(node_id="renamed", service_environment={"VAULT_RAFT_NODE_ID": "n1"})["changed"]


def test_a_change_that_waits_for_a_restart_is_not_refused(tmp_path):
    assert installed(tmp_path, True, OWN, None).run(node_id="renamed")["restart"]


@pytest.mark.parametrize(("data", "inputs"), [(None, GIVEN), (OWN, {**GIVEN, "playbook_checks_id": True})])
def test_a_server_that_keeps_no_data_may_get_another_id(tmp_path, data, inputs):
    assert "start" in installed(tmp_path, False, data, None).run(node_id="renamed", _given=inputs)["done"]


@pytest.mark.parametrize(
    ("stored", "configured_id", "expected"),
    [
        (Stored("n2", MEMBERS), "n1", "n2"),
        (Stored("", MEMBERS), "n2", "n2"),  # It has taken another member's address.
        (Stored("", MEMBERS), "wrong", "n1"),
        (Stored("", MEMBERS), "", "n1"),
        (Stored("", {}), "n1", "n1"),
        (Stored("", {}), "", ""),
    ],
)
def test_the_data_decides_over_the_configuration(stored, configured_id, expected):
    assert real_id(stored, configured_id, "https://a:8201") == expected
