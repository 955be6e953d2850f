# SPDX-License-Identifier: Apache-2.0
"""Tests of the error messages for unusable certificate and key files."""

from __future__ import annotations

from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat

from holdfast.http.listener import Listener
from holdfast.http.tls import TlsError, server_context
from tests.certificates import chain


def test_unusable_certificate_files_are_explained(tmp_path: Path) -> None:
    _, middle, server = chain(tmp_path)
    certificate, key = tmp_path / "cert", tmp_path / "key"
    good, secret = server.cert.read_bytes(), server.key.read_bytes()
    lock = BestAvailableEncryption(b"pw")
    for cert_bytes, key_bytes, said in (
        (
            middle.cert.read_bytes() + good,
            secret,
            ('begins with the certificate of "middle"; the server\'s own must come first'),
        ),
        (
            good,
            server.private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, lock),
            f"openssl pkey -in {key} -out NEW",
        ),
        (
            good,
            server.private.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, lock),
            "cannot ask for a passphrase",
        ),
        (good, middle.key.read_bytes(), f"the key in {key} does not belong to a certificate in {certificate}"),
        (server.certificate.public_bytes(Encoding.DER), secret, f"{certificate} is not PEM"),
        (good + middle.cert.read_bytes()[:300], secret, "cannot use tls_cert_file"),
        (b"-----BEGIN CERTIFICATE-----\nrubbish\n-----END CERTIFICATE-----\n", secret, "cannot use tls_cert_file"),
    ):
        certificate.write_bytes(cert_bytes)
        key.write_bytes(key_bytes)
        with pytest.raises(TlsError) as caught:
            server_context(Listener(tls_cert_file=str(certificate), tls_key_file=str(key)))
        assert said in str(caught.value)
        assert "\n" not in str(caught.value)
