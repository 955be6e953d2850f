# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of removing a server whose directories the administrator created.

They cover separate disks, symlinks and undeletable files.
"""

from __future__ import annotations

import ctypes
import grp
import os
import pathlib
import pwd
import shutil
import subprocess
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host import removal
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import instance
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host

CLONE_NEWNS = 0x20000
Mount = t.Callable[..., None]


@pytest.fixture
def host(tmp_path: pathlib.Path) -> Host:
    return Host(tmp_path)


@pytest.fixture
def mount() -> t.Iterator[Mount]:
    """Provide a function that creates mounts which are private to this test and disappear with it."""
    libc, home = ctypes.CDLL(None), pathlib.Path.cwd()
    with open("/proc/thread-self/ns/mnt", "rb") as before:
        if libc.unshare(CLONE_NEWNS):
            pytest.skip("mounts need root")
        try:
            subprocess.run(["mount", "--make-rprivate", "/"], check=True)
            yield lambda *words: t.cast(None, subprocess.run(["mount", *map(str, words)], check=True))
        finally:
            assert libc.setns(before.fileno(), CLONE_NEWNS) == 0
            os.chdir(home)


@pytest.mark.parametrize(
    ("place", "kind"),
    [
        ("data", "disk"),
        ("data", "link"),
        ("data/a", "same disk"),
        ("data/a/raft", "disk"),
        ("config", "same disk"),
        ("config/a", "link"),
        ("opt", "disk"),
    ],
)
@pytest.mark.root(reason="only root can mount file systems")
def test_a_directory_that_the_administrator_created_is_emptied_and_kept(
    host: Host, mount: Mount, place: str, kind: str
) -> None:
    """Everything else is removed, including the installed versions."""
    directory, other = host.root / place, host.root / "other place"
    shutil.copytree(host.root / "opt", other, symlinks=True) if place == "opt" else other.mkdir()
    (other / "lost+found").mkdir()
    if kind == "link":
        shutil.rmtree(directory, ignore_errors=True)
        directory.parent.mkdir(parents=True, exist_ok=True)
        directory.symlink_to(other)
    else:
        if kind == "disk":
            content = host.root / "content"
            other.rename(content)
            other.mkdir()
            mount("-t", "tmpfs", "none", other)
            shutil.copytree(content, other, symlinks=True, dirs_exist_ok=True)
            shutil.rmtree(content)
        directory.mkdir(parents=True, exist_ok=True)
        mount("--bind", other, directory)
    assert not host.run("planned")["has_data"]
    host.run()
    (host.root / "data" / "a" / "raft").mkdir(exist_ok=True)
    (host.root / "data" / "a" / "raft" / "journal").touch()
    assert host.run("absent", check=True)["changed"]
    assert host.run("absent")["changed"]
    left = {str(path.relative_to(host.root)) for path in host.root.rglob("*")}
    above = {str(path) for path in pathlib.PurePath(place).parents} - {"."}
    assert left - {"other place", "other place/lost+found", f"{place}/lost+found"} == {place, *above}
    assert (other / "lost+found").is_dir()
    assert not host.run("absent")["changed"]


@pytest.mark.root(reason="only root can mount file systems")
def test_paths_that_cannot_be_removed_are_reported(host: Host, mount: Mount) -> None:
    """The next run finishes the removal, and reads the owning cluster from the configuration."""
    host.run()
    busy, disk = host.root / "config" / "a" / "busy", host.root / "data" / "a" / "old"
    busy.touch()
    mount("--bind", "/dev/null", busy)
    disk.mkdir()
    mount("-t", "tmpfs", "none", disk)
    (disk / "journal").touch()
    mount("-o", "remount,ro", disk)
    for path, fault, configured in (
        (disk, f"{disk}/journal (Read-only file system)", True),
        (busy, f"{busy} (Device or resource busy)", False),
    ):
        with pytest.raises(ModuleFailed) as failed:
            host.run("absent")
        assert f"could not be removed: {fault}. Make them" in str(failed.value)
        assert (host.root / "config" / "a" / "holdfast.hcl").exists() is configured
        subprocess.run(["umount", path], check=True)
    host.run("absent")
    assert list(host.root.iterdir()) == []


@pytest.mark.root(reason="only root can give directories away")
def test_a_symlink_owned_by_the_servers_account_is_not_followed(host: Host) -> None:
    """Otherwise an attacker who controls the server could make root delete arbitrary files."""
    other = host.root / "other"
    other.mkdir()
    (other / "file").touch()
    host.run()
    shutil.rmtree(host.root / "data" / "a")
    (host.root / "data" / "a").symlink_to(other)
    for path in (host.root / "data", host.root / "data" / "a"):
        os.chown(path, 65534, 65534, follow_symlinks=False)
    with pytest.raises(ModuleFailed, match=r"data/a .a symbolic link that root does not own"):
        host.run("absent")
    assert (other / "file").exists()


@pytest.mark.root(reason="only root can give directories away")
def test_leftover_directories_are_given_to_the_new_account(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    """The new account has a different UID and could not enter them otherwise."""
    # The tests' Python may be in a home directory.
    monkeypatch.setattr(instance, "access_error", lambda *_arguments: "")
    for name, owner, mode in (("data", (4242, 4242), 0o700), ("config", (0, 4242), 0o750)):
        (host.root / name).mkdir()
        (host.root / name).chmod(mode)
        os.chown(host.root / name, *owner)
    group = grp.getgrgid(pwd.getpwnam("nobody").pw_gid).gr_name
    host.run(create_user=True, user="nobody", group=group)
    found = [(path.owner(), path.group()) for path in (host.root / "data", host.root / "config")]
    assert found == [("nobody", group), ("root", group)]


@pytest.mark.root(reason="only root can give a link to another user")
def test_another_users_link_in_a_world_writable_directory_is_not_followed(tmp_path: pathlib.Path) -> None:
    (tmp_path / "other").mkdir()
    (tmp_path / "other" / "file").touch()
    link = tmp_path / "shared" / "data"
    link.parent.mkdir()
    link.parent.chmod(0o1777)
    link.symlink_to(tmp_path / "other")
    os.chown(link, 65534, 65534, follow_symlinks=False)
    assert removal.remove(str(link)) == [f"{link} (a symbolic link that root does not own)"]
    assert (tmp_path / "other" / "file").exists()
