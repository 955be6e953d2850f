# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of which paths outlive a job of AWX or ansible-runner."""

from __future__ import annotations

import pathlib
import sys

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError

TABLE = r"""
100 90 0:50 / / rw,relatime master:1 - overlay overlay rw,lowerdir=/var/lib/containers
101 100 0:51 / /dev/shm rw,nosuid - tmpfs shm rw
102 100 8:1 /tmp/awx_7_x /runner rw,relatime - ext4 /dev/sda1 rw
103 100 8:1 /srv/holdfast /var/lib/holdfast-controller rw,relatime - xfs /dev/sda1 rw
104 100 0:60 / /mnt/with\040space rw,relatime shared:5 - nfs4 nas:/volume rw
105 100 8:1 /kubelet/pods/1/volumes/kubernetes.io~empty-dir/work /work rw,relatime - ext4 /dev/sda1 rw
106 100 0:61 / /etc/pki/ca-trust rw,relatime - overlay overlay rw
107 103 0:62 / /var/lib/holdfast-controller/hidden rw - tmpfs tmpfs rw
"""


@pytest.mark.parametrize(
    ("path", "lasts"),
    [
        ("/root/.holdfast/production/snapshots", False),
        ("/var/lib/holdfast-controller/production/pki", True),
        ("/var/lib/holdfast-controller", True),
        ("/var/lib/holdfast-controller-2", False),
        ("/var/lib/holdfast-controller/hidden/a", False),
        ("/mnt/with space/a.snap", True),
        ("/dev/shm/a", False),
        ("/runner/project/keys", False),
        ("/runner/artifacts/a.snap", False),
        ("/work/a.snap", False),
        ("/etc/pki/ca-trust/a", False),
        ("/tmp/a.snap", False),
    ],
)
def test_only_mounted_paths_persist(path: str, lasts: bool) -> None:
    assert ephemeral.is_mounted(path, TABLE) is lasts
    assert not ephemeral.is_mounted(path, "")


def test_the_check_applies_only_inside_a_job(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ephemeral, "ENTRYPOINT", "/absent")
    for sign in ephemeral.EPHEMERAL_SIGNS:
        monkeypatch.delenv(sign, raising=False)
    ephemeral.check("/tmp/a", False)
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    ephemeral.check("/tmp/a", True)
    with pytest.raises(KeyStoreError, match="do it another way, or name a path that is mounted"):
        ephemeral.check("/tmp/a", False, "do it another way")


DISK = "32 2 254:0 / / rw,relatime - ext4 /dev/vda rw\n"
KEYS = "/home/me/.holdfast/init.json"


@pytest.fixture(name="machine")
def runner_on_a_machine(monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path) -> pathlib.Path:
    """Imitate ansible-runner without a container, and return the directory of the files that describe the machine."""
    (tmp_path / "mountinfo").write_text(DISK)
    (tmp_path / "pid").symlink_to("pid:[4026531836]")
    monkeypatch.setattr(ephemeral, "MOUNT_TABLE", str(tmp_path / "mountinfo"))
    monkeypatch.setattr(ephemeral, "PID_NAMESPACE", str(tmp_path / "pid"))
    monkeypatch.setattr(ephemeral, "ENTRYPOINT", str(tmp_path / "entrypoint"))
    monkeypatch.setattr(sys, "platform", "linux")
    for name in (*ephemeral.CONTAINER_VARIABLES, ephemeral.AWX_DIRECTORY, ephemeral.PERSISTENT):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWX_ISOLATED_DATA_DIR", "/home/me/site/artifacts/1")
    return tmp_path


@pytest.mark.usefixtures("machine")
@pytest.mark.parametrize(
    ("private_directory", "path", "is_lost"),
    [
        ("/home/me/site", KEYS, False),
        ("/home/me/site", "/tmp/a.snap", False),
        ("/home/me/site", "/home/me/site/project/keys", False),
        ("/home/me/site", "/home/me/site/artifacts/1/keys", True),
        ("/tmp/tmpa1b2c3_4", "/tmp/tmpa1b2c3_4/project/keys", True),
        ("/tmp/.ansible-runner-a1b2c3_4", "/tmp/.ansible-runner-a1b2c3_4/keys", True),
        ("/tmp/tmpa1b2c3_4", KEYS, False),
    ],
)
def test_without_a_container_only_the_runners_directories_are_lost(monkeypatch, private_directory, path, is_lost):
    monkeypatch.setenv("AWX_ISOLATED_DATA_DIR", f"{private_directory}/artifacts/1")
    assert ephemeral.under_runner()
    assert not ephemeral.in_execution_environment()
    error = ephemeral.loss_error(path)
    assert "temporary directory of ansible-runner" in error if is_lost else error == ""


@pytest.mark.usefixtures("machine")
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("AWX_PRIVATE_DATA_DIR", "/tmp/awx_7_x"),
        ("AWX_ISOLATED_DATA_DIR", "/runner/artifacts/7"),
        ("KUBERNETES_SERVICE_HOST", "192.0.2.1"),
        ("container", "podman"),
    ],
)
def test_one_variable_of_a_container_keeps_the_refusal(monkeypatch, name, value):
    monkeypatch.setenv(name, value)
    assert "inside an execution environment" in ephemeral.loss_error(KEYS)


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("entrypoint", ""),
        ("mountinfo", ""),
        ("mountinfo", DISK.replace("ext4", "overlay")),
        ("mountinfo", DISK.replace("ext4", "fuse.fuse-overlayfs")),
        ("mountinfo", DISK.replace("ext4", "tmpfs")),
        ("mountinfo", DISK + "33 32 254:0 /var/lib/docker/containers/1/hosts /etc/hosts rw - ext4 /dev/vda rw"),
    ],
)
def test_a_container_that_shares_the_machines_processes_keeps_the_refusal(machine, name, content):
    (machine / name).write_text(content)
    assert "inside an execution environment" in ephemeral.loss_error(KEYS)


def test_an_unknown_or_separate_process_namespace_keeps_the_refusal(machine):
    (machine / "pid").unlink()
    assert ephemeral.loss_error(KEYS)
    (machine / "pid").symlink_to("pid:[4026532301]")
    assert ephemeral.loss_error(KEYS)


def test_macos_is_no_container(monkeypatch, machine):
    (machine / "pid").unlink()
    monkeypatch.setattr(sys, "platform", "darwin")
    assert ephemeral.loss_error(KEYS) == ""
