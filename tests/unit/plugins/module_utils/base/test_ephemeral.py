# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that use the mount table to decide which paths outlive an AWX job's container."""

from __future__ import annotations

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
