# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how the controller reads certificates and keys in the forms in which people save them."""

from __future__ import annotations

import json
import pathlib
import ssl
import textwrap
import typing as t

import pytest
from ansible.parsing.dataloader import DataLoader
from cryptography.hazmat.primitives import serialization
from framework.intermediates import Issued

from ansible_collections.holdfast.raft.plugins.module_utils._base import pem
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import access
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki.certificate import load_certificate
from ansible_collections.holdfast.raft.plugins.module_utils._http import tls
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role.node_secrets import read_pem
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

ROOT = Issued("root")
MIDDLE = Issued("intermediate", ROOT)
SERVER = Issued("n1", MIDDLE, is_ca=False)
# Ways in which several files become one.
JOINED: dict[str, t.Callable[[list[str]], bytes]] = {
    "marks": lambda texts: b"".join(text.replace("\n", "\r\n").encode("utf-8-sig") for text in texts),
    "UTF-16": lambda texts: b"".join(text.encode("utf-16") for text in texts),
    "comments": lambda texts: "".join(f"# Zürich\n{text}" for text in texts).encode(),
    "Latin-1": lambda texts: "".join(f"subject=Zürich\n{text}" for text in texts).encode("latin-1"),
    "no line end": lambda texts: "".join(text.strip() for text in texts).encode(),
    "indented": lambda texts: textwrap.indent("".join(texts), "  ").encode(),
    "folded": lambda texts: "".join(texts).replace("\n", " ").encode(),
}


def read(path: pathlib.Path, name: str) -> str:
    return read_pem(DataLoader(), {f"{name}_src": str(path), f"{name}_content": ""}, name, False)


@pytest.mark.parametrize("form", JOINED)
def test_only_the_blocks_go_to_a_server_or_to_openssl(tmp_path: pathlib.Path, form: str) -> None:
    path = tmp_path / "file"
    path.write_bytes(JOINED[form]([SERVER.pem, MIDDLE.pem, SERVER.key_pem, ROOT.pem]))
    assert read(path, "tls_cert") == read(path, "tls_ca") == SERVER.pem + MIDDLE.pem + ROOT.pem
    assert read(path, "tls_key") == SERVER.key_pem
    context = tls.verifying_context()
    tls.trust(context, str(path), None, str)
    tls.identify(context, str(path), None)
    assert len(context.get_ca_certs()) == 2
    assert pem.is_misread_by_go(str(path)) == (form not in ("comments", "Latin-1"))


def test_a_clean_file_keeps_its_bytes(tmp_path: pathlib.Path) -> None:
    body = "\n".join(textwrap.wrap("".join(ROOT.pem.splitlines()[1:-1]), 76))
    for text in (ROOT.pem.strip(), f"{ROOT.pem}\n{MIDDLE.pem}\n", f"{ssl.PEM_HEADER}\n{body}\n{ssl.PEM_FOOTER}\n"):
        (tmp_path / "file").write_text(text)
        assert read(tmp_path / "file", "tls_ca") == text


def test_a_ca_that_is_commented_out_is_not_trusted() -> None:
    assert pem.only(f"#{ROOT.pem}{MIDDLE.pem}") == MIDDLE.pem


@pytest.mark.parametrize(
    ("name", "text", "reason"),
    [
        ("tls_cert", SERVER.pem + MIDDLE.pem[:300], "is damaged"),
        ("tls_cert", SERVER.key_pem, "has a key, but no certificate"),
        ("tls_key", SERVER.pem, "has a certificate, but no key"),
        ("tls_ca", ROOT.pem.replace("CERTIFICATE", "TRUSTED CERTIFICATE"), "has trust settings"),
        ("tls_cert", "", "is empty"),
    ],
    ids=["cut off", "key", "certificate", "trusted", "empty"],
)
def test_an_unusable_file_is_named_with_the_cause(tmp_path: pathlib.Path, name: str, text: str, reason: str) -> None:
    (tmp_path / "file").write_text(text, encoding="utf-16")
    with pytest.raises(RaftError, match=f"{tmp_path}/file {reason}"):
        read(tmp_path / "file", name)


@pytest.mark.parametrize("dry", [True, False])
def test_a_der_certificate_is_refused_with_a_conversion_command(tmp_path: pathlib.Path, dry: bool) -> None:
    run_module(holdfast_pki.main, {"path": str(tmp_path), "servers": [{"host": "n1", "names": ["DNS:n1"]}]})
    certificate = load_certificate(str(tmp_path / "n1.pem"))
    assert certificate is not None
    path = tmp_path / "n 1.cer"
    path.write_bytes(certificate.public_bytes(serialization.Encoding.DER))
    options = {"tls_cert_src": str(path), "tls_cert_content": ""}
    with pytest.raises(RaftError, match=f"is DER: openssl x509 -inform DER -in '{path}' -out NEW. Nothing was changed"):
        read_pem(DataLoader(), options, "tls_cert", dry)


@pytest.mark.parametrize("option", ["listener_settings", "seal"])
def test_a_file_on_the_host_that_openbao_would_misread_is_refused(tmp_path: pathlib.Path, option: str) -> None:
    path = tmp_path / "ca.pem"
    options = {
        "listener_settings": {"tls_client_ca_file": str(path)} if option == "listener_settings" else {},
        "seal": json.dumps({"transit": {"tls_ca_cert": str(path)}} if option == "seal" else {}),
        "_given": {"tls": True},
        **{"settings": {}, "hcl": "", "retry_join": [], "storage": "raft"},
    }
    path.write_text(f"# Zürich\n{ROOT.pem}", encoding="utf-8")
    assert not list(access._misread(options))
    path.write_text(ROOT.pem, encoding="utf-8-sig")
    (error,) = access._misread(options)
    assert error.startswith(f"{option}: {path} has a byte order mark")


def test_a_dry_run_passes_a_damaged_certificate_that_the_run_may_issue_again(tmp_path: pathlib.Path) -> None:
    (tmp_path / "file").write_text(SERVER.pem[:300])
    assert read_pem(DataLoader(), {"tls_cert_src": f"{tmp_path}/file", "tls_cert_content": ""}, "tls_cert", True) == ""
