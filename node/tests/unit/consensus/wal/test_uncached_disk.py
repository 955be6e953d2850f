# SPDX-License-Identifier: Apache-2.0
"""Tests of reading files without the page cache."""

from __future__ import annotations

import errno
import os
import random
from pathlib import Path
from typing import Any

import pytest

from holdfast.consensus.wal.uncached_disk import UncachedDisk


@pytest.mark.parametrize("has_direct_io", [True, False])
def test_every_read_bypasses_or_evicts_the_cache(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, has_direct_io: bool
) -> None:
    content = random.Random(1).randbytes(200_001)
    (tmp_path / "file").write_bytes(content)
    real_open, calls = os.open, []

    def open_file(path: Any, flags: int) -> int:
        if flags & os.O_DIRECT and not has_direct_io:
            raise OSError(errno.EINVAL, "Invalid argument")
        calls.append("direct" if flags & os.O_DIRECT else "cached")
        return real_open(path, flags & ~os.O_DIRECT)  # the file system of this test may not support it

    disk = UncachedDisk(tmp_path)
    assert disk.read("file", 7, 70_000) == content[7:70_007]
    with monkeypatch.context() as patch:
        patch.setattr(os, "open", open_file)
        patch.setattr(os, "posix_fadvise", lambda *_: calls.append("evicted"))
        assert disk.read("file") == content
        assert disk.read("file", 199_999, 10) == content[-2:]
        assert disk.read("file", len(content), 10) == b""
    assert calls == (["direct"] if has_direct_io else ["cached", "evicted"]) * 2


def test_a_pipe_in_place_of_a_file_does_not_block(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "file")
    with pytest.raises(OSError, match="Not a regular file"):
        UncachedDisk(tmp_path).read("file")
