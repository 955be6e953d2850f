# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that release files are identified without running them, and that invalid ones produce a clear error."""

from __future__ import annotations

import hashlib
import pathlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.release import is_release, read
from ansible_collections.holdfast.raft.tests.unit.plugins.releases import AARCH64, packed, program

BAO, VAULT = program(), program("github.com/hashicorp/vault", "2.0.1")
MORE = {"README.md": b"about bao", "usr/share/doc/bao": b"a page"}


@pytest.mark.parametrize(
    ("name", "inside", "content", "found"),
    [
        ("bao_2.6.2_Linux_x86_64.tar.gz", "bao", BAO, ("OpenBao", "2.6.2", "x86_64")),
        ("bao_2.6.2_Linux_arm64.tar.gz", "bao", program(processor=AARCH64), ("OpenBao", "2.6.2", "aarch64")),
        ("openbao_2.6.2_linux_amd64.deb", "./usr/bin/bao", BAO, ("OpenBao", "2.6.2", "x86_64")),
        ("vault_2.0.1_linux_amd64.zip", "vault", VAULT, ("Vault", "2.0.1", "x86_64")),
        ("vault_2.0.1+ent_linux_amd64.zip", "vault", VAULT, ("Vault", "2.0.1+ent", "x86_64")),
        ("vault_2.0.1-1_amd64.deb", "usr/bin/vault", VAULT, ("Vault", "2.0.1-1", "x86_64")),
    ],
)
def test_a_release_file_is_identified_and_extracted(
    tmp_path: pathlib.Path, name: str, inside: str, content: bytes, found: tuple[str, ...]
) -> None:
    path = packed(tmp_path / name, {**MORE, inside: content, "LICENSE": b"words"})
    target = tmp_path / "program"
    assert is_release(str(path))
    assert read(str(path), str(target)) == (*found, hashlib.sha256(content).hexdigest())
    assert target.read_bytes() == content


@pytest.mark.parametrize(
    ("name", "files", "says"),
    [
        (
            "release.tar.gz",
            {"bao": BAO},
            "the name of {} does not say the version: rename the file to its original name",
        ),
        ("bao_2.6.3_Linux_x86_64.tar.gz", {"bao": BAO}, "{} holds a program bao that is not OpenBao 2.6.3"),
        ("vault_2.6.2_linux_amd64.zip", {"vault": BAO}, "{} holds a program vault that is not Vault 2.6.2"),
        ("bao_2.6.2_Darwin_arm64.tar.gz", {"bao": b"\xcf\xfa\xed\xfe" + BAO}, "{} holds no server for Linux"),
        ("other_1.0.0_linux.zip", {"consul": BAO}, "{} holds no server for Linux"),
    ],
)
def test_a_file_that_is_not_a_release_is_refused(
    tmp_path: pathlib.Path, name: str, files: dict[str, bytes], says: str
) -> None:
    path = packed(tmp_path / name, files)
    with pytest.raises(RaftError) as refused:
        read(str(path))
    assert str(refused.value).startswith(says.format(path))


@pytest.mark.parametrize(
    "name", ["bao_2.6.2_Linux_x86_64.tar.gz", "openbao_2.6.2_linux_amd64.deb", "bao_2.6.2_linux_amd64.zip"]
)
@pytest.mark.parametrize("damage", ["cut off", "another byte", "another file"])
def test_a_damaged_file_is_refused(tmp_path: pathlib.Path, name: str, damage: str) -> None:
    path = packed(tmp_path / name, {"usr/bin/bao": BAO})
    whole = path.read_bytes()
    middle = len(whole) // 2
    changed = {
        "cut off": whole[:middle],
        "another byte": whole[:middle] + bytes([whole[middle] ^ 1]) + whole[middle + 1 :],
    }
    path.write_bytes(changed.get(damage, b"<html>not found</html>"))
    with pytest.raises(RaftError, match=r"is damaged, or is not a release file .*: fetch it again"):
        read(str(path))


def test_a_zstd_package_is_refused(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "vault_2.0.1-1_amd64.deb"
    path.write_bytes(b"!<arch>\n" + f"{'data.tar.zst':<48}{8:<10}`\n".encode() + b"\x28\xb5\x2f\xfd1234")
    with pytest.raises(RaftError, match="is packed with zstd, which Python cannot read"):
        read(str(path))


def test_a_missing_file_is_reported(tmp_path: pathlib.Path) -> None:
    with pytest.raises(RaftError, match="/nothing cannot be read: No such file or directory"):
        read(str(tmp_path / "nothing"))


def test_the_holdfast_archive_is_not_a_release_file(tmp_path: pathlib.Path) -> None:
    assert not is_release(str(packed(tmp_path / "holdfast-node.tar.gz", {"install.py": b"", "wheels/a.whl": b""})))


def test_an_rpm_is_not_called_damaged(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "openbao_2.6.2_linux_amd64.rpm"
    path.write_bytes(b"\xed\xab\xee\xdb" + bytes(200))
    with pytest.raises(RaftError, match=r"is an rpm package.*fetch the \.tar\.gz or \.zip"):
        read(str(path))
