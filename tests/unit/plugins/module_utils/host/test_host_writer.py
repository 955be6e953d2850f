# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the trial write with a server's permissions."""

from __future__ import annotations

import os
import pathlib
import tempfile

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.account import Identity
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import writer
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks.writer import is_read_only, write_error

NOBODY = 65534
MOUNTS = """\
1 0 8:1 / / rw,relatime - ext4 /dev/sda1 rw
2 1 8:1 / / ro,relatime - ext4 /dev/sda1 rw
3 2 8:1 /var/log/audit /var/log/audit rw,relatime - ext4 /dev/sda1 rw
"""


def test_the_trial_changes_nothing(tmp_path):
    me, log = Identity.of_process(os.getpid()), tmp_path / "log"
    assert (me.uid, write_error(me, str(log), os.getpid()), list(tmp_path.iterdir())) == (os.geteuid(), "", [])
    log.write_text("entry")
    log.chmod(0o640)
    assert (write_error(me, str(log), os.getpid()), log.read_text(), log.stat().st_mode & 0o777) == ("", "entry", 0o640)


@pytest.mark.root(reason="only root can write as another account")
def test_the_trial_has_the_permissions_of_the_account():
    nobody = Identity(NOBODY, NOBODY, [])
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        log = pathlib.Path(directory, "log")
        assert write_error(nobody, str(log)) == "Permission denied"
        os.chown(directory, NOBODY, NOBODY)
        assert write_error(nobody, str(log)) == ""
        log.touch()
        log.chmod(0o666)
        assert write_error(nobody, str(log)) == "Operation not permitted", (
            "the server could not set the mode of another account's file"
        )


@pytest.mark.parametrize(
    ("path", "read_only"), [("/var/log/audit/a", False), ("/var/log/audit2/a", True), ("/a", True)]
)
def test_the_innermost_and_latest_mount_counts(path, read_only):
    assert is_read_only(path, MOUNTS) is read_only


def test_a_read_only_mount_of_the_process_fails_the_trial(monkeypatch, tmp_path):
    me = Identity.of_process(os.getpid())
    monkeypatch.setattr(writer, "text_of", lambda _path: MOUNTS)
    assert write_error(me, str(tmp_path / "log"), os.getpid()) == "Read-only file system"
