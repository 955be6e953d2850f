# SPDX-License-Identifier: Apache-2.0
"""Tests of snapshots that a backup job, a download or an archiver has repacked."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import os
import shutil
import subprocess
import tarfile
import tracemalloc
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from holdfast.cli.snapshot import snapshot
from holdfast.snapshot.archive import SnapshotError
from holdfast.snapshot.inspect import pieces_of, verify
from holdfast.snapshot.packed import as_saved

Change = Callable[[bytes], bytes]


def tar_with(name: str, data: bytes) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:gz") as tar:
        info = tarfile.TarInfo(name)
        info.size = len(data)
        tar.addfile(info, io.BytesIO(data))
    return out.getvalue()


def other_names(data: bytes) -> bytes:
    """Return the archive with the member names that `tar -czf` produces from a directory."""
    out = io.BytesIO()
    with tarfile.open(fileobj=io.BytesIO(data)) as old, tarfile.open(fileobj=out, mode="w:gz") as new:
        for member in old:
            content = old.extractfile(member)
            member.name = f"./{member.name}"
            new.addfile(member, content)
    return out.getvalue()


@pytest.mark.parametrize(
    "change",
    [
        gzip.compress,
        lambda data: gzip.compress(gzip.compress(data)),
        gzip.decompress,
    ],
    ids=["again", "twice", "unpacked"],
)
def test_repacked_snapshots_are_read(tmp_path: Path, real_archive: bytes, change: Change) -> None:
    path = tmp_path / "a.snap"
    path.write_bytes(change(real_archive))
    shown = CliRunner().invoke(snapshot, ["inspect", str(path)])
    assert shown.exit_code == 0, shown.output
    with path.open("rb") as file:
        found = as_saved(str(path), file)
        length = found.seek(0, os.SEEK_END)
        found.seek(0)
        sent = found.read()
    assert len(sent) == length
    assert verify(iter([sent])) == verify(iter([real_archive])), "what a server gets is one gzip stream of one tar"


def test_other_files_are_passed_through_unchanged(tmp_path: Path, real_archive: bytes) -> None:
    path = tmp_path / "a.snap"
    for content in (real_archive, real_archive[:100], b"", b"rubbish", gzip.compress(b"rubbish")):
        path.write_bytes(content)
        with path.open("rb") as file:
            assert as_saved(str(path), file) is file
            assert file.read() == content


def needs(program: str) -> pytest.MarkDecorator:
    return pytest.mark.skipif(shutil.which(program) is None, reason=f"{program} is not installed")


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(bz2.compress, marks=needs("bzip2")),
        pytest.param(lzma.compress, marks=needs("xz")),
        pytest.param(lambda data: gzip.compress(lzma.compress(data)), marks=needs("xz")),
        lambda data: tar_with("a.snap", data),
    ],
    ids=["bzip2", "xz", "xz, gzip", "tar"],
)
def test_the_error_suggests_a_working_unpack_command(tmp_path: Path, real_archive: bytes, change: Change) -> None:
    path = tmp_path / "my backup"
    path.write_bytes(change(real_archive))
    said = CliRunner().invoke(snapshot, ["verify", str(path)]).output
    assert said.startswith((f"Error: {path}: the snapshot was compressed", f"Error: {path}: the file is a tar"))
    subprocess.run(said.strip().partition("unpack it: ")[2], shell=True, check=True, cwd=tmp_path)
    path.unlink()
    (cured,) = tmp_path.iterdir()
    assert cured.read_bytes() == real_archive


def test_other_member_names_are_refused_with_a_repack_command(tmp_path: Path, real_archive: bytes) -> None:
    path = tmp_path / "a.snap"
    path.write_bytes(other_names(real_archive))
    with (
        path.open("rb") as file,
        pytest.raises(SnapshotError, match=r"tar -czf NEW meta\.json state\.bin SHA256SUMS SHA"),
    ):
        as_saved(str(path), file)


def test_damage_is_found_below_another_layer(tmp_path: Path, real_archive: bytes) -> None:
    path, packed = tmp_path / "a.snap", gzip.compress(real_archive)
    for content in (packed[:-1], packed[:-5000], packed[:-8] + bytes(8), gzip.decompress(real_archive)[:-5000]):
        path.write_bytes(content)
        with path.open("rb") as file, pytest.raises(SnapshotError):
            verify(pieces_of(as_saved(str(path), file)))


def test_a_decompression_bomb_is_not_loaded_into_memory(tmp_path: Path) -> None:
    path = tmp_path / "bomb"
    path.write_bytes(gzip.compress(gzip.compress(bytes(64 * 1024 * 1024))))
    tracemalloc.start()
    try:
        with path.open("rb") as file, pytest.raises(SnapshotError):
            verify(pieces_of(as_saved(str(path), file)))
        assert tracemalloc.get_traced_memory()[1] < 8 * 1024 * 1024
    finally:
        tracemalloc.stop()
