# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of public keys and messages in GnuPG's formats. tests/playbooks/test_key_holders.py uses GnuPG itself."""

from __future__ import annotations

import base64
import pathlib
import textwrap

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import pgp

BINARY = bytes([0x98, 0x33]) + bytes(range(200))
TEXT = base64.b64encode(BINARY).decode()
ARMOURED = "\n".join(
    [
        "-----BEGIN PGP PUBLIC KEY BLOCK-----",
        "Comment: ann",
        "",
        *textwrap.wrap(TEXT, 64),
        "=aBcD",
        "-----END PGP PUBLIC KEY BLOCK-----",
    ]
)


@pytest.mark.parametrize(
    "content",
    [
        BINARY,
        ARMOURED.replace("\n", "\r\n").encode(),
        *(f"{text}\n".encode(codec) for text in (TEXT, ARMOURED) for codec in ("utf-8", "utf-8-sig", "utf-16")),
    ],
)
def test_a_public_key_is_read(tmp_path: pathlib.Path, content: bytes) -> None:
    (tmp_path / "ann.asc").write_bytes(content)
    assert pgp.public_key(str(tmp_path / "ann.asc")) == TEXT


@pytest.mark.parametrize(
    "content", [b"", b"ann", b"ssh-ed25519 AAAAC3 ann", ARMOURED.replace("PUBLIC KEY BLOCK", "MESSAGE").encode()]
)
def test_an_invalid_public_key_is_refused(tmp_path: pathlib.Path, content: bytes) -> None:
    (tmp_path / "ann.asc").write_bytes(content)
    with pytest.raises(KeyStoreError, match=r"ann\.asc is not a public PGP key: write one with gpg --export"):
        pgp.public_key(str(tmp_path / "ann.asc"))


def test_a_share_is_a_file_of_its_own(tmp_path: pathlib.Path) -> None:
    (path,) = pgp.write(str(tmp_path / "shares"), ["keys/ann.gpg"], [TEXT])
    content = pathlib.Path(path).read_bytes()
    assert (pathlib.Path(path).name, pathlib.Path(path).stat().st_mode & 0o777) == ("ann.asc", 0o600)
    assert pgp.is_message(content)
    assert b"\n=" in content, "the checksum, without which GnuPG reads only some"
    assert pgp._crc24(b"123456789") == 0x21CF02, "the usual check value of CRC-24/OPENPGP"
    assert not pgp.is_message(TEXT.encode())
    assert TEXT in content.decode().replace("\n", "")
    assert pgp.is_message(content.decode().encode("utf-16"))
    with pytest.raises(FileExistsError):
        pgp.write(str(tmp_path / "shares"), ["other/ann.asc"], [TEXT])


@pytest.mark.parametrize(
    ("keys", "names"),
    [
        (["keys/ann.gpg", "keys/bob.asc"], ["ann.asc", "bob.asc"]),
        (["ann/key.asc", "bob/key.asc", "/k/carl.asc"], ["ann-key.asc", "bob-key.asc", "k-carl.asc"]),
        (["keys/ann.asc", "keys/ann.gpg"], ["1-ann.asc", "2-ann.asc"]),
        (["ann.asc", "ann.asc", "bob.asc"], ["1-ann.asc", "2-ann.asc", "3-bob.asc"]),
    ],
)
def test_every_share_has_a_file_of_its_own(tmp_path: pathlib.Path, keys: list[str], names: list[str]) -> None:
    """This holds even if several key holders' public key files have the same name."""
    written = pgp.write(str(tmp_path / "shares"), keys, [TEXT] * len(keys))
    assert [pathlib.Path(path).name for path in written] == names
    assert sorted(path.name for path in (tmp_path / "shares").iterdir()) == sorted(names)
