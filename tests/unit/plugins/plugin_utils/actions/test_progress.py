# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the progress that the controller shows during long work."""

from __future__ import annotations

import threading
import types
from unittest import mock

import pytest
from ansible.errors import AnsibleConnectionFailure
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._http.bulk import meter
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import progress as task_progress
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.drill.sandbox_host import SandboxHost


@pytest.fixture
def terminal(monkeypatch, tmp_path):
    """Provide the file that gets the progress lines."""
    path = tmp_path / "terminal"
    monkeypatch.setattr(task_progress, "INTERVAL_S", 0.01)
    with path.open("wb") as file:
        monkeypatch.setattr(task_progress, "_STANDARD_ERROR", file.fileno())
        yield path


def test_progress_is_shown_on_the_controller(monkeypatch, terminal):
    monkeypatch.setattr(meter, "WRITE_INTERVAL_S", 0)
    progress = meter.Meter("Reading secrets", 2000)
    progress.advance(1500)
    with task_progress.showing_meters():
        until(lambda: progress.advance(0) or terminal.read_text())
    line = terminal.read_text().splitlines()[0]
    assert line.startswith("Reading secrets: 1,500 of 2,000, ")
    assert " per second (" in line


def test_a_host_cannot_control_the_terminal(terminal):
    with task_progress.showing(lambda: "a\x1b[2J\nb"):
        until(terminal.read_text)
    assert terminal.read_text().startswith("a[2Jb (")


@pytest.mark.parametrize("variable", ["AWX_PRIVATE_DATA_DIR", "AWX_ISOLATED_DATA_DIR"])
@pytest.mark.parametrize("directory", ["/runner", "/home/me/site/artifacts/1"])
def test_a_job_starts_no_thread_for_progress(monkeypatch, terminal, variable, directory):
    monkeypatch.setenv(variable, directory)
    threads_before = set(threading.enumerate())
    with task_progress.showing(lambda: "working"):
        assert set(threading.enumerate()) <= threads_before


@pytest.mark.parametrize(
    ("outcome", "line"),
    [
        ((0, b"Welcome\nprogress:Listing folders: 3\n", b""), "n1: Listing folders: 3"),
        ((1, b"", b"ConnectionRefusedError"), "n1: Working on the snapshot"),
        (AnsibleConnectionFailure("too many sessions"), "n1: Working on the snapshot"),
        (OSError("Cannot allocate memory"), "n1: Working on the snapshot"),
    ],
)
def test_a_progress_query_always_gives_a_line(outcome, line):
    action = mock.Mock()
    action._execute_module.return_value = {"interpreter": "python3"}
    host = SandboxHost(action, {"inventory_hostname": "n1"})
    connection = mock.Mock(transport="ssh", exec_command=mock.Mock(side_effect=[outcome]))
    assert host._progress(connection, types.SimpleNamespace(progress_name="name")) == line
