# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks of the playbook restore before any server is contacted."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs


def test_a_ci_job_restores_only_with_a_backup_in_a_persistent_path(monkeypatch, tmp_path):
    def error(**variables):
        paths = {"holdfast_snapshot_file": __file__, "holdfast_snapshot_dir": str(tmp_path)}
        return first_error(run_inputs("restore", **paths, **variables))

    assert not error()
    monkeypatch.setenv("CI", "true")
    assert str(tmp_path) in error()
    assert not error(holdfast_backup=False)
    monkeypatch.setenv(ephemeral.PERSISTENT, str(tmp_path))
    assert not error()
