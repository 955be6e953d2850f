# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the callback that collects a run's result."""

from __future__ import annotations

import errno
import json
import re
from unittest import mock

import pytest
from ansible import context
from ansible.executor.stats import AggregateStats
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.result_channel import CHANNEL, warning_line
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import result_file
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks import collector


class Run:
    """A run whose steps the test plays."""

    def __init__(self, path, monkeypatch, check_mode=False):
        monkeypatch.setattr(CHANNEL, "_file", None)
        monkeypatch.setattr(context, "CLIARGS", {"check": check_mode})
        self._path = path
        self._callback = collector.Collector()
        self.stats = AggregateStats()

    def begin(self, playbook):
        CHANNEL.send("begun", {"report_file": str(self._path), "cluster": "a", "playbook": playbook, "homes": []})

    def end(self):
        self._callback.v2_playbook_on_stats(self.stats)
        return json.loads(self._path.read_text())


@pytest.mark.parametrize("check_mode", [False, True])
def test_a_dry_run_names_no_saved_snapshot(tmp_path, monkeypatch, check_mode):
    run = Run(tmp_path / "result.json", monkeypatch, check_mode)
    run.begin("snapshot")
    run.stats.set_custom_stats("holdfast_result_snapshot", "a.snap")
    assert run.end()["results"] == ({} if check_mode else {"snapshot": "a.snap"})


def test_only_the_last_summary_of_each_playbook_gives_warnings(tmp_path, monkeypatch):
    run = Run(tmp_path / "result.json", monkeypatch)
    for playbook in ("build", "status"):
        run.begin(playbook)
        warning_line(f"of a step of {playbook}")
        for text in ("has passed", f"stays after {playbook}"):
            with CHANNEL.summarising():
                warning_line(text)
    expected = ["of a step of build", "of a step of status", "stays after build", "stays after status"]
    assert run.end()["warnings"] == expected


def test_a_full_disk_leaves_no_earlier_result(tmp_path, monkeypatch):
    path = tmp_path / "result.json"
    result_file.RunResult(failed=False).write(str(path))
    monkeypatch.setattr(result_file.durable, "write_note", mock.Mock(side_effect=OSError(errno.ENOSPC, "full")))
    with pytest.raises(RaftError):
        result_file.RunResult().write(str(path))
    assert not path.exists()


def test_every_printed_warning_reaches_the_result():
    files = [*ROOT.glob("plugins/**/*.py"), *ROOT.glob("playbooks/**/*.yml"), *ROOT.glob("roles/*/tasks/*.yml")]
    printing = [path.name for path in files if re.search(r"\bWARNING: ", path.read_text(encoding="utf-8"))]
    assert printing == ["result_channel.py"]
