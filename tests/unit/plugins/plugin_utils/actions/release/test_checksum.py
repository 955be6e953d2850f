# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that holdfast_release_checksum accepts the same formats as get_url."""

from __future__ import annotations

import hashlib
import pathlib
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release.checksum import verify

RIGHT, WRONG = (hashlib.sha256(content).hexdigest() for content in (b"release", b"other"))


@pytest.mark.parametrize(
    ("checksum", "listed", "error"),
    [
        (f"sha256:{RIGHT}", "", ""),
        (f"SHA256: {RIGHT.upper()}\n", "", ""),
        (f"sha512:{hashlib.sha512(b'release').hexdigest()}", "", ""),
        ("sha256:URL", f"{RIGHT}\n", ""),
        ("sha256:URL", f"{WRONG}  bao.zip.sig\r\n{RIGHT}  bao.zip\r\n", ""),
        ("sha256:URL", f"{RIGHT} *./bao.zip\n", ""),
        ("sha256:URL", f"SHA256 (bao.zip) = {RIGHT}\n", ""),
        (f"sha256:{WRONG}", "", f"is {RIGHT}, not {WRONG}"),
        ("sha256:URL", f"{WRONG}  bao.zip\n", f"is {RIGHT}, not {WRONG}"),
        ("sha256:URL", f"{RIGHT}  vault.zip\n", "has no checksum for bao.zip"),
        ("sha256:URL.missing", "", "the checksum file cannot be downloaded"),
        (RIGHT, "", ""),
        (WRONG, "", f"is {RIGHT}, not {WRONG}"),
        (RIGHT[:40], "", "names no known algorithm"),
        (f"sha256:{RIGHT[:-1]}", "", "must have 64 hexadecimal digits"),
    ],
)
def test_the_checksum_is_verified(tmp_path: pathlib.Path, checksum: str, listed: str, error: str) -> None:
    (tmp_path / "bao.zip").write_bytes(b"release")
    (tmp_path / "sums").write_text(listed)
    arguments = (str(tmp_path / "bao.zip"), checksum.replace("URL", (tmp_path / "sums").as_uri()))
    if error:
        with pytest.raises(RaftError, match=f"^holdfast_release_checksum: .*{error}.*Nothing was changed$"):
            verify(*arguments)
    else:
        verify(*arguments)


def test_an_algorithm_that_fips_mode_forbids_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(hashlib, "new", mock.Mock(side_effect=ValueError("unsupported")))
    with pytest.raises(RaftError, match="forbids md5, as in FIPS mode; use a sha256 checksum"):
        verify("bao.zip", f"md5:{RIGHT[:32]}")
