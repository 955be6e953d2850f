# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how the controller handles certificates in binary formats."""

from __future__ import annotations

import pathlib

import pytest
from ansible.parsing.dataloader import DataLoader
from cryptography.hazmat.primitives import serialization

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki.certificate import load_certificate
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role.node_secrets import read_pem
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module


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
