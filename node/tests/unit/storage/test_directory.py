# SPDX-License-Identifier: Apache-2.0
"""The data directory's lock and the node id in it."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.storage.directory import DataLock, node_id_of
from holdfast.storage.member import BackendContext
from holdfast.storage.registry.raft import RaftConfig
from holdfast.storage.types import StorageError


def test_lock(tmp_path: Path) -> None:
    path = tmp_path / "data"
    lock = DataLock(path)
    assert path.stat().st_mode & 0o777 == 0o700
    with pytest.raises(StorageError) as caught:
        DataLock(path)
    assert str(caught.value) == f"the data directory {path} is in use by another holdfast process"
    lock.release()
    DataLock(path).release()


def test_lock_on_something_that_is_no_directory(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("x")
    with pytest.raises(StorageError, match="cannot use the data directory"):
        DataLock(tmp_path / "file")


def test_node_id(tmp_path: Path) -> None:
    assert node_id_of(tmp_path, "given") == "given"
    assert list(tmp_path.iterdir()) == []
    made = node_id_of(tmp_path, "")
    assert node_id_of(tmp_path, "") == made
    assert (tmp_path / "node-id").stat().st_mode & 0o777 == 0o600
    (tmp_path / "node-id").write_bytes(b"\xff")
    with pytest.raises(StorageError, match="cannot read"):
        node_id_of(tmp_path, "")


async def test_the_directory_is_free_again_when_the_storage_has_stopped(tmp_path: Path) -> None:
    surroundings = BackendContext((("127.0.0.1", 0),), "127.0.0.1:1", "http://127.0.0.1:2", "1")
    storage = RaftConfig(tmp_path / "data").open(surroundings)
    with pytest.raises(StorageError, match="in use by another holdfast process"):
        RaftConfig(tmp_path / "data").open(surroundings)
    await storage.stop()
    await storage.stop()
    (tmp_path / "data" / "node-id").write_bytes(b"\xff")
    with pytest.raises(StorageError, match="cannot read"):  # a failed start releases the lock too
        RaftConfig(tmp_path / "data").open(surroundings)
    DataLock(tmp_path / "data").release()
