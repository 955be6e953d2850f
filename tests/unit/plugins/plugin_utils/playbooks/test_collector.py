# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the callback that collects a run's result."""

from __future__ import annotations

import json

import pytest
from ansible.executor.stats import AggregateStats

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import result_file
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks import collector


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_dry_run_names_no_saved_snapshot(tmp_path, monkeypatch, check_mode):
    monkeypatch.setattr(result_file, "is_collected", False)
    monkeypatch.setattr(collector.context, "CLIARGS", {"check": check_mode})
    callback = collector.Collector()
    path = tmp_path / "result.json"
    callback._note_step({"begun": {"report_file": str(path), "cluster": "a", "playbook": "snapshot", "homes": []}})
    stats = AggregateStats()
    stats.set_custom_stats("holdfast_result_snapshot", "a.snap")
    callback.v2_playbook_on_stats(stats)
    assert json.loads(path.read_text())["results"] == ({} if check_mode else {"snapshot": "a.snap"})
