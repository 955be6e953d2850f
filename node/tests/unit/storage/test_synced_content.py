# SPDX-License-Identifier: Apache-2.0
"""Tests that each writer of a whole file has written all of it when it syncs."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from holdfast.cli import snapshot
from holdfast.consensus.transport import credentials
from holdfast.state import files
from holdfast.storage import directory


def save_snapshot(folder: Path) -> None:
    with snapshot.replacing(folder / "a.snap") as file:
        file.write(b"state")


WRITERS: dict[str, Callable[[Path], object]] = {
    "snapshot": save_snapshot,
    "credentials": lambda folder: credentials._write(folder, "key", "text"),
    "state": lambda folder: files.write(folder / "state", [("key", (b"value", 1))]),
    "node ID": lambda folder: directory.node_id_of(folder, ""),
}


@pytest.mark.parametrize("writer", WRITERS)
def test_a_file_is_complete_at_its_sync(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, writer: str) -> None:
    synced: dict[int, list[bytes]] = {}

    def record(descriptor: int) -> None:
        synced[os.fstat(descriptor).st_ino] = [path.read_bytes() for path in tmp_path.iterdir()]

    monkeypatch.setattr(os, "fsync", record)
    WRITERS[writer](tmp_path)
    (file,) = tmp_path.iterdir()
    assert synced[file.stat().st_ino] == [file.read_bytes()] != [b""]
