# SPDX-License-Identifier: GPL-3.0-or-later
"""Replacements for a server's certificate and key, made without the collection."""

from __future__ import annotations

import datetime
import pathlib

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def new_key() -> bytes:
    key = ec.generate_private_key(ec.SECP256R1())
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def reissue(path: pathlib.Path, ca_key: bytes, days_left: int) -> None:
    """Replace a certificate with one for the same key and names."""
    original = x509.load_pem_x509_certificate(path.read_bytes())
    now = datetime.datetime.now(datetime.timezone.utc)
    builder = x509.CertificateBuilder(
        issuer_name=original.issuer,
        subject_name=original.subject,
        public_key=original.public_key(),
        serial_number=x509.random_serial_number(),
    )
    builder = builder.not_valid_before(now - datetime.timedelta(days=30))
    builder = builder.not_valid_after(now + datetime.timedelta(days=days_left))
    for extension in original.extensions:
        builder = builder.add_extension(extension.value, extension.critical)
    certificate = builder.sign(serialization.load_pem_private_key(ca_key, None), hashes.SHA256())
    path.write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
