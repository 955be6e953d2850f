# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of snapshot file validation, with a real OpenBao snapshot and damaged copies."""

from __future__ import annotations

import base64
import bz2
import gzip
import io
import lzma
import pathlib
import shutil
import subprocess
import tarfile
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ArchiveError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.archive import MEMBERS, as_saved, check
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import archive

REAL = pathlib.Path(__file__).parents[3] / "fixtures" / "openbao-2.6.2.snap"


def members() -> dict[str, bytes]:
    with tarfile.open(REAL) as tar:
        return {member.name: tar.extractfile(member).read() for member in tar}  # type: ignore[union-attr]


def packed(parts: dict[str, bytes]) -> bytes:
    out = io.BytesIO()
    with gzip.GzipFile(fileobj=out, mode="wb") as stream, tarfile.open(fileobj=stream, mode="w") as tar:
        for name, data in parts.items():
            info = tarfile.TarInfo(name)
            info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
    return out.getvalue()


def test_a_real_snapshot_is_valid() -> None:
    found = check(str(REAL))
    assert found.index > 0
    assert found.term > 0
    assert found.size == len(members()["state.bin"])
    assert found.servers == ("raft1", "raft2", "raft3")


def test_a_generated_snapshot_is_valid(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "a.snap"
    path.write_bytes(archive(b"state", "key", index=9))
    assert (check(str(path)).index, check(str(path)).size) == (9, 5)


def test_checksums_may_be_in_any_order(tmp_path: pathlib.Path) -> None:
    """OpenBao orders the lines differently in each archive, and differently again in the sealed copy."""
    path, parts = tmp_path / "turned.snap", members()
    turned = b"".join(reversed(parts["SHA256SUMS"].splitlines(keepends=True)))
    assert turned != parts["SHA256SUMS"]
    path.write_bytes(packed({**parts, "SHA256SUMS": turned}))
    assert check(str(path)) == check(str(REAL))


@pytest.mark.parametrize(
    "change",
    [
        gzip.compress,
        lambda data: gzip.compress(gzip.compress(data)),
        pytest.param(
            bz2.compress, marks=pytest.mark.skipif(not shutil.which("bzip2"), reason="bzip2 is not installed")
        ),
        pytest.param(
            lambda data: gzip.compress(lzma.compress(data)),
            marks=pytest.mark.skipif(not shutil.which("xz"), reason="xz is not installed"),
        ),
        base64.b64encode,
        gzip.decompress,
    ],
    ids=["gzip", "gzip twice", "bzip2", "xz, gzip", "base64", "unpacked"],
)
def test_a_recompressed_or_decompressed_snapshot_is_reported(
    tmp_path: pathlib.Path, change: t.Callable[[bytes], bytes]
) -> None:
    """The error includes the command that repairs the file."""
    path = tmp_path / "a b.snap"
    path.write_bytes(change(REAL.read_bytes()))
    with pytest.raises(ArchiveError, match=f"^{path} ") as caught:
        check(str(path))
    subprocess.run(str(caught.value).split(": ", 1)[1].split(", and")[0], shell=True, check=True)
    assert check(f"{path}.snap") == check(str(REAL))


@pytest.mark.parametrize(
    "change",
    [gzip.compress, lambda data: gzip.compress(gzip.compress(data)), gzip.decompress],
    ids=["gzip", "gzip twice", "unpacked"],
)
def test_gzip_changes_in_transit_are_undone(tmp_path: pathlib.Path, change: t.Callable[[bytes], bytes]) -> None:
    path = tmp_path / "a.snap"
    path.write_bytes(change(REAL.read_bytes()))
    with as_saved(str(path)) as file:
        assert check(file) == check(str(REAL))
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize(
    "content", [REAL.read_bytes(), b"", b"no snapshot", gzip.compress(gzip.compress(b"0" * 10**8))[:5000]]
)
def test_any_other_file_is_read_as_it_is(tmp_path: pathlib.Path, content: bytes) -> None:
    path = tmp_path / "a.snap"
    path.write_bytes(content)
    with as_saved(str(path)) as file:
        assert file == str(path)


def test_a_repacked_archive_with_other_member_names_is_refused(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "a.snap"
    path.write_bytes(packed({f"./{name}": data for name, data in members().items()}))
    with pytest.raises(ArchiveError, match=r"tar -czf NEW meta\.json state\.bin SHA256SUMS SHA256SUMS\.sealed"):
        check(str(path))


def test_a_snapshot_inside_another_archive_is_refused(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "backup.tgz"
    path.write_bytes(packed({"monday.snap": REAL.read_bytes()}))
    with pytest.raises(
        ArchiveError, match=r"unexpected member 'monday.snap'. If that member is the snapshot, unpack it: tar -xf "
    ):
        check(str(path))


def test_a_truncated_snapshot_is_refused(tmp_path: pathlib.Path) -> None:
    """OpenBao accepts a file without its last byte, but a long-term backup must be complete."""
    path, data = tmp_path / "cut.snap", REAL.read_bytes()
    for length in [*range(0, len(data), 997), *range(len(data) - 20, len(data))]:
        path.write_bytes(data[:length])
        with pytest.raises(ArchiveError):
            check(str(path))


def test_corrupted_bytes_are_detected(tmp_path: pathlib.Path) -> None:
    path, data = tmp_path / "bad.snap", bytearray(REAL.read_bytes())
    for position in range(20, len(data), 1499):
        damaged = bytearray(data)
        damaged[position] ^= 0x55
        path.write_bytes(bytes(damaged))
        with pytest.raises(ArchiveError):
            check(str(path))


@pytest.mark.parametrize("name", MEMBERS)
def test_a_missing_archive_member_is_reported(tmp_path: pathlib.Path, name: str) -> None:
    path = tmp_path / "less.snap"
    path.write_bytes(packed({key: value for key, value in members().items() if key != name}))
    with pytest.raises(ArchiveError, match=name):
        check(str(path))


def test_unexpected_archive_contents_are_refused(tmp_path: pathlib.Path) -> None:
    path, parts = tmp_path / "more.snap", members()
    path.write_bytes(packed({**parts, "../evil": b"x"}))
    with pytest.raises(ArchiveError, match="unexpected member"):
        check(str(path))
    path.write_bytes(packed({**parts, "state.bin": parts["state.bin"] + b"x"}))
    with pytest.raises(ArchiveError, match=r"hash of state\.bin"):
        check(str(path))
    path.write_bytes(packed({**parts, "SHA256SUMS.sealed": b""}))
    with pytest.raises(ArchiveError, match=r"SHA256SUMS\.sealed"):
        check(str(path))
    path.write_bytes(packed({**parts, "meta.json": b"x" * 9000}))
    with pytest.raises(ArchiveError, match="larger than"):
        check(str(path))


@pytest.mark.parametrize(
    "content", [b"", b"garbage", gzip.compress(b"no tar")], ids=["empty", "garbage", "gzip of no tar"]
)
def test_a_file_that_is_not_an_archive_is_refused(tmp_path: pathlib.Path, content: bytes) -> None:
    path = tmp_path / "none.snap"
    path.write_bytes(content)
    with pytest.raises(ArchiveError):
        check(str(path))
    with pytest.raises(ArchiveError, match="No such file"):
        check(str(tmp_path / "absent"))
