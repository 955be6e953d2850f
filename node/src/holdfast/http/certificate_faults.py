# SPDX-License-Identifier: Apache-2.0
"""Diagnosis of a listener's certificate and key, for which OpenSSL reports only that they cannot be used."""

from __future__ import annotations

import re
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.x509.oid import NameOID

_ENCRYPTED = re.compile(rb"^-----BEGIN ENCRYPTED PRIVATE KEY-----|^Proc-Type: 4,ENCRYPTED", re.MULTILINE)
_INDENTED = re.compile(rb"^[ \t]+-----BEGIN ", re.MULTILINE)


def explain(certificate: str, key: str) -> str:
    """Return a sentence that describes the problem with these files, or "" if none is found."""
    try:
        contents = {path: Path(path).read_bytes() for path in (certificate, key)}
    except OSError:
        return ""
    for path, data in contents.items():
        if b"-----BEGIN " not in data:
            return f"{path} is not PEM, which begins with -----BEGIN: convert it with openssl"
        if _INDENTED.search(data):
            return f"the lines of {path} are indented, and PEM must not be"
    if _ENCRYPTED.search(contents[key]):
        return f"{key} is encrypted, and a server cannot ask for a passphrase: openssl pkey -in {key} -out NEW"
    try:
        own = serialization.load_pem_private_key(contents[key], None).public_key()
        chain = x509.load_pem_x509_certificates(contents[certificate])
        fits = [item.public_key() == own for item in chain]
    except (ValueError, TypeError, UnsupportedAlgorithm):
        return ""
    if True not in fits:
        return f"the key in {key} does not belong to a certificate in {certificate}"
    if not fits[0]:
        return f'{certificate} begins with the certificate of "{_name(chain[0])}"; the server\'s own must come first'
    return ""


def _name(certificate: x509.Certificate) -> str:
    names = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[0].value) if names else certificate.subject.rfc4514_string()
