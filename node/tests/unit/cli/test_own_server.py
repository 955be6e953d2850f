# SPDX-License-Identifier: Apache-2.0
"""Tests that the CLI finds the local server without any settings."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.cli import local_server
from holdfast.cli.client import Settings


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(local_server, "FOLDER", tmp_path)
    for name in ("ADDR", "CACERT", "CACERT_BYTES", "CAPATH"):
        monkeypatch.delenv(f"BAO_{name}", raising=False)
        monkeypatch.delenv(f"VAULT_{name}", raising=False)
    return tmp_path


def instance(folder: Path, name: str, port: int) -> None:
    (folder / name).mkdir()
    (folder / name / "ca.pem").write_text(f"CA of {name}")
    (folder / name / "tls.pem").write_text(f"certificate of {name}")
    (folder / name / "holdfast.hcl").write_text(
        f'api_addr = "https://vault1:{port}"\nlistener "tcp" {{\n  tls_cert_file = "{folder}/{name}/tls.pem"\n}}\n'
    )


def test_the_only_or_the_default_instance_is_used(folder: Path) -> None:
    assert Settings.from_environment().address == "https://127.0.0.1:8200"
    instance(folder, "a", 1)
    found = Settings.from_environment()
    assert (found.address, found.ca_bytes) == ("https://vault1:1", "CA of a\ncertificate of a")
    instance(folder, "b", 2)
    assert Settings.from_environment().address == "https://127.0.0.1:8200"
    instance(folder, "default", 3)
    assert Settings.from_environment().address == "https://vault1:3"


def test_explicit_settings_take_precedence(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    instance(folder, "default", 3)
    assert Settings.from_environment(ca_cert="/mine").ca_bytes == ""
    assert Settings.from_environment(address="https://other").ca_bytes == ""
    monkeypatch.setenv("VAULT_ADDR", "https://other")
    assert Settings.from_environment().address == "https://other"


def test_an_unusable_configuration_falls_back_to_the_default_address(folder: Path) -> None:
    (folder / "default").mkdir()
    for text in ("api_addr = ", 'listener "tcp" {}\n', 'api_addr = "{{ GetPrivateIP }}:8200"\n'):
        (folder / "default" / "holdfast.hcl").write_text(text)
        assert Settings.from_environment().address == "https://127.0.0.1:8200"
