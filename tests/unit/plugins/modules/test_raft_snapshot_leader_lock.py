# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the leader lock in another cluster's snapshot.

tests/live/test_running_original.py shows what Vault does with it.
"""

from __future__ import annotations

import os
import tarfile

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import archive as snapshot_archive
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import leader_lock
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive, record

HOLDER = b"3f2a9c1e-7b44-4d0a-9e65-0c8d5b1f6a72"
LOCK, CLEARED = record("core/lock", HOLDER), record("core/lock", b"0" * len(HOLDER))


@pytest.fixture
def path(tmp_path):
    return tmp_path / "a.snap"


def foreign_restore(lab, path, layout, lock=LOCK):
    """Return a cluster, another cluster's state, and the options for restoring that state into the cluster."""
    cluster, other = lab.cluster("n1", "n2", "n3"), lab.cluster("m1")
    cluster.vault = layout == "vault"
    state = other.seal.state(layout) + lock
    path.write_bytes(archive(state, other.key_id))
    options = {
        "path": str(path),
        "state": "restored",
        "force": True,
        "take_over": True,
        "shares": other.shares,
        "backup": False,
    }
    return cluster, state, lab.params(cluster, **options, wait_timeout=15)


@pytest.mark.parametrize("size", [0, 100, 127, 128, 20_000, 3 * snapshot_archive.CHUNK])
@pytest.mark.parametrize("order", [1, -1])
def test_the_copy_differs_only_in_the_lock(path, size, order):
    others = record("core/a", os.urandom(size)) + record("core/lock/b", HOLDER) + record("logical/c", LOCK)
    packed = path.with_name("packed")
    packed.write_bytes(archive(others + LOCK + others, "key"))
    with tarfile.open(packed) as source, tarfile.open(path, "w:gz") as target:
        for member in source.getmembers()[::order]:
            target.addfile(member, source.extractfile(member))
    packed.unlink()
    pieces = []
    with leader_lock.cleared(str(path)) as copy:
        found = snapshot_archive.check(copy, pieces.append)
    assert b"".join(pieces) == others + CLEARED + others
    assert (found.index, found.servers) == (7, ("n1",))
    assert os.listdir(path.parent) == [path.name]


@pytest.mark.parametrize(
    ("layout", "lock", "sent"),
    [("vault", LOCK, CLEARED), ("vault", b"", b""), ("openbao", LOCK, LOCK)],
    ids=["vault", "no lock", "openbao"],
)
def test_only_vault_gets_the_copy(lab, path, layout, lock, sent):
    cluster, state, options = foreign_restore(lab, path, layout, lock)
    saved = path.read_bytes()
    assert run_module(raft_snapshot.main, options)["foreign"]
    assert cluster.state == state.replace(lock, sent)
    assert path.read_bytes() == saved
    assert os.listdir(path.parent) == [path.name]


def test_a_full_disk_stops_the_restore_before_it_changes_anything(lab, path, monkeypatch):
    cluster, _state, options = foreign_restore(lab, path, "vault")
    before = cluster.state
    monkeypatch.setattr(snapshot_archive, "temporary_copy", lambda _path: open("/dev/full", "wb"))  # noqa: SIM115
    with pytest.raises(ModuleFailed, match=r"No space left on device.*nothing was changed\. Free some space") as caught:
        run_module(raft_snapshot.main, options)
    assert not caught.value.result.get("changed")
    assert cluster.state == before
