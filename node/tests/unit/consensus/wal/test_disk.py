# SPDX-License-Identifier: Apache-2.0
"""The Disk port on a real directory."""

from __future__ import annotations

import os
import threading
from pathlib import Path

import pytest

from holdfast.consensus.wal import disk as disk_module
from holdfast.consensus.wal.disk import FileDisk


def test_a_large_file_is_unlinked_at_once_and_freed_in_steps(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(disk_module, "_TRUNCATE_STEP_BYTES", 1000)
    sizes: list[int] = []
    real = os.ftruncate

    def truncate(fd: int, size: int) -> None:
        sizes.append(size)
        real(fd, size)

    monkeypatch.setattr(os, "ftruncate", truncate)
    disk = FileDisk(tmp_path)
    disk.create("big", 0)
    disk.write("big", 0, bytes(4500))
    before = set(os.listdir("/proc/self/fd"))
    disk.remove("big")
    assert disk.list() == []
    disk.create("big", 10)  # the name is free
    for thread in [t for t in threading.enumerate() if t.name == "remove"]:
        thread.join(10)
    assert sizes == [3500, 2500, 1500, 500]
    assert disk.size("big") == 10
    assert len(set(os.listdir("/proc/self/fd"))) <= len(before)
    disk.remove("big")
    disk.remove("big")
    disk.close()


def test_an_enospc_while_creating_leaves_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "posix_fallocate", full)
    disk = FileDisk(tmp_path)
    with pytest.raises(OSError, match="No space"):
        disk.create("a", 100)
    assert disk.list() == []


def test_a_large_file_is_removed_even_if_no_thread_can_be_started(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Briefly reaching the process limit must not stop Raft."""
    disk = FileDisk(tmp_path)
    disk.create("snap", 40 * 1024 * 1024)

    def refuse(_: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(threading.Thread, "start", refuse)
    disk.remove("snap")
    assert not list(tmp_path.iterdir())
