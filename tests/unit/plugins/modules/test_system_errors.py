# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a system error on a host names its path, and advice that fits its cause."""

from __future__ import annotations

import errno
import os
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.snapshot import timer
from ansible_collections.holdfast.raft.plugins.module_utils._host import changes
from ansible_collections.holdfast.raft.plugins.modules import raft_drill, snapshot_job
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

FREE_SPACE = "Free some space on that file system, and run again"
REMOVE_CAUSE = "Remove the cause, and run again"


@pytest.mark.parametrize(
    ("module", "params"),
    [(snapshot_job, {"cluster_name": "prod", "state": "absent", "_given": "{}"}), (raft_drill, {"location": {}})],
    ids=["snapshot_job", "raft_drill"],
)
@pytest.mark.parametrize(
    ("code", "user_id", "remedy"),
    [
        (errno.ENOSPC, 0, FREE_SPACE),
        (errno.EDQUOT, 1000, FREE_SPACE),
        (errno.EROFS, 1000, REMOVE_CAUSE),
        (errno.EACCES, 1000, "This task needs root"),
        (errno.EPERM, 1000, "This task needs root"),
        (errno.EACCES, 0, REMOVE_CAUSE),
    ],
)
def test_only_a_lack_of_privileges_is_blamed_on_them(monkeypatch, module, params, code, user_id, remedy):
    fail = mock.Mock(side_effect=OSError(code, os.strerror(code), "/var/lib/file"))
    monkeypatch.setattr(timer.Timer, "remove", fail)
    monkeypatch.setattr(raft_drill, "inspect", fail)
    monkeypatch.setattr(os, "geteuid", lambda: user_id)
    with pytest.raises(ModuleFailed) as caught:
        run_module(module.main, params)
    assert caught.value.result["msg"] == f"/var/lib/file cannot be used: {os.strerror(code)}. {remedy}"


def test_a_full_disk_names_the_file_that_was_being_written(monkeypatch, tmp_path):
    """The error of a descriptor has no path."""
    monkeypatch.setattr(changes, "_own", lambda _path, _owner: None)
    monkeypatch.setattr(os, "fsync", mock.Mock(side_effect=OSError(errno.ENOSPC, "No space left on device")))
    with pytest.raises(OSError, match="No space left") as caught:
        changes.Changes(mock.Mock(), False).file(str(tmp_path / "token"), "text", timer.PRIVATE_FILE)
    assert caught.value.filename == str(tmp_path / "token")
