# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that refuse harmful restores.

These are snapshots that the servers could not unseal, or that would take over a live cluster.
"""

from __future__ import annotations

import pathlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.archive import StateScanner, StopReading
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive, record

BOTH = pytest.mark.parametrize("check", [True, False], ids=["check", "run"])


def born(cluster: FakeCluster, name: str, kind: str = "shamir") -> None:
    """Give the cluster a state whose identity is `name`."""
    cluster.state = record("core/cluster/local/info", name.encode()) + cluster.seal.state(kind=kind)


def restore(lab: Lab, cluster: FakeCluster, path: pathlib.Path, check: bool, **options: t.Any) -> dict[str, t.Any]:
    wish = lab.params(cluster, path=str(path), state="restored", wait_timeout=15, **options)
    return run_module(raft_snapshot.main, wish, check)


def untouched(cluster: FakeCluster, path: pathlib.Path) -> bool:
    return not [call for call in cluster.calls if call.startswith("snapshot")] and not list(
        path.parent.glob("before-restore-*")
    )


@BOTH
@pytest.mark.parametrize(
    ("theirs", "ours", "text"),
    [
        ("shamir", "static", "with unseal keys, and .* has the seal static.*Nothing was sent.*no seal stanza"),
        (
            "static",
            "shamir",
            "with the seal static, and .* has unseal keys.*Nothing was sent.*the seal stanza of that cluster",
        ),
        ("awskms", "transit", "with the seal awskms, and .* has the seal transit"),
    ],
)
def test_a_snapshot_with_another_seal_type_is_refused(
    lab: Lab, tmp_path: pathlib.Path, theirs: str, ours: str, text: str, check: bool
) -> None:
    """Every server would seal itself, with no way to unseal it."""
    cluster, other, path = lab.cluster("n1"), lab.cluster("m1"), tmp_path / "a.snap"
    lab.nodes["n1"].seal_type = ours
    path.write_bytes(archive(other.seal.state(kind=theirs), other.key_id))
    for options in (
        {},
        {"force": True},
        {"force": True, "shares": other.shares},
        {"force": True, "leave_sealed": True, "take_over": True},
    ):
        with pytest.raises(ModuleFailed, match=text):
            restore(lab, cluster, path, check, **options)
    assert untouched(cluster, path)


def test_a_snapshot_with_another_key_of_the_same_seal_type_is_refused(lab: Lab, tmp_path: pathlib.Path) -> None:
    """Only the server can detect this, and it changes nothing in that case."""
    cluster, other, path = lab.cluster("n1"), lab.cluster("m1"), tmp_path / "a.snap"
    lab.nodes["n1"].seal_type = "transit"
    path.write_bytes(archive(other.seal.state(kind="transit"), other.key_id))
    with pytest.raises(ModuleFailed, match=r"another key of transit.*even with force; nothing was changed"):
        restore(lab, cluster, path, check=False, force=True, take_over=True)
    assert "snapshot-force" not in cluster.calls


@BOTH
@pytest.mark.parametrize("kind", ["shamir", "transit"])
@pytest.mark.parametrize("readable", [True, False])
def test_another_clusters_snapshot_needs_take_over(
    lab: Lab, tmp_path: pathlib.Path, kind: str, readable: bool, check: bool
) -> None:
    """The copy would revoke the original's leases, dropping users and changing passwords in real databases."""
    cluster, other, path = lab.cluster("n1"), lab.cluster("m1"), tmp_path / "a.snap"
    lab.nodes["n1"].seal_type = kind
    born(cluster, "here", kind)
    born(other, "there", kind)
    path.write_bytes(archive(other.state, other.key_id if kind == "shamir" else cluster.key_id))
    options = {"force": True, "shares": other.shares} if kind == "shamir" else {}
    lab.nodes["n1"].cut_download = not readable
    with pytest.raises(ModuleFailed, match=r"revokes the original's leases.*Nothing was sent.*holdfast_take_over=true"):
        restore(lab, cluster, path, check, **options)
    assert untouched(cluster, path)
    assert restore(lab, cluster, path, check, **options, take_over=True, backup=readable)["changed"]


@BOTH
def test_the_clusters_own_snapshot_needs_no_take_over(lab: Lab, tmp_path: pathlib.Path, check: bool) -> None:
    """This holds even after a rekey."""
    cluster, path = lab.cluster("n1"), tmp_path / "a.snap"
    born(cluster, "here")
    path.write_bytes(archive(cluster.state, cluster.key_id))
    old = cluster.replace_shares()
    born(cluster, "here")
    assert restore(lab, cluster, path, check, force=True, shares=old)["changed"]


@BOTH
def test_holdfast_servers_need_no_take_over(lab: Lab, tmp_path: pathlib.Path, check: bool) -> None:
    """They have no secrets engines that modify other systems."""
    cluster, other, path = lab.cluster("n1"), lab.cluster("m1"), tmp_path / "a.snap"
    cluster.holdfast = True
    other.state = other.seal.state("holdfast")
    path.write_bytes(archive(other.state, other.key_id))
    assert restore(lab, cluster, path, check, force=True, shares=other.shares)["changed"]


@pytest.mark.parametrize("size", [1, 511, 512, 100_000])
def test_the_start_of_an_archive_is_read_in_chunks(size: int) -> None:
    """Chunks may have any size. The padding of the last block is not part of the state."""
    state, seen = bytes(range(1, 256)) * 9, b""

    def look(piece: bytes) -> None:
        nonlocal seen
        seen += piece

    data, glimpse = archive(state, "key"), StateScanner(look)
    with pytest.raises(StopReading):
        for position in range(0, len(data), size):
            glimpse.feed(data[position : position + size])
    assert seen == state
    with pytest.raises(StopReading):
        StateScanner(look).feed(b"no archive")
