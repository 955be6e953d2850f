# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of which runs take the lock of a cluster."""

from __future__ import annotations

from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import lock
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks import runner
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import all_playbooks
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import HOME, Servers, run_inputs

NEVER_WAITING = {"status", "seal", "unseal", "export_config"}


@pytest.fixture
def locked(monkeypatch):
    homes = []
    monkeypatch.setattr(lock, "hold", homes.append)
    return homes


@pytest.mark.parametrize("in_awx", [False, True])
@pytest.mark.parametrize("name", all_playbooks())
def test_every_playbook_that_writes_takes_the_lock(monkeypatch, locked, name, in_awx):
    monkeypatch.setattr(runner, "in_execution_environment", lambda: in_awx)
    runner.take_lock(run_inputs(name))
    without_lock = NEVER_WAITING if in_awx else {*NEVER_WAITING, "drill", "snapshot"}
    assert locked == ([] if name in without_lock else [f"{HOME}/prod"])


def test_check_mode_takes_no_lock(locked):
    runner.take_lock(run_inputs("restore", check_mode=True))
    assert locked == []


@pytest.mark.parametrize(("name", "homes"), [("migrate", ["/a", f"{HOME}/prod"]), ("build", [f"{HOME}/prod"])])
def test_a_migration_locks_both_clusters_in_order(locked, name, homes):
    hosts = {"n1": {}, "old1": {"holdfast_home": "/a"}}
    runner.take_lock(run_inputs(name, hosts=hosts, groups={"old": ["old1"]}, holdfast_migrate_from="old"))
    assert locked == homes


def test_only_the_first_step_locks_and_it_does_so_before_it_validates(locked):
    inputs = run_inputs("restore")
    files = mock.NonCallableMagicMock(paths=set)
    runner.run_step(inputs, "forget_attempt", {"playbook": "restore"}, Servers(), files)
    assert locked == []
    with pytest.raises(RaftError, match="holdfast_snapshot_file"):
        runner.run_step(inputs, "read", {}, Servers(), files)
    assert locked == [f"{HOME}/prod"]
