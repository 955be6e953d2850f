# SPDX-License-Identifier: Apache-2.0
"""Tests of certificate files from a corporate CA: the server accepts all that OpenSSL reads and explains the rest."""

from __future__ import annotations

import textwrap
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    pkcs7,
    pkcs12,
)

from holdfast.config import Config, ConfigError, Listener, load_config
from holdfast.config.certificates import with_certificates
from holdfast.storage.registry.inmem import InmemConfig
from tests.certificates import chain


def test_common_certificate_file_formats(tmp_path: Path) -> None:
    root, middle, server = chain(tmp_path)
    own, key, lock = server.cert.read_bytes(), server.key.read_bytes(), BestAvailableEncryption(b"pw")
    whole, both = own + middle.cert.read_bytes(), [server.certificate, middle.certificate]
    files = tmp_path / "certificate", tmp_path / "key"
    cases = {
        "": [
            (whole, key),
            (own, server.private.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())),
            (whole.replace(b"\n", b"\r\n"), b"\xef\xbb\xbf" + key),
            (b"Bag Attributes\n  friendlyName: x\n" + whole + root.cert.read_bytes(), key.strip()),
            (key + whole, key + whole),
            (textwrap.indent(whole.decode(), "  ").encode(), textwrap.indent(key.decode(), "\t").encode()),
            (whole.decode().encode("utf-16"), key.decode().encode("utf-16")),
            ("# Zürich\n".encode("latin-1") + own.strip() + b"\xef\xbb\xbf" + middle.cert.read_bytes(), key),
        ],
        'begins with the certificate of "CN=middle"': [(middle.cert.read_bytes() + own, key)],
        "certificate is DER: openssl x509": [(server.certificate.public_bytes(Encoding.DER), key)],
        "key is DER: openssl pkey": [
            (own, server.private.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()))
        ],
        "is PKCS#12: openssl pkcs12": [
            (pkcs12.serialize_key_and_certificates(b"n", server.private, server.certificate, None, lock), key)
        ],
        "is PKCS#7: openssl pkcs7 -print": [(pkcs7.serialize_certificates(both, Encoding.PEM), key)],
        "is PKCS#7: openssl pkcs7 -inform DER": [(pkcs7.serialize_certificates(both, Encoding.DER), key)],
        "key has a passphrase": [
            (own, server.private.private_bytes(Encoding.PEM, form, lock))
            for form in (PrivateFormat.PKCS8, PrivateFormat.TraditionalOpenSSL)
        ],
        "key has the form of OpenSSH": [
            (own, server.private.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()))
        ],
        "they are swapped": [(key, whole)],
        "does not belong to a certificate": [(own, middle.key.read_bytes())],
    }
    listener = Listener(tls_cert_file=str(files[0]), tls_key_file=str(files[1]))
    config = Config(InmemConfig(), (listener,))
    for reason, given in cases.items():
        for contents in given:
            for file, content in zip(files, contents, strict=True):
                file.write_bytes(content)
            if not reason:
                assert with_certificates(config) == config
                continue
            with pytest.raises(ConfigError) as caught:
                with_certificates(config)
            assert reason in str(caught.value)
            assert "\n" not in str(caught.value)


def test_a_missing_intermediate_certificate_is_reported(tmp_path: Path) -> None:
    root, middle, server = chain(tmp_path)
    settings, file = tmp_path / "server.hcl", tmp_path / "certificate"
    file.write_text(server.pem)
    settings.write_text(
        f"""
        storage "raft" {{
          path = "{tmp_path}/data"
          node_id = "n1"
          retry_join {{
            leader_api_addr = "https://n2:8200"
            leader_ca_cert_file = "{root.cert}"
          }}
        }}
        listener "tcp" {{
          address = "127.0.0.1:8200"
          tls_cert_file = "{file}"
          tls_key_file = "{server.key}"
        }}"""
    )
    config = load_config((settings,))
    (warning,) = with_certificates(config).warnings
    assert 'lacks the certificate of "CN=middle"' in warning
    file.write_text(server.pem + middle.pem)
    assert with_certificates(config).warnings == ()
