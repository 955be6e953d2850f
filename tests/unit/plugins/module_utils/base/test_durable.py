# SPDX-License-Identifier: GPL-3.0-or-later
"""Atomic and durable replacement of files."""

from __future__ import annotations

import errno
import fcntl
import os
import stat

import pytest
from framework import ROOT

from ansible_collections.holdfast.raft.plugins.module_utils._base import durable
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import saving
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import record
from ansible_collections.holdfast.raft.plugins.module_utils._host import changes
from ansible_collections.holdfast.raft.tests.unit.plugins import fake_share

SMALL_FILE = str(ROOT / "pytest.ini")  # A copy of it stays in the buffer until that is flushed.


@pytest.fixture
def path(tmp_path):
    (tmp_path / "file").write_bytes(b"old")
    return tmp_path / "file"


def fail_sync(monkeypatch, is_kind, number):
    def fsync(descriptor):
        if is_kind(os.fstat(descriptor).st_mode):
            raise OSError(number, os.strerror(number))

    monkeypatch.setattr(os, "fsync", fsync)


def save_snapshot(path):
    with saving.temporary_file_for(path) as partial:
        partial.write(b"new")
        partial.flush()
        saving.publish(partial.name, path)


@pytest.mark.parametrize(
    "write",
    [
        pytest.param(lambda path: durable.write(path, b"new"), id="file"),
        pytest.param(lambda path: durable.write_credential(path, b"new", 0o600), id="key"),
        pytest.param(lambda path: durable.copy(SMALL_FILE, path), id="copy"),
        pytest.param(lambda path: durable.write_note(path, "new"), id="note"),
        pytest.param(lambda path: record.save(record.Inventory("vault", "check"), path), id="inventory"),
        pytest.param(lambda path: changes._copy(SMALL_FILE, path), id="rollback"),
        pytest.param(save_snapshot, id="snapshot"),
    ],
)
def test_the_content_is_synced_before_the_rename_and_the_directory_after_it(path, monkeypatch, write):
    synced = []
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.append((os.fstat(descriptor), path.read_bytes())))
    write(str(path))
    (file, before), (directory, after) = synced
    assert (file.st_ino, file.st_size, before) == (path.stat().st_ino, len(after), b"old")
    assert (directory.st_ino, after) == (path.parent.stat().st_ino, path.read_bytes())
    assert file.st_mode == path.stat().st_mode
    assert after != b"old"
    assert list(path.parent.iterdir()) == [path]


@pytest.mark.parametrize(("options", "mode"), [({}, 0o600), ({"mode": 0o644}, 0o644)])
def test_the_mode_depends_on_neither_the_umask_nor_the_old_file(path, options, mode):
    path.chmod(0o666)
    umask = os.umask(0o077)
    try:
        durable.write(str(path), b"new", **options)
    finally:
        os.umask(umask)
    assert stat.S_IMODE(path.stat().st_mode) == mode


@pytest.mark.root(reason="only root can give a file away")
def test_the_file_gets_its_owner(path):
    durable.write(str(path), b"new", owner=(1234, 5678))
    assert (path.stat().st_uid, path.stat().st_gid) == (1234, 5678)


def test_a_link_is_replaced_and_not_followed(path, monkeypatch):
    monkeypatch.chdir(path.parent)
    os.symlink(path, "link")
    durable.write("link", b"new")
    assert (path.read_bytes(), path.with_name("link").read_bytes()) == (b"old", b"new")


def test_a_failed_write_leaves_only_the_old_file(path, monkeypatch):
    fail_sync(monkeypatch, stat.S_ISREG, errno.ENOSPC)
    with pytest.raises(KeyStoreError, match="file cannot be written: No space left"):
        durable.write_credential(str(path), b"new", 0o600)
    assert [file.read_bytes() for file in path.parent.iterdir()] == [b"old"]


def test_a_file_system_that_cannot_sync_directories_is_accepted(path, monkeypatch):
    fail_sync(monkeypatch, stat.S_ISDIR, errno.EINVAL)
    durable.write(str(path), b"new")
    assert path.read_bytes() == b"new"


def test_a_disk_error_in_the_directory_is_reported(path, monkeypatch):
    fail_sync(monkeypatch, stat.S_ISDIR, errno.EIO)
    with pytest.raises(OSError, match="Input/output error"):
        durable.write(str(path), b"new")


@pytest.fixture
def synced(monkeypatch):
    """Return the list to which each sync adds its path."""
    paths = []
    monkeypatch.setattr(os, "fsync", lambda descriptor: paths.append(os.readlink(f"/proc/self/fd/{descriptor}")))
    return paths


def test_the_name_of_each_new_directory_is_synced(tmp_path, synced):
    for _attempt in range(2):
        durable.make_directories(str(tmp_path / "a/b"), 0o700)
    assert synced == [str(tmp_path), str(tmp_path / "a")]
    assert stat.S_IMODE((tmp_path / "a/b").stat().st_mode) == 0o700


def test_public_directories_ignore_the_umask(tmp_path):
    tmp_path.chmod(0o700)
    umask = os.umask(0o077)
    try:
        durable.make_public_directories(str(tmp_path / "a/b"))
    finally:
        umask_afterwards = os.umask(umask)
    modes = [stat.S_IMODE((tmp_path / name).stat().st_mode) for name in (".", "a", "a/b")]
    assert modes == [0o700, 0o755, 0o755]
    assert umask_afterwards == 0o077


def test_a_removal_is_synced_and_follows_no_link(path, synced):
    (path.parent / "tree/below").mkdir(parents=True)
    (path.parent / "link").symlink_to(path.parent)
    for name in ("link", "tree", "missing"):
        durable.remove(str(path.parent / name))
    assert list(path.parent.iterdir()) == [path]
    assert synced == [str(path.parent)] * 2


@pytest.mark.parametrize(("error", "is_stored"), [(0, True), (errno.ENOTSUP, True), (errno.EIO, False)])
def test_macos_also_flushes_the_drive(path, monkeypatch, error, is_stored):
    commands = []

    def control(_descriptor, command):
        commands.append(command)
        if error:
            raise OSError(error, os.strerror(error))

    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", control)
    if is_stored:
        durable.write(str(path), b"new")
    else:
        with pytest.raises(OSError, match="Input/output error"):
            durable.write(str(path), b"new")
    assert set(commands) == {51}
    assert path.read_bytes() == (b"new" if is_stored else b"old")


def test_a_private_file_needs_no_chmod(path, monkeypatch):
    fake_share.refuse(monkeypatch, "fchmod")
    durable.write(str(path), b"new")
    assert (path.read_bytes(), stat.S_IMODE(path.stat().st_mode)) == (b"new", 0o600)


def test_a_share_with_a_fixed_mode_gets_notes_but_no_secrets(path, monkeypatch):
    fake_share.fix_modes(monkeypatch)
    durable.write_note(str(path), "note")
    monkeypatch.setattr(os, "unlink", lambda _path: None)  # This keeps the temporary file.
    with pytest.raises(KeyStoreError, match=f"{path} cannot be written: .* from 0644 to 0600"):
        durable.write_credential(str(path), b"secret", 0o600)
    monkeypatch.undo()
    assert {file.read_text() for file in path.parent.iterdir()} == {"note", ""}


@pytest.mark.parametrize("call", ["fchown", "fchmod", "fsync", "replace"])
def test_an_error_names_the_file(path, monkeypatch, call):
    fake_share.refuse(monkeypatch, call)
    with pytest.raises(PermissionError) as error:
        durable.write(str(path), b"new", 0o644, (os.getuid(), os.getgid()))
    assert error.value.filename == str(path)
