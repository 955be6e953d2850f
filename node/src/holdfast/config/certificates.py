# SPDX-License-Identifier: Apache-2.0
"""Checks of the certificate files that the configuration names. The collection uses the same table of file formats."""

from __future__ import annotations

import re
import ssl
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization

from holdfast import pem
from holdfast.config.tree import Config
from holdfast.hcl.errors import ConfigError

# Patterns that identify a file that is not a usable PEM certificate or key, each with its explanation.
_UNUSABLE_FORMATS = (
    (r"\A\s*\Z", "is empty"),
    (
        r"\A\x30.{1,5}\x02\x01\x03",
        "is PKCS#12: openssl pkcs12 -in {0} -nodes -out NEW writes both certificate and key to one file",
    ),
    (
        r"\A\x30.{1,5}\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07",
        "is PKCS#7: openssl pkcs7 -inform DER -print_certs -in {0} -out NEW",
    ),
    (r"\A\x30.{1,5}\x02\x01[\x00\x01]", "is DER: openssl pkey -inform DER -in {0} -out NEW"),
    (r"\A\x30[\x80-\x84]", "is DER: openssl x509 -inform DER -in {0} -out NEW"),
    (r"^-----BEGIN (?:PKCS7|CMS)-", "is PKCS#7: openssl pkcs7 -print_certs -in {0} -out NEW"),
    (r"^-----BEGIN (?:NEW )?CERTIFICATE REQUEST-", "is only the request for a certificate, which a CA has to sign"),
    (
        r"^-----BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED",
        "has a passphrase, and no server can ask for it: openssl pkey -in {0} -out NEW",
    ),
    (r"^-----BEGIN OPENSSH PRIVATE KEY-", "has the form of OpenSSH, which no server reads"),
)


def with_certificates(config: Config) -> Config:
    """Return the configuration with a warning for each incomplete certificate chain.

    Raise ConfigError for unusable files.
    """
    anchors = [one for stanza in config.storage.retry_join for one in _certificates(stanza.leader_ca_cert.encode())]
    warnings = []
    for listener in config.listeners:
        certificate, key = listener.tls_cert_file, listener.tls_key_file
        if listener.tls_disable:
            continue
        try:
            pem.load_pair(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), certificate, key)
        except (OSError, ValueError):  # This includes ssl.SSLError.
            if reason := _reason(certificate, key):
                raise ConfigError(f"cannot use tls_cert_file {certificate} with tls_key_file {key}: {reason}") from None
        else:
            chain = _certificates(pem.read(certificate).encode())
            if anchors and chain and (missing := _missing_issuer(chain, anchors)):
                warnings.append(
                    f'{certificate} lacks the certificate of "{missing}", which must follow the server\'s own: clients '
                    "and servers "
                    "that trust only the CA in leader_ca_cert_file do not accept it"
                )
    return replace(config, warnings=(*config.warnings, *warnings))


def _reason(certificate: str, key: str) -> str:
    """Explain why OpenSSL rejects this certificate file and key file, or return "" if no cause is found."""
    try:
        contents = {path: _content(path) for path in (certificate, key)}
    except OSError:
        return ""
    chain = _certificates(contents[certificate])
    if not chain and _certificates(contents[key]):
        return f"{certificate} has no certificate, but {key} has: they are swapped"
    for path, content in contents.items():
        for pattern, text in _UNUSABLE_FORMATS:
            if re.search(pattern.encode("latin-1"), content, re.DOTALL | re.MULTILINE):
                return f"{path} {text.format(path)}"
    try:
        own = serialization.load_pem_private_key(contents[key], None).public_key()
        fits = [one.public_key() == own for one in chain]
    except (ValueError, TypeError, UnsupportedAlgorithm):
        return ""
    if True in fits:
        return (
            f'{certificate} begins with the certificate of "{_name(chain[0].subject)}", and the server\'s own must '
            "come first"
        )
    return f"the key in {key} does not belong to a certificate in {certificate}" if chain else ""


def _content(path: str) -> bytes:
    """Return a file's PEM blocks or, if it has none, its bytes."""
    return "".join(pem.blocks(pem.read(path))).encode() or Path(path).read_bytes()


def _certificates(content: bytes) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(content)
    except ValueError:
        return []


def _missing_issuer(chain: Sequence[x509.Certificate], anchors: Sequence[x509.Certificate]) -> str:
    """Return the name of the issuer that is missing between the first certificate and a trust anchor.

    Return "" if the chain is complete.
    """
    current = chain[0]
    for _ in chain:
        if current in anchors or any(_issued(current, anchor) for anchor in anchors):
            return ""
        following = next((one for one in chain[1:] if one != current and _issued(current, one)), None)
        if following is None:
            break
        current = following
    return _name(current.issuer)


def _issued(certificate: x509.Certificate, issuer: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (InvalidSignature, ValueError, TypeError, UnsupportedAlgorithm):
        return False
    return True


def _name(name: x509.Name) -> str:
    return name.rfc4514_string()
