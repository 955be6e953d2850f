# SPDX-License-Identifier: Apache-2.0
"""Tests of files and standard input in the encodings of Windows editors and of PowerShell."""

from __future__ import annotations

import base64
import io
from pathlib import Path
from typing import Any

import click
import pytest
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7

from holdfast.cli import pairs, policies, raft, root_token, shares, stdio
from holdfast.cli.client import Settings
from tests.cert_logins import CRL, ROOT

every_encoding = pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])


def save(directory: Path, text: str, encoding: str) -> Path:
    """Write a file with a byte order mark and the line ends of Windows."""
    path = directory / "file"
    path.write_text("\ufeff" + text, encoding=encoding, newline="\r\n")
    return path


def pipe(monkeypatch: pytest.MonkeyPatch, path: Path) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(path.read_bytes())))


@every_encoding
def test_a_json_object_is_decoded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, encoding: str) -> None:
    path = save(tmp_path, '{"name": "Zoë"}\n', encoding)
    pipe(monkeypatch, path)
    assert pairs.parse([f"@{path}"]) == pairs.parse(["-"]) == {"name": "Zoë"}


@pytest.mark.parametrize(
    ("encoding", "value", "warning"),
    [
        ("utf-8", "\ufeffZoë\r\n", "byte order mark"),  # A stored file must come back unchanged.
        ("utf-16-le", "Zoë\r\n", "UTF-16"),
        ("utf-16-be", "Zoë\r\n", "UTF-16"),
    ],
)
def test_a_value_is_sent_with_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], encoding: str, value: str, warning: str
) -> None:
    path = save(tmp_path, "Zoë\n", encoding)
    assert pairs.parse([f"name=@{path}"]) == {"name": value}
    assert warning in capsys.readouterr().err


@pytest.mark.parametrize("content", [b"\xff\xfea", b"\xff\xfe\x01\x00", b"\xfe\xff\xd8\x00", "a".encode("utf-32")])
def test_other_data_is_not_mistaken_for_utf16(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "file").write_bytes(content)
    with pytest.raises(click.ClickException, match="is not text"):
        pairs.parse([f"key=@{tmp_path}/file"])


@every_encoding
def test_a_policy_is_decoded(tmp_path: Path, encoding: str) -> None:
    policy = 'path "a" {\n  capabilities = ["read"]\n}\n'
    path = save(tmp_path, policy, encoding)
    policies.fmt.main([str(path)], standalone_mode=False)
    assert path.read_bytes() == policy.encode()


@every_encoding
def test_a_line_of_standard_input_is_decoded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, encoding: str) -> None:
    pipe(monkeypatch, save(tmp_path, "first\nsecond\n", encoding))
    assert stdio.read_line() == "first"


@every_encoding
def test_key_files_are_decoded(tmp_path: Path, encoding: str) -> None:
    path = save(tmp_path, "a2V5\n", encoding)
    assert shares.public_key(str(path)) == "a2V5"
    assert root_token._armoured(path) == "a2V5"
    assert raft._pem(f"@{path}") == "a2V5\n"


@every_encoding
def test_the_token_file_is_decoded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, encoding: str) -> None:
    path = save(tmp_path, "s.one\n", encoding)
    monkeypatch.setattr("holdfast.cli.client.token_file", lambda: path)
    for name in ("BAO_TOKEN", "VAULT_TOKEN"):
        monkeypatch.delenv(name, raising=False)
    assert Settings.from_environment().token == "s.one"


@every_encoding
async def test_a_policy_given_as_a_value_is_stored_without_the_mark(leader: Any, tmp_path: Path, encoding: str) -> None:
    policy = 'path "a" { capabilities = ["read"] }'
    path = save(tmp_path, policy, encoding)
    await leader.done("PUT", "sys/policies/acl/a", pairs.parse([f"policy=@{path}"]))
    assert (await leader.done("GET", "sys/policies/acl/a"))["data"]["policy"] == policy


@pytest.mark.parametrize(
    ("content", "advice"),
    [
        (base64.b64decode(CRL.split("-----")[2]), "openssl crl -inform der"),
        (ROOT.der, "openssl x509 -inform der"),
        (pkcs7.serialize_certificates([ROOT.certificate], Encoding.DER), "openssl pkcs7 -print_certs -inform der"),
        (b"\x30\x82\xff", "base64"),
    ],
    ids=["CRL", "certificate", "PKCS #7", "other"],
)
def test_a_binary_value_gets_the_advice_for_its_form(tmp_path: Path, content: bytes, advice: str) -> None:
    (tmp_path / "file").write_bytes(content)
    with pytest.raises(click.ClickException, match=advice):
        pairs.parse([f"name=@{tmp_path / 'file'}"])


@pytest.mark.parametrize("text", ['{"a": 1,\n}', '{"a": 1\n// note\n}'])
def test_invalid_json_is_reported_with_its_place(tmp_path: Path, text: str) -> None:
    (tmp_path / "file").write_text(text)
    with pytest.raises(click.ClickException, match=r"file is not valid JSON at line \d, column \d+: .*trailing commas"):
        pairs.parse([f"@{tmp_path}/file"])
