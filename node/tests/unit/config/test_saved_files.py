# SPDX-License-Identifier: Apache-2.0
"""Tests of certificates and seal keys in the forms in which people save them."""

from __future__ import annotations

import os
import ssl
import textwrap
from collections.abc import Callable
from pathlib import Path

import pytest

from holdfast import pem
from holdfast.remote.client import TlsMaterial
from holdfast.seals.secret_source import SecretSource
from holdfast.seals.static import Source
from tests.certificates import chain

JOINED: dict[str, Callable[[list[str]], bytes]] = {
    "marks": lambda texts: b"".join(text.replace("\n", "\r\n").encode("utf-8-sig") for text in texts),
    "UTF-16": lambda texts: b"".join(text.encode("utf-16") for text in texts),
    "comments": lambda texts: "".join(f"# Zürich\n{text}" for text in texts).encode("latin-1"),
    "no line end": lambda texts: "".join(text.strip() for text in texts).encode(),
    "indented": lambda texts: textwrap.indent("".join(texts), "  ").encode(),
}


@pytest.mark.parametrize("form", JOINED)
def test_every_ca_of_a_file_is_trusted(tmp_path: Path, form: str) -> None:
    root, middle, _server = chain(tmp_path)
    path = tmp_path / "cas"
    path.write_bytes(JOINED[form]([root.pem, middle.pem]))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    pem.load_cas(context, str(path))
    assert len(context.get_ca_certs()) == 2
    assert len(TlsMaterial(pem.read(path)).context().get_ca_certs()) == 2


def test_the_copy_of_a_key_stays_in_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(os, "memfd_create", raising=False)
    (tmp_path / "key").write_text("a note\n-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n")
    with pem._blocks_of(str(tmp_path / "key"), pem.KEY) as path:
        assert str(Path(path).readlink()).startswith("/memfd:")


def test_a_ca_that_is_commented_out_is_not_read(tmp_path: Path) -> None:
    root, middle, _server = chain(tmp_path)
    assert pem.only(f"#{root.pem}{middle.pem}") == middle.pem


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_seal_key_may_have_a_byte_order_mark(tmp_path: Path, encoding: str) -> None:
    key = bytes(range(32))
    (tmp_path / "key").write_text(f"{key.hex()}\r\n", encoding=encoding)
    assert Source("id", SecretSource(f"file://{tmp_path}/key", {}), "").read() == key
